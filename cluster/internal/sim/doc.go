// Package sim runs a cluster in virtual time. Nodes are the machines of production: the control plane of
// package core with real notes, the router of package route, the shortcuts, outboxes and inboxes with real frames,
// and real stores of buckets. The network, the clocks, the replicated log and the faults are simulated, and a seed
// decides them. Equal seeds give equal runs.
//
// A world steps one event after the other. After each it checks that no partition has two owners that
// decide, and that no right has two holders. A ledger accounts for every hit: what clients were admitted
// must be what the last owner counts, less what was lost within its bound. The trials are runPlanned,
// runOutage, runAilment, runHalfFailed, runInterrupted, runWindows, runSide, runShortcuts, runRecall, runSilences,
// runStopped, runRemoval, runReelected, runFull and runFaulty. The package starts no goroutine and reads no clock.
package sim

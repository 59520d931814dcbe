// Package control runs the control plane of a node in production: it steps the machines of
// package core with the time, the tables of the log and the notes of other nodes, and
// carries their effects out.
//
// A [Plane] is safe for concurrent use. Its machines are stepped under one lock, in which
// nothing waits: notes are queued for each peer, changes of the table are proposed by
// goroutines of their own. Checks take no lock: [Plane.Tenure] reads what the machines
// published last.
package control

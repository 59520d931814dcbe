// Package timers lets tests shorten the long waits of a cluster: leases, the wait for a raft leader, and gossip's
// searches for lost nodes.
//
// The timeouts that detect a failure, such as raft's heartbeat and gossip's probes, are not scaled. They are
// below a second already, and shorter ones would take a busy test machine for a dead node.
package timers

import (
	"sync/atomic"
	"time"
)

var halved atomic.Bool

// Halve halves the waits of all nodes in this process. Only a TestMain calls it, before any node starts. Such nodes
// must not share a cluster with another process, because all members must agree on the length of a lease.
func Halve() { halved.Store(true) }

// Scale returns how long a wait of d lasts in this process.
func Scale(d time.Duration) time.Duration {
	if halved.Load() {
		return d / 2
	}
	return d
}

package route

import (
	"time"

	"github.com/weir-io/weir/cluster/internal/wire"
)

// How many round trips between nodes are added to each wait.
const (
	// stoppedTrips is for a hand-over: one for the last changes, half a one to ask the leader, up to two to commit
	// and one and a half to tell the followers. One is spare.
	stoppedTrips = 6
	hopTrips     = stoppedTrips + 1 // the way to an owner that hands over, and back
	catchUpTrips = 2                // a follower applies a table up to one and a half after the leader
)

// CheckTime returns how much longer a check may take at a round trip between nodes than on a fast network.
func CheckTime(roundTrip time.Duration) time.Duration { return 2 * hopTrips * roundTrip }

// longestHop returns how long an item waits for one node's answer, if its caller has the time.
func (c *Config) longestHop(roundTrip time.Duration) time.Duration { return c.Hop + hopTrips*roundTrip }

// hop returns how long an item of the batch waits for one node's answer from now on.
func (b *Batch) hop() time.Duration { return b.m.hop(b.cfg.longestHop(b.m.RoundTrip)) }

// stoppedWait returns how long an item with a hop waits for a partition that is being handed over.
func (m *Moment) stoppedWait(hop time.Duration) time.Duration {
	return min(stoppedTime+stoppedTrips*m.RoundTrip, time.Duration(stoppedShare*float64(hop)))
}

// catchUpWait returns how long an item waits at most for a table that another node has.
func (m *Moment) catchUpWait() time.Duration { return CatchUpTime + catchUpTrips*m.RoundTrip }

// handOverWait returns how long another node's item waits for a partition that is being handed over. A check gives up early,
// because other nodes can decide it. Only the owner can apply a refund, so that waits as long as its hop allows.
func (m *Moment) handOverWait(it *wire.Item) time.Duration {
	if it.Kind == wire.Refund {
		return time.Duration(stoppedShare * float64(it.Hop))
	}
	return m.stoppedWait(it.Hop)
}

// tableWait returns how long another node's item waits for its sender's table. A refund waits longer, as in handOverWait.
func (m *Moment) tableWait(it *wire.Item) time.Duration {
	most := time.Duration(catchUpShare * float64(it.Hop))
	if it.Kind == wire.Refund {
		return most
	}
	return min(m.catchUpWait(), most)
}

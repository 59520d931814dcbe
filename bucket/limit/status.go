package limit

import "time"

// Never is the RetryAfter of hits that fit at no time.
const Never time.Duration = -1

// Degraded says by what a charge was decided when its full owner did not decide
// it. The zero value is: the owner did. The numbers are those of the wire protocol.
type Degraded uint8

// The ways to decide without the full owner.
const (
	Unleased Degraded = iota + 1 // the owner, without a node lease
	Replica                      // the replica
	OwnRight                     // the asked node, on its share of the limit
	Open                         // fail_mode open, counting nothing
	Closed                       // fail_mode closed, or no reachable node has a right
	Memory                       // no room for a new bucket
	// Cold is the reason that clients see for [Status.Cold]. The owner decided, so no store gives it.
	Cold
	// Region is the reason of a global limit while another region is out of reach. No store gives it either.
	Region
)

// A Status is what a bucket says to a charge. Durations are rounded up to the
// microsecond: a caller that waits that long is never early.
type Status struct {
	Allowed    bool
	Degraded   Degraded
	Cold       bool          // the key's count was lost, and what is supposed in its place still has an effect
	Unnamed    bool          // the ledger wants to know what the bucket stands for
	Tracked    bool          // the owner knows the reservation until it is settled; in a peek at a report, it has applied that
	Paused     bool          // the hits were refused because a caller has paused the key
	Repeated   bool          // the charge had no effect, because its idempotency key or reservation id was known
	Limit      int64         // the most that can be had at once
	Remaining  int64         // hits that would fit now
	Debt       int64         // hits that a window, a log or a balance holds beyond Limit
	Reset      time.Duration // until Remaining = Limit, if nothing more comes
	RetryAfter time.Duration // until the hits would fit; 0 when allowed, or Never
	Wait       time.Duration // leaky bucket or booked turn: until the request's turn
	Skipped    time.Duration // of a booked turn: for how long before it the bucket would have stood idle
	Receipt    Receipt       // what Refund and Release need to find what was taken; 0 = nothing was
}

// Block makes s what a bucket says that refuses everything for some time.
func (s *Status) Block(left int64) {
	d := time.Duration(left)
	s.Allowed, s.Remaining, s.Wait, s.Reset = false, 0, 0, max(s.Reset, d)
	if s.RetryAfter != Never {
		s.RetryAfter = max(s.RetryAfter, d)
	}
}

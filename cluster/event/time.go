package event

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/ring"
)

// A Time is one reading of a node's clocks, in nanoseconds.
type Time struct {
	Mono int64 // since the process began; a suspended machine stops it
	Wall int64 // since the Unix epoch; a step moves it
	Now  int64 // since the Unix epoch, never back: buckets are charged by it
}

// Since returns how long ago u was, by the clock that says more: never too little, as
// long as one of the two went on.
func (t Time) Since(u Time) time.Duration {
	return time.Duration(max(t.Mono-u.Mono, t.Wall-u.Wall))
}

// Aged returns t with its monotonic reading moved back by the time that only the wall clock has counted until
// now, as it does while a machine is suspended. [Time.Since] then keeps that time if the wall clock is set back.
func (t Time) Aged(now Time) Time {
	t.Mono = now.Mono - int64(now.Since(t))
	return t
}

// A Process is one process of one node. A node that restarts is another Process.
type Process struct {
	ID   string
	Boot ring.Boot
}

// String writes a process as its node's name in gossip.
func (p Process) String() string { return fmt.Sprintf("%s#%d", p.ID, p.Boot) }

// Timings are the constants of the protocol.
type Timings struct {
	// Lease is how long an answered renewal lets an owner decide. Too low, and a slow
	// leader makes owners degrade; too high, and the rows of a dead node wait. Default 4s.
	Lease time.Duration
	// Renew is the time between two renewals. Default 500ms.
	Renew time.Duration
	// Wait is how long a leader waits after its last answer before it moves a node's rows
	// by force. It must be longer than Lease by the clocks' difference in rate. Default 5s.
	Wait time.Duration
	// Demote is after how long without an answer an owner that hears no majority of the
	// voters counts as one without lease. Default 1s.
	Demote time.Duration
	// Stall is how late a leader's own loop may be before it waits Wait anew. Default 500ms.
	Stall time.Duration
	// Flush is the time between two flushes of changes to a replica. Default 50ms.
	Flush time.Duration
	// ByteCost is the processor time to read a byte of changes, send it and import it. Flushes are
	// further apart than Flush if they cost more than 3 % of that. Default 10ns.
	ByteCost time.Duration
	// Mark is after how long without changes a flush is sent all the same. Default 250ms.
	Mark time.Duration
	// Sync is how old the newest flush may be for a replica to be in sync. Default 1s.
	Sync time.Duration
	// Lost is after how long without an acknowledgement a replica is filled anew. Default 5s.
	Lost time.Duration
	// Cut is how long a row stays stopped for a hand-over that its replica does not
	// acknowledge. Two round trips are added. Default 150ms.
	Cut time.Duration
	// Ask is the time between two requests to the leader to commit the same move.
	// Two round trips are added. Default 100ms.
	Ask time.Duration
	// Loan is how long a borrower uses another member's right, from when it asked. Default 1s.
	Loan time.Duration
	// Lend is how long a lender leaves its right alone, from when it answered. It must be longer
	// than Loan by the clocks' difference in rate. Default 1.25s.
	Lend time.Duration
	// RoundTrip is the round trip to the furthest peer, at most [MaxRoundTrip]. The control plane measures it.
	// It lengthens waits for answers, and never a lease, a loan or the wait for their end.
	RoundTrip time.Duration
}

// MaxRoundTrip is the longest round trip that waits follow, however slowly a peer answers.
const MaxRoundTrip = 300 * time.Millisecond

// MaxHandOver is the number of partitions that a node pauses at once to hand them over, on a fast network.
const MaxHandOver = 32

// AtOnce returns how many rows move at once, if near do so on a fast network. A move takes several round
// trips, so a drain over a distance moves more rows at a time.
func (t *Timings) AtOnce(near int) int {
	const step = 50 * time.Millisecond // of the round trip, for each further near
	return near + near*int(t.RoundTrip)/int(step)
}

// Defaults returns the timings of production.
func Defaults() Timings {
	return Timings{
		Lease: 4 * time.Second, Renew: 500 * time.Millisecond, Wait: 5 * time.Second, Demote: time.Second, Stall: 500 * time.Millisecond,
		Flush: 50 * time.Millisecond, ByteCost: 10 * time.Nanosecond, Mark: 250 * time.Millisecond, Sync: time.Second, Lost: 5 * time.Second,
		Cut: 150 * time.Millisecond, Ask: 100 * time.Millisecond, Loan: time.Second, Lend: 1250 * time.Millisecond,
	}
}

// Check returns why leases would not exclude a second owner by these timings: clocks of
// two nodes may differ in rate by a tenth.
func (t *Timings) Check() error {
	if float64(t.Lease)*1.1 >= float64(t.Wait)*0.9 {
		return fmt.Errorf("a lease of %v and a wait of %v: the wait must be longer by a fifth and more", t.Lease, t.Wait)
	}
	if float64(t.Loan)*1.1 >= float64(t.Lend)*0.9 {
		return fmt.Errorf("a loan of %v that is lent for %v: the lender's time must be longer by a fifth and more", t.Loan, t.Lend)
	}
	return nil
}

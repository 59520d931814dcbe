package route

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// Config is what the batches and receivers of a node have in common.
type Config struct {
	Stores
	// Hop is the longest time that an item waits for one node's answer after it was sent, on a fast network.
	// See queuedHops and hopTrips.
	Hop time.Duration
	// Overloaded tells whether overload explains why a peer does not answer in time; nil = it never does. A function
	// would keep programs from comparing a Config.
	Overloaded interface{ Delays(Peer) bool }
	// HoldsAnswers is set if the user of a Receiver also sends the parts of [Receiver.Held].
	HoldsAnswers bool

	parked [bucket.Partitions]atomic.Int32 // items that receivers hold back for a hand-over
}

// A Moment is the time and the node's state at one step of a [Batch] or a [Receiver].
type Moment struct {
	event.Time               // as the control plane reads it
	View       *View         // the newest
	Since      time.Duration // since the process began, as its frames count time
	Leased     bool          // this process may decide for what it owns
	Tenure     lease.Tenure  // of that lease
	Alone      bool          // this node gives itself its leases: if it has none, it was paused
	Rights     *shares.Held  // on which this process may decide otherwise
	Unlisted   bool          // this node has a right of its own while the table does not list it
	Reach      reach.Map
	RoundTrip  time.Duration // see [event.Timings.RoundTrip]
	// Deadline is when the caller must have its answer, on the clock of Since; 0 = it has no
	// deadline. Ended is why the caller waits no longer, nil while it does.
	Deadline time.Duration
	Ended    error
}

// hop returns how long one item may wait for one node's answer: at most the configured time, and
// half of what is left of the deadline, so that there is time to decide without an answer.
func (m *Moment) hop(most time.Duration) time.Duration {
	if m.Deadline != 0 {
		most = min(most, (m.Deadline-m.Since)/2)
	}
	return max(most, time.Microsecond)
}

// replaced reports whether this process owns partitions only by its own, old table.
func (m *Moment) replaced() bool {
	return !m.Leased && m.View.Self != ring.None && m.Reach.Replaced(m.View.Table.Members[m.View.Self].ID)
}

// A Todo is what the user of a machine does before the next step: exactly one of the following.
type Todo struct {
	Done  bool          // nothing: all items have their answers
	Again bool          // step again at once, with how things are now
	Calls []*Call       // send all, then wait for each
	Wait  time.Duration // wait for a newer table or a lease, until this time at most

	// MayShed allows the user to end a call that [Call.OnlyAsks] as Abandoned without sending it.
	MayShed bool
}

// An End says how the waiting for a [Call] ended. The user of a machine sets it.
type End uint8

// The ends.
const (
	Answered  End = iota // each item has an outcome
	Abandoned            // the call was taken back before that
	Left                 // the call goes on without its caller, and must not be looked at
)

// A Call is items for one peer.
type Call struct {
	exchange.Call
	To Peer
	// Patience is the time at which the caller stops waiting. A call with Goes set, a refund, then
	// continues in the background. Other calls are abandoned.
	Patience time.Duration
	Goes     bool
	End      End
	// Overloaded is set by the user of a machine if overload explains why answers are late. A [Batch] then refuses
	// those items with an error, and does not have others decide them.
	Overloaded bool

	roundTrip time.Duration // when the call began
}

// start ends the filling in: the caller waits for hop from now on.
func (c *Call) start(m *Moment, hop time.Duration) {
	now := m.Since
	c.Patience, c.roundTrip = now+hop, m.RoundTrip
	c.Ready(now, hop)
	if c.Goes {
		c.Until = now + max(hop, exchange.UndoTime)
	}
}

// OnlyAsks reports whether the call can be given up without an effect: it has only peeks, and takes that can be
// cancelled.
func (c *Call) OnlyAsks() bool {
	for i := range c.Items {
		if kind := c.Items[i].Kind; kind != wire.Take && kind != wire.Peek {
			return false
		}
	}
	return !slices.ContainsFunc(c.Charges, func(c bucket.Charge) bool { return c.Intent != bucket.Ask })
}

// OnlyReportsEstimates reports whether the call has only the hits of checks that the node has admitted by itself.
func (c *Call) OnlyReportsEstimates() bool {
	return !slices.ContainsFunc(c.Charges, func(c bucket.Charge) bool { return !c.Estimated })
}

// Extend moves Patience to the time at which the outbox expects the answers, and reports whether that is later.
// The caller asks when Patience has come.
func (c *Call) Extend(due time.Duration) bool {
	if c.Goes || due <= c.Patience {
		return false
	}
	c.Patience = due
	return true
}

// Grace returns for how much longer the caller waits after Patience has passed, 0 unless this process stalled.
// awaited is until when the caller meant to wait for other calls: to be late by that is no stall.
func (c *Call) Grace(m *Moment, awaited time.Duration) time.Duration {
	if m.Ended != nil || m.Since-max(c.Patience, awaited) < exchange.Stall {
		return 0
	}
	return m.hop(min(exchange.Grace, c.Hop))
}

// Score returns what a call that was not left tells the peer's circuit breaker: how many items were
// answered, and how many were not in time. A caller that has gone, or that gave the peer less than a
// quarter of the longest hop, says nothing against it.
func (c *Call) Score(cfg *Config, gone bool) (answered, missed int) {
	for i := range c.Items {
		switch it := &c.Items[i]; {
		case it.Outcome != 0 && !it.Lost:
			answered++
		case c.Queued() && c.Hop >= cfg.longestHop(c.roundTrip)/4 && (it.Lost || !gone):
			missed++
		}
	}
	return answered, missed
}

// calls are the calls of one step.
type calls struct {
	open  []*Call
	spare []*Call // whose memory can be used again
}

// to returns the newest call to a peer that has room for another item.
func (cs *calls) to(peer Peer, goes bool) *Call {
	for _, c := range slices.Backward(cs.open) { // as many as there are peers, mostly
		if c.To == peer && c.Goes == goes && len(c.Charges) < wire.MaxCharges {
			return c
		}
	}
	var c *Call
	if last := len(cs.spare) - 1; last >= 0 {
		c, cs.spare = cs.spare[last], cs.spare[:last]
		c.Reset()
	} else {
		c = new(Call)
	}
	c.To, c.Goes, c.End, c.Overloaded = peer, goes, Answered, false
	cs.open = append(cs.open, c)
	return c
}

// end forgets the calls, whose answers were taken up.
func (cs *calls) end() {
	for _, c := range cs.open {
		if c.End == Answered {
			cs.spare = append(cs.spare, c)
		}
	}
	cs.open = cs.open[:0]
}

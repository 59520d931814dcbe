package exchange

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// A Call is the items that one caller has for one peer. The caller fills it in, calls Ready
// and puts it into an [Outbox]. From then on the call belongs to the outbox, until the outbox
// returns it as finished or the caller takes it back with [Outbox.Abandon]. The zero Call is
// empty.
type Call struct {
	Items    []Item
	Charges  []bucket.Charge  // of all items, in their order
	Receipts []bucket.Receipt // one for each charge, or nil
	Epoch    ring.Epoch       // of the newest table by which an item was routed
	Hop      time.Duration    // how long the caller waits, from the sending on if Latest allows
	Until    time.Duration    // until when the items may be applied; later than Hop if they outlast their caller
	Latest   time.Duration    // bounds [Outbox.Due]; 0 = the time in the queue counts as part of Hop
	Parent   wire.Parent      // the span of the call, if its caller is traced

	// Statuses has one for each charge. Those of an item are set if it was decided.
	Statuses []bucket.Status

	// Waiter is how the outbox's user wakes the caller. The outbox does not look at it.
	Waiter any

	left    int           // items without an outcome
	due     time.Duration // see Outbox.Due
	queued  bool
	cancels wire.Number // of a call that the outbox made: the oldest frame whose items it cancels
	over    bool        // finished or abandoned: no answer changes the call any more
}

// An Item is one item of a call and its answer.
type Item struct {
	wire.Ask
	First, End int32 // its charges are Call.Charges[First:End]
	Ref        int32 // the caller's number for the item

	Outcome  wire.Outcome // 0 = no answer yet
	Lost     bool         // the outcome is Silent because this node gave the item up
	Allowed  bool
	Released uint64
	Owner    string     // of NotOwner: id of the owner
	Epoch    ring.Epoch // of the answering node's table
}

// Reset makes a call that is finished an empty one, which uses its memory and its Waiter again.
func (c *Call) Reset() {
	*c = Call{Items: c.Items[:0], Charges: c.Charges[:0], Receipts: c.Receipts[:0], Statuses: c.Statuses[:0], Waiter: c.Waiter}
}

// Add appends an item without charges.
func (c *Call) Add(ask wire.Ask, ref int32) {
	n := int32(len(c.Charges))
	c.Items = append(c.Items, Item{Ask: ask, First: n, End: n, Ref: ref})
}

// Charge appends a charge to the newest item, with its receipt; 0 is none.
func (c *Call) Charge(charge bucket.Charge, receipt bucket.Receipt) {
	if charge.Extra != nil { // a call may outlive the batch that holds it
		charge.Extra = new(*charge.Extra)
	}
	c.Charges, c.Receipts = append(c.Charges, charge), append(c.Receipts, receipt)
	c.Items[len(c.Items)-1].End++
}

// Ready ends the filling in: the caller waits for hop from now on.
func (c *Call) Ready(now, hop time.Duration) {
	c.Hop, c.Until, c.left = hop, now+hop, len(c.Items)
	c.Statuses = slices.Grow(c.Statuses[:0], len(c.Charges))[:len(c.Charges)]
}

// Queued reports whether the call found room in the outbox's queue. A call that did not was
// never sent.
func (c *Call) Queued() bool { return c.queued }

// receiptsOf returns the receipts of an item, nil if the call has none.
func (c *Call) receiptsOf(it *Item) []bucket.Receipt {
	if len(c.Receipts) == 0 {
		return nil
	}
	return c.Receipts[it.First:it.End]
}

// answer sets the answer to one item and reports whether the call is finished by it. An
// answer with another number of statuses than the item has charges counts as silence.
func (c *Call) answer(place int32, a *wire.Answer, epoch ring.Epoch) (finished bool) {
	it := &c.Items[place]
	if c.over || it.Outcome != 0 {
		return false
	}
	it.Outcome, it.Allowed, it.Released, it.Owner, it.Epoch = a.Outcome, a.Allowed, a.Released, a.Owner, epoch
	if a.Outcome == wire.Decided && it.Kind.HasStatuses() {
		if err := a.ReadStatuses(c.Statuses[it.First:it.End]); err != nil {
			it.Outcome = wire.Silent
		}
	}
	return c.finish()
}

// lose gives up one item and reports whether the call is finished by that.
func (c *Call) lose(place int32) (finished bool) {
	it := &c.Items[place]
	if c.over || it.Outcome != 0 {
		return false
	}
	it.Outcome, it.Lost = wire.Silent, true
	return c.finish()
}

func (c *Call) finish() bool {
	c.left--
	c.over = c.left == 0
	return c.over && c.cancels == 0 // no caller waits for cancels
}

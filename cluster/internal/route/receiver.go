package route

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// A Receiver answers the items of a frame that another node sent, in rounds: [Receiver.Decide], then
// [Receiver.Confirm] with a newer Moment, then the Todo that it returns. An item that must wait holds
// back no other. The zero Receiver is ready; one that is done may be used again, and keeps its memory.
type Receiver struct {
	cfg       *Config
	frame     *wire.Frame
	came, age time.Duration // when the frame arrived, and how much later than the quickest one
	mayWait   bool
	asked     int      // how many items the sender sent; further ones are pieces of refunds
	first     bool     // no part has been confirmed
	open      []uint32 // places of the items that wait
	parked    []int    // the partition of each of them that waits for a hand-over
	calls     calls    // with the items that are passed on

	// Of the round:
	part     []byte
	held     heldPart
	epoch    ring.Epoch
	answered []answered
	until    time.Duration   // when the first of the open items waits no longer
	statuses []bucket.Status // of the newest answer
}

type answered struct {
	place    uint32
	basis    basis
	held     bool // the answer is in the held part
	from, to int  // its bytes in its part
}

// Begin takes a frame that arrived at came, and took age longer than the quickest one. Without mayWait
// the first round answers every item. The Receiver uses the frame until it is done.
func (r *Receiver) Begin(cfg *Config, f *wire.Frame, came, age time.Duration, mayWait bool) {
	r.cfg, r.frame, r.came, r.age, r.mayWait, r.first, r.open = cfg, f, came, age, mayWait, true, r.open[:0]
	r.asked = len(f.Items)
	for place := range f.Items {
		r.open = append(r.open, uint32(place))
	}
}

// Decide answers the items that can be answered now. memory is for the part, and may be nil.
func (r *Receiver) Decide(m *Moment, memory []byte) {
	f := r.frame
	r.epoch, r.answered, r.until = m.View.Table.Epoch, r.answered[:0], 0
	r.part = wire.AppendPart(slices.Grow(memory[:0], 16+32*len(r.open)), f.Number, r.epoch)
	r.held = heldPart{}
	r.passBack()
	for _, p := range r.parked {
		r.cfg.parked[p].Add(-1)
	}
	r.parked = r.parked[:0]
	var ahead bucket.Lookahead
	open, items := r.open, len(f.Items)
	r.open = r.open[:0]
	for _, place := range open {
		ahead.Before(r.cfg.Own, f.Charges, int(f.Items[place].End))
		r.decide(m, place)
	}
	for piece := items; piece < len(f.Items); piece++ {
		r.decide(m, uint32(piece))
	}
	for _, c := range r.calls.open {
		c.Epoch = max(r.epoch, f.Epoch)
		c.start(m, c.Hop)
	}
}

// decide answers one item, has it wait, or passes it on.
func (r *Receiver) decide(m *Moment, place uint32) {
	f := r.frame
	it := &f.Items[place]
	if it.Kind == wire.Cancel || r.age+m.Since-r.came > it.Hop {
		r.outcome(place, wire.Late)
		return
	}
	charges := f.Charges[it.First:it.End]
	r.statuses = slices.Grow(r.statuses[:0], len(charges))[:len(charges)]
	d := r.cfg.decide(m, request{kind: it.Kind, via: it.Via, remote: true, charges: charges, receipts: f.Receipts[it.First:it.End], statuses: r.statuses})
	switch {
	case d.wait && d.refunded > 0 && maySplit(it):
		r.splitRefund(place, it.First+d.refunded)
	case d.wait && d.Outcome == wire.Silent:
		// Hits were given back. If the item waited, it could end as Late or Behind and be sent again.
		r.outcome(place, wire.Silent)
	case it.Kind == wire.Refund && it.Cancels != wire.Ref{} && d.Outcome == wire.NoRight:
		// The links that made a cancel necessary also interrupt leases, mostly for less than a second.
		// Other refunds do not wait, since a client waits for them.
		r.wait(m, place, time.Duration(stoppedShare*float64(it.Hop)), wire.NoRight)
	case d.wait:
		r.park(m, place, charges[0].Hash.Partition())
	case d.Outcome != wire.NotOwner:
		r.answerOrHold(m, place, &d)
	case r.epoch < f.Epoch:
		r.wait(m, place, m.tableWait(it), wire.Behind)
	case maySplit(it) && m.View.severalOwners(charges):
		r.splitRefund(place, it.First)
	default:
		r.elsewhere(m, place, charges)
	}
}

// maxParked is how many items of other nodes may wait for the hand-over of one partition.
const maxParked = 1000

// park has an item wait for a hand-over, unless too many do.
func (r *Receiver) park(m *Moment, place uint32, partition int) {
	most := m.handOverWait(&r.frame.Items[place])
	if r.cfg.parked[partition].Add(1) > maxParked {
		most = 0
	}
	if r.wait(m, place, most, wire.Silent) {
		r.parked = append(r.parked, partition)
	} else {
		r.cfg.parked[partition].Add(-1)
	}
}

// wait keeps an item for a later round, or gives it an outcome once it has waited for most.
func (r *Receiver) wait(m *Moment, place uint32, most time.Duration, otherwise wire.Outcome) (kept bool) {
	switch until := r.came + most; {
	case !r.mayWait:
		r.outcome(place, wire.Behind) // it was not applied, and may come again
	case m.Since >= until || m.Ended != nil:
		r.outcome(place, otherwise)
	default:
		if r.open = append(r.open, place); r.until == 0 || until < r.until {
			r.until = until
		}
		return true
	}
	return false
}

// elsewhere names the owner of an item that is not this node's, or passes the item on to it.
func (r *Receiver) elsewhere(m *Moment, place uint32, charges []bucket.Charge) {
	v, it := m.View, &r.frame.Items[place]
	other := &charges[slices.IndexFunc(charges, func(c bucket.Charge) bool { return !v.ownsPartition(c.Hash.Partition()) })]
	owner := v.Table.Owner(other.Hash.Partition())
	if owner == nil {
		r.outcome(place, wire.NoRight)
		return
	}
	if it.Via != wire.PassOn {
		r.answer(place, &wire.Answer{Outcome: wire.NotOwner, Owner: owner.ID}, basis{})
		return
	}
	to := v.peerAt(v.ownerOf(other))
	undoes := it.Cancels != wire.Ref{} // no caller waits for it, so it may try a slow owner
	if !r.mayWait || to == nil || !undoes && !to.Reachable() {
		r.outcome(place, wire.NoRight)
		return
	}
	c := r.calls.to(to, undoes)
	c.Hop = max(c.Hop, min(it.Hop, r.cfg.longestHop(m.RoundTrip))/2)
	c.Add(wire.Ask{Kind: it.Kind}, int32(place))
	for i := it.First; i < it.End; i++ {
		c.Charge(r.frame.Charges[i], r.frame.Receipts[i])
	}
}

// passBack answers the items that were passed on as their owners did.
func (r *Receiver) passBack() {
	for _, c := range r.calls.open {
		for i := range c.Items {
			it := &c.Items[i]
			if c.End == Left {
				r.outcome(uint32(it.Ref), wire.Silent)
				continue
			}
			switch it.Outcome {
			case wire.Decided:
				if it.Kind == wire.Take && it.Allowed && r.undo(uint32(it.Ref), c.Statuses[it.First:it.End]) {
					break
				}
				a := wire.Answer{Outcome: wire.Decided, Allowed: it.Allowed, Released: it.Released}
				if it.Kind.HasStatuses() {
					a.Statuses = c.Statuses[it.First:it.End]
				}
				r.answer(uint32(it.Ref), &a, basis{})
			case wire.NotOwner:
				if it.Epoch <= c.Epoch {
					r.outcome(uint32(it.Ref), wire.NoRight)
					break
				}
				// The item waits for that newer table, and then goes to the owner that it names.
				r.frame.Epoch, r.open = max(r.frame.Epoch, it.Epoch), append(r.open, uint32(it.Ref))
			case 0, wire.Stale:
				r.outcome(uint32(it.Ref), wire.Silent)
			default:
				r.outcome(uint32(it.Ref), it.Outcome)
			}
		}
	}
	r.calls.end()
}

// undo reports whether a take was cancelled while its owner decided it. If so, the item becomes the refund
// of what the statuses say was taken.
func (r *Receiver) undo(place uint32, statuses []bucket.Status) bool {
	f := r.frame
	it := &f.Items[place]
	if it.Kind != wire.Cancel {
		return false
	}
	kind := wire.Undo(statuses, f.Receipts[it.First:it.End])
	if kind == wire.Refund || kind == wire.Withdraw {
		it.Kind, it.Cancels, it.Hop = kind, wire.Ref{Frame: f.Number, Place: place}, it.Hop+exchange.UndoTime
	}
	r.open = append(r.open, place)
	return true
}

func (r *Receiver) outcome(place uint32, o wire.Outcome) {
	r.answer(place, &wire.Answer{Outcome: o}, basis{})
}

func (r *Receiver) answer(place uint32, a *wire.Answer, on basis) {
	if int(place) >= r.asked {
		return
	}
	a.Place = place
	from := len(r.part)
	r.part = wire.AppendAnswer(r.part, a)
	r.answered = append(r.answered, answered{place: place, basis: on, from: from, to: len(r.part)})
}

// Confirm returns the round's part to send, and what to do before the next round. m is read after
// Decide has returned. If a lease or a loan has ended by then, another node may have decided
// meanwhile, and the answers that rest on it are Silent.
//
// The first part is sent even without answers, since it lets the sender's next frame go. A later one
// is nil then.
func (r *Receiver) Confirm(m *Moment) (part []byte, todo Todo) {
	r.withholdEnded(m)
	if r.first || len(r.answered) > 0 {
		part = r.part
	}
	r.first, r.part = false, nil
	if len(r.calls.open) > 0 {
		return part, Todo{Calls: r.calls.open}
	}
	return part, Todo{Done: len(r.open) == 0, Wait: r.until}
}

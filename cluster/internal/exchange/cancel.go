package exchange

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
)

// UndoTime is how long a cancel or a refund may take to arrive. Its link is likely to be a bad one, and TCP
// needs 1.4 s for a packet that it loses three times.
const UndoTime = 3 * time.Second

// Due returns until when the answers to a call are worth waiting for, 0 if it was not sent: a whole hop from
// its sending. A take that left late and is cancelled early denies other requests until its cancel arrives.
func (o *Outbox) Due(c *Call) time.Duration { return c.due }

// cancel queues a cancel for each take of a call that was sent and has no answer. Cancels that find
// no room are lost, which admits too little and never too much.
func (o *Outbox) cancel(of *Call, now time.Duration) {
	if of.over {
		return
	}
	c := &Call{Epoch: of.Epoch}
	for _, f := range o.flights {
		for place, r := range f.refs {
			if r.call != of || of.Items[r.place].Kind != wire.Take {
				continue
			}
			it := &of.Items[r.place]
			c.Add(wire.Ask{Kind: wire.Cancel, Via: it.Via, Cancels: wire.Ref{Frame: f.number, Place: uint32(place)}}, 0)
			for _, charge := range of.Charges[it.First:it.End] {
				c.Charge(charge, 0)
			}
		}
	}
	if len(c.Items) > 0 && room(c) <= o.free {
		c.cancels = c.Items[0].Cancels.Frame
		c.Ready(now, of.Hop)
		c.Until = now + UndoTime
		o.enqueue(c)
	}
}

// stuckTime is for how long only cancels follow a frame whose answer is overdue. Answers arrive in order, so
// further takes would be counted, and their answers held up too.
const stuckTime = time.Second

// mayOvertake reports whether cancels wait that may leave before the last frame is answered. The owner denies
// other requests until they arrive, and the answer is likely to be held up like the one that was missed. Half of
// the flights are kept for frames that gather, since a peer that is cut off answers none.
func (o *Outbox) mayOvertake() bool {
	return len(o.flights) < MaxFlights/2 && slices.ContainsFunc(o.queue, func(q queued) bool { return q.call.cancels != 0 })
}

// cancelsFirst moves the calls that cancel to the head of the queue, and returns how many they are.
func (o *Outbox) cancelsFirst() (n int) {
	var others []queued
	for _, q := range o.queue {
		if q.call.cancels == 0 {
			others = append(others, q)
			continue
		}
		o.queue[n] = q
		n++
	}
	copy(o.queue[n:], others)
	return n
}

// A cancelled is the items of one frame that were cancelled, whether the frame has come or not.
type cancelled struct {
	frame  wire.Number
	places map[uint32]bool
	until  time.Duration
}

// Cancel applies cancels to a frame, each time before items of it are decided. A cancel of an item that
// took something becomes the refund of it, once. Items of kind [wire.Cancel] ask for nothing afterwards:
// they are the other cancels, and items that were cancelled before their turn.
//
// ignored is how many cancels of the frame are repeated, or name a frame that is forgotten.
func (b *Inbox) Cancel(f *wire.Frame, now time.Duration) (ignored int) {
	if f.Cancels > 0 {
		ignored = b.lookUp(f, now)
	}
	for _, c := range b.cancelled {
		if c.frame != f.Number {
			continue
		}
		for place := range f.Items {
			if c.places[uint32(place)] && f.Items[place].Cancels == (wire.Ref{}) { // else it is its own refund by now
				f.Items[place].Kind = wire.Cancel
			}
		}
	}
	return ignored
}

// lookUp notes the cancels of a frame, and makes refunds of those whose items were answered.
func (b *Inbox) lookUp(f *wire.Frame, now time.Duration) (ignored int) {
	f.Cancels = 0
	answers := map[wire.Number]map[uint32]wire.Answer{}
	for i := range f.Items {
		it := &f.Items[i]
		ref := it.Cancels
		if it.Kind != wire.Cancel {
			continue
		}
		if !b.strike(ref, now) || ref.Frame <= b.forgotten && b.find(ref.Frame) < 0 {
			ignored++
			continue
		}
		if answers[ref.Frame] == nil {
			answers[ref.Frame] = b.answersTo(ref.Frame)
		}
		a, statuses := answers[ref.Frame][ref.Place], make([]bucket.Status, it.End-it.First)
		if a.Outcome != wire.Decided || !a.Allowed || a.ReadStatuses(statuses) != nil {
			continue
		}
		switch wire.Undo(statuses, f.Receipts[it.First:it.End]) {
		case wire.Refund:
			it.Kind, it.Via = wire.Refund, wire.PassOn // its partition may have been handed over
		case wire.Withdraw:
			it.Kind = wire.Withdraw
		}
	}
	return ignored
}

// find returns the place of a remembered frame, -1 if there is none.
func (b *Inbox) find(number wire.Number) int {
	return slices.IndexFunc(b.frames, func(r *Received) bool { return r.number == number })
}

// strike notes that an item is cancelled. It reports false if it was before.
func (b *Inbox) strike(ref wire.Ref, now time.Duration) bool {
	i := slices.IndexFunc(b.cancelled, func(c cancelled) bool { return c.frame == ref.Frame })
	if i < 0 {
		if len(b.cancelled) == maxRemembered {
			b.dropCancelled()
		}
		i = len(b.cancelled)
		b.cancelled = append(b.cancelled, cancelled{frame: ref.Frame, places: map[uint32]bool{}, until: now + 2*rememberTime})
	}
	places := b.cancelled[i].places
	first := !places[ref.Place]
	places[ref.Place] = true
	return first
}

// dropCancelled forgets the oldest cancels, and their frame with them: without the cancels it could be
// decided, or given back again.
func (b *Inbox) dropCancelled() {
	number := b.cancelled[0].frame
	if i := b.find(number); i >= 0 {
		b.drop(b.frames[i])
		b.frames = slices.Delete(b.frames, i, i+1)
	}
	b.forgotten, b.cancelled = max(b.forgotten, number), slices.Delete(b.cancelled, 0, 1)
}

// answersTo returns the remembered answers to a frame, by place.
func (b *Inbox) answersTo(number wire.Number) map[uint32]wire.Answer {
	answers := map[uint32]wire.Answer{}
	i := b.find(number)
	if i < 0 {
		return answers
	}
	for _, bytes := range slices.Concat(b.frames[i].parts, b.frames[i].held) {
		part, err := wire.ReadPart(bytes)
		for more := true; more && err == nil; {
			var a wire.Answer
			if more, err = part.Next(&a); more && err == nil {
				answers[a.Place] = a
			}
		}
	}
	return answers
}

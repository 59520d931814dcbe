package exchange

import (
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/internal/wire"
)

// Bounds of what waits for one peer.
const (
	MaxQueued  = 65_536 // charges, some 4 MiB
	MaxFlights = 48     // frames without a whole answer; a receiver remembers 64
)

// A wait that ends late indicates a stall of this process, not a slow peer. Answers that arrived in
// time may still be unread then.
const (
	Stall = 5 * time.Millisecond   // a wait that ends later than that was ended by a stall
	Grace = 100 * time.Millisecond // after a stall, answers are awaited that much longer
)

// An Outbox holds the queued calls and the unanswered frames for one peer.
//
// Batching is natural: a frame may leave at once unless another one still waits for the first
// part of its answer. Meanwhile calls gather, and the next frame takes all of them. There is
// no timer and no added wait, unless an answer is overdue: see stuckTime. Cancels do not wait for answers.
//
// Methods that return finished calls mean those that got their last answer, or were given up,
// by this very call of the method. Their callers must be woken. The slice is valid until the
// next call of a method.
type Outbox struct {
	free    int           // charges that may still queue
	waiting []*Call       // without room, in the order of Put
	queue   []queued      // in the order in which they found room
	flights []*flight     // by number
	busy    *flight       // the newest that overtook none, until the first part of its answer is here
	stuck   time.Duration // until when only cancels leave, because a frame is overdue; 0 = none is
	number  wire.Number
	closed  bool

	enc      wire.Encoder
	finished []*Call
	spare    []*flight // that have ended, for their memory
}

// maxSpare bounds the ended flights that are kept for their memory, and spareBytes the frame of one.
const (
	maxSpare   = 4
	spareBytes = 64 << 10
)

// A queued is the rest of a call: its items from next on.
type queued struct {
	call *Call
	next int32
}

// A flight is a frame that was sent and has no whole answer yet.
type flight struct {
	number wire.Number
	refs   []ref         // by place in the frame
	left   int           // items without an answer
	until  time.Duration // an answer is expected until then, and Grace longer at most
	holds  time.Duration // the next frame waits for the answer until then
	bytes  []byte        // the frame as it was sent, to be sent again on another stream
	resent bool
	oldest wire.Number // the receiver must remember frames from this one on: itself, or one that it cancels items of
}

// A ref says which item of which call an item of a frame is.
type ref struct {
	call  *Call // nil once it was answered
	place int32
}

// NewOutbox returns an outbox whose frames have higher numbers than last. A receiver remembers
// the numbers of one process, so they must rise over all outboxes that a process ever has for
// one peer.
func NewOutbox(last wire.Number) *Outbox { return &Outbox{free: MaxQueued, number: last} }

// Put hands over a call that is ready. If the queue is full the call waits for room, behind
// those that came before it. A closed outbox gives all items up at once.
func (o *Outbox) Put(c *Call) (finished []*Call) {
	o.finished = o.finished[:0]
	switch {
	case o.closed:
		c.queued = true
		o.giveUpCall(c, 0)
	case len(o.waiting) == 0 && room(c) <= o.free:
		o.enqueue(c)
	default:
		o.waiting = append(o.waiting, c)
	}
	return o.finished
}

// room returns how much of the queue a call takes. One that is larger than the queue takes
// all of it.
func room(c *Call) int { return min(len(c.Charges), MaxQueued) }

func (o *Outbox) enqueue(c *Call) {
	c.queued = true
	o.free -= room(c)
	o.queue = append(o.queue, queued{call: c})
}

// freed returns how much room the charges first to end of a call give back. A call that was larger
// than the queue gives back no more than it took.
func freed(first, end int32) int { return int(max(min(end, MaxQueued)-first, 0)) }

// release gives back the room of the charges first to end of a call, and lets in calls that
// wait for it.
func (o *Outbox) release(first, end int32) {
	o.free += freed(first, end)
	o.admit()
}

func (o *Outbox) admit() {
	n := 0
	for n < len(o.waiting) && room(o.waiting[n]) <= o.free {
		o.enqueue(o.waiting[n])
		n++
	}
	o.waiting = slices.Delete(o.waiting, 0, n)
}

// Abandon takes back a call that its caller waits for no longer, and returns how many of its
// items have no answer. Takes among them that were sent are cancelled with the next frame.
func (o *Outbox) Abandon(c *Call, now time.Duration) (left int) {
	o.cancel(c, now)
	c.over = true
	if !c.queued {
		o.waiting = slices.DeleteFunc(o.waiting, func(w *Call) bool { return w == c })
		o.admit()
	}
	return c.left
}

// Size returns how many charges wait in the queue.
func (o *Outbox) Size() int {
	n := 0
	for i := range o.queue {
		q := &o.queue[i]
		n += len(q.call.Charges) - int(q.call.Items[q.next].First)
	}
	return n
}

// Idle reports whether nothing waits to be sent.
func (o *Outbox) Idle() bool { return len(o.queue) == 0 }

// quietCharges is how many charges a small frame has at most: some 2 KiB.
const quietCharges = 64

// Quiet reports whether a small frame may leave now, and all before it were answered: the receiver
// has read them, so to write it does not block.
func (o *Outbox) Quiet() bool {
	if len(o.queue) == 0 || len(o.queue) > quietCharges || len(o.flights) > 0 {
		return false
	}
	charges := 0
	for i := range o.queue {
		charges += len(o.queue[i].call.Charges)
	}
	return charges <= quietCharges
}

// Busy reports whether items other than cancels must wait for the answer to a frame.
func (o *Outbox) Busy() bool { return o.busy != nil }

// Mark returns the first frame of every stream: it is empty and tells the receiver the time.
func (o *Outbox) Mark(now time.Duration) []byte {
	o.enc.Begin()
	return o.enc.Append(nil, &wire.Header{Sent: now})
}

// Next returns the next frame to send and how many items it has, nil if none may be sent now.
// wait is when to ask again even if no call and no answer comes; 0 = never. The frame must have been
// sent when Next is called again: its memory is used for a later one.
func (o *Outbox) Next(now time.Duration) (frame []byte, items int, wait time.Duration) {
	if o.busy != nil && now >= o.busy.holds && o.busy.oldest == o.busy.number { // cancels do not prolong the wait
		o.stuck = o.busy.holds + stuckTime
	}
	o.expire(now)
	o.dropAbandoned(now)
	held := o.busy != nil && now < o.busy.holds
	switch {
	case len(o.queue) == 0:
		return nil, 0, 0
	case held && !o.mayOvertake():
		return nil, 0, o.busy.holds - now
	case len(o.flights) >= MaxFlights:
		return nil, 0, time.Millisecond
	}
	due := len(o.queue)
	if held || now < o.stuck {
		if due = o.cancelsFirst(); due == 0 {
			return nil, 0, o.stuck - now
		}
	}
	f := o.newFlight()
	f.oldest = o.number + 1
	h := wire.Header{Hop: o.longestHop(now), Sent: now}
	o.enc.Begin()
	packed := 0 // calls of which all items are in the frame
	for packed < due && o.packTraced(f, &h, now, &o.queue[packed]) {
		packed++
	}
	o.queue = slices.Delete(o.queue, 0, packed)
	o.admit()
	o.number++
	f.number, f.left = o.number, len(f.refs)
	if o.flights = append(o.flights, f); !held {
		o.busy = f
	}
	h.Number, h.Done = f.number, o.done()
	f.bytes = o.enc.Append(slices.Grow(f.bytes[:0], o.enc.Size()), &h)
	return f.bytes, len(f.refs), max(o.busy.holds-now, time.Millisecond)
}

// newFlight returns an empty flight, if it can in the memory of one that has ended. The bytes of
// that one are not being sent any more: they are sent by the caller of Next.
func (o *Outbox) newFlight() *flight {
	last := len(o.spare) - 1
	if last < 0 {
		return &flight{refs: make([]ref, 0, o.items())}
	}
	f := o.spare[last]
	o.spare = o.spare[:last]
	*f = flight{refs: f.refs[:0], bytes: f.bytes[:0]}
	return f
}

// packTraced is pack, and names the span of the items if their call has one.
func (o *Outbox) packTraced(f *flight, h *wire.Header, now time.Duration, q *queued) bool {
	first := len(f.refs)
	all := o.pack(f, h, now, q)
	if q.call.Parent != (wire.Parent{}) {
		o.enc.Trace(wire.Trace{Parent: q.call.Parent, First: uint32(first), End: uint32(len(f.refs))})
	}
	return all
}

// pack moves items of a queued call into a frame and reports whether all of them had room there.
func (o *Outbox) pack(f *flight, h *wire.Header, now time.Duration, q *queued) bool {
	c := q.call
	c.due = min(now+c.Hop, c.Latest)
	h.Epoch, f.until = max(h.Epoch, c.Epoch), max(f.until, c.Until, c.Latest) // its caller may wait for another peer until then
	f.holds = max(f.holds, min(c.Until, now+c.Hop), c.due)
	if c.cancels != 0 {
		f.oldest = min(f.oldest, c.cancels)
	}
	own := time.Duration(0) // the call's hop if it is shorter than the frame's
	if left := c.Until - now; left < h.Hop {
		own = max(left, time.Microsecond)
	}
	first := c.Items[q.next].First
	for int(q.next) < len(c.Items) {
		it := &c.Items[q.next]
		charges := c.Charges[it.First:it.End]
		if !o.enc.Fits(charges) {
			o.free += freed(first, it.First)
			return false
		}
		o.enc.Add(it.Ask, own, charges, c.receiptsOf(it))
		f.refs = append(f.refs, ref{c, q.next})
		q.next++
	}
	o.free += freed(first, int32(len(c.Charges)))
	return true
}

// items returns how many items the next frame may have.
func (o *Outbox) items() int {
	n := 0
	for i := range o.queue {
		n += len(o.queue[i].call.Items) - int(o.queue[i].next)
	}
	return min(n, wire.MaxCharges)
}

// longestHop returns the most time that a call of the queue has left.
func (o *Outbox) longestHop(now time.Duration) time.Duration {
	hop := time.Microsecond
	for i := range o.queue {
		hop = max(hop, o.queue[i].call.Until-now)
	}
	return hop
}

// dropAbandoned takes calls out of the queue whose callers have gone, and cancels that come too late.
func (o *Outbox) dropAbandoned(now time.Duration) {
	some := false
	for _, q := range o.queue {
		q.call.over = q.call.over || q.call.cancels != 0 && now >= q.call.Until
		some = some || q.call.over
	}
	if !some {
		return
	}
	queue := o.queue
	o.queue = nil
	for _, q := range queue {
		if !q.call.over {
			o.queue = append(o.queue, q)
		}
	}
	for _, q := range queue {
		if q.call.over {
			o.release(q.call.Items[q.next].First, int32(len(q.call.Charges)))
		}
	}
}

// expire forgets frames whose callers have all gone.
func (o *Outbox) expire(now time.Duration) {
	for i := 0; i < len(o.flights); {
		if f := o.flights[i]; now >= f.until+Grace {
			o.end(f)
		} else {
			i++
		}
	}
}

func (o *Outbox) end(f *flight) {
	o.flights = slices.DeleteFunc(o.flights, func(g *flight) bool { return g == f })
	if o.busy == f {
		o.busy = nil
	}
	if len(o.spare) < maxSpare && cap(f.bytes) <= spareBytes {
		o.spare = append(o.spare, f)
	}
}

// done returns the number up to which all frames are answered or given up, and have no items that are
// yet to be cancelled.
func (o *Outbox) done() wire.Number {
	done := o.number
	for _, f := range o.flights {
		done = min(done, f.oldest-1)
	}
	for _, q := range o.queue {
		if q.call.cancels != 0 {
			done = min(done, q.call.cancels-1)
		}
	}
	return done
}

// Answer takes in one part of a frame's answer. Answers to items that were answered before,
// or whose callers have gone, change nothing. It returns an error if the part cannot be read.
func (o *Outbox) Answer(b []byte) (finished []*Call, err error) {
	o.finished = o.finished[:0]
	part, err := wire.ReadPart(b)
	if err != nil {
		return nil, err
	}
	o.stuck = 0
	i := slices.IndexFunc(o.flights, func(f *flight) bool { return f.number == part.Number })
	if i < 0 {
		return nil, nil
	}
	f := o.flights[i]
	if o.busy == f {
		o.busy = nil
	}
	var a wire.Answer
	for {
		ok, err := part.Next(&a)
		if !ok || err != nil {
			return o.finished, err
		}
		if int(a.Place) >= len(f.refs) || f.refs[a.Place].call == nil {
			continue
		}
		r := &f.refs[a.Place]
		if r.call.answer(r.place, &a, part.Epoch) {
			o.finished = append(o.finished, r.call)
		}
		r.call = nil
		if f.left--; f.left == 0 {
			o.end(f)
		}
	}
}

// Resend returns the frames to send again, in their order, on a new stream after the one that
// carried them broke. A frame is sent twice at most; those that were are given up.
func (o *Outbox) Resend(now time.Duration) (frames [][]byte, finished []*Call) {
	o.finished = o.finished[:0]
	o.stuck = 0
	o.expire(now)
	for _, f := range slices.Clone(o.flights) {
		if f.resent {
			o.giveUpFlight(f)
			continue
		}
		f.resent = true
		frames = append(frames, f.bytes)
	}
	return frames, o.finished
}

func (o *Outbox) giveUpFlight(f *flight) {
	o.end(f)
	for _, r := range f.refs {
		if r.call != nil && r.call.lose(r.place) {
			o.finished = append(o.finished, r.call)
		}
	}
}

func (o *Outbox) giveUpCall(c *Call, from int32) {
	for i := int(from); i < len(c.Items); i++ {
		if c.lose(int32(i)) {
			o.finished = append(o.finished, c)
		}
	}
}

// GiveUp gives up all items that wait or are on their way: the peer cannot be reached.
func (o *Outbox) GiveUp() (finished []*Call) {
	o.finished = o.finished[:0]
	for _, f := range slices.Clone(o.flights) {
		o.giveUpFlight(f)
	}
	for len(o.queue) > 0 || len(o.waiting) > 0 { // room that is given back lets in calls that waited
		queue := o.queue
		o.queue = nil
		for _, q := range queue {
			o.release(q.call.Items[q.next].First, int32(len(q.call.Charges)))
			o.giveUpCall(q.call, q.next)
		}
	}
	return o.finished
}

// Close gives up all pending items, and those of every later Put.
func (o *Outbox) Close() (finished []*Call) {
	o.closed = true
	return o.GiveUp()
}

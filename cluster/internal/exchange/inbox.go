package exchange

import (
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// Bounds of what a receiver remembers of the frames of one sender.
const (
	maxRemembered = 64
	maxAnswers    = 4 << 20  // bytes of answers
	rememberTime  = UndoTime // after the time of the frame is over
)

// An Inbox is what this node remembers of the frames of one sender's process: the answers to
// the newest ones, so that a frame that is sent again is not decided again, and how long
// frames take to arrive.
type Inbox struct {
	boot    ring.Boot
	streams int // open ones

	frames    []*Received // in order of arrival
	forgotten wire.Number // frames up to this number are not known any more
	bytes     int         // of all answers
	delay     delay
	cancelled []cancelled // in order of arrival
	spare     []*Received // that were forgotten, for their memory
}

// A Received is a frame and the answers to it so far.
type Received struct {
	// Stream is where answers go: the stream on which the frame came last. The inbox does
	// not look at it.
	Stream any

	// Memory is for the first part of the answer. It may be nil.
	Memory []byte

	number wire.Number
	until  time.Duration // when it may be forgotten
	parts  [][]byte
	held   [][]byte // see Hold
	gone   bool     // forgotten: later parts are sent, and not kept
	shared bool     // parts of it may still be sent when it is forgotten
}

// Share says that another goroutine will answer items of the frame later.
func (r *Received) Share() { r.shared = true }

// Hold records a part that is decided, and that another goroutine will add later. A cancel can undo its takes already, but a
// frame that comes again does not get it yet.
func (r *Received) Hold(part []byte) { r.held, r.shared = append(r.held, part), true }

// A Fate says what must be done with a frame that has arrived.
type Fate uint8

// The fates.
const (
	New   Fate = iota // decide it
	Known             // it was decided: send its answers again
	Stale             // it may have been decided; the answers are forgotten
)

// Begin notes a frame that has arrived on a stream and says what must be done with it. Of a
// known frame it returns the answers so far; later ones go to the new stream.
func (b *Inbox) Begin(h *wire.Header, now time.Duration, stream any) (*Received, Fate, [][]byte) {
	b.forget(h.Done, now)
	if h.Number <= b.forgotten {
		return nil, Stale, nil
	}
	for _, r := range b.frames {
		if r.number == h.Number {
			r.Stream, r.shared = stream, true
			return r, Known, slices.Clone(r.parts)
		}
	}
	r := b.newReceived()
	r.number, r.until, r.Stream = h.Number, now+h.Hop+rememberTime, stream
	b.frames = append(b.frames, r)
	return r, New, nil
}

// newReceived returns an empty one, if it can in the memory of one that was forgotten.
func (b *Inbox) newReceived() *Received {
	last := len(b.spare) - 1
	if last < 0 {
		return new(Received)
	}
	r := b.spare[last]
	b.spare = b.spare[:last]
	*r = Received{Memory: r.parts[0][:0], parts: r.parts[:0]}
	return r
}

// Add notes a part of the answer to a frame. It must be sent to r.Stream.
func (b *Inbox) Add(r *Received, part []byte) {
	if !r.gone {
		r.parts = append(r.parts, part)
		b.bytes += len(part)
	}
}

// forget drops frames that the sender is done with, those whose time is over, and the oldest
// if there are too many. A number once forgotten stays forgotten.
func (b *Inbox) forget(done wire.Number, now time.Duration) {
	b.frames = slices.DeleteFunc(b.frames, func(r *Received) bool {
		old := r.number <= done || now >= r.until
		if old {
			b.drop(r)
		}
		return old
	})
	for len(b.cancelled) > 0 && now >= b.cancelled[0].until {
		b.dropCancelled()
	}
	for len(b.frames) >= maxRemembered || b.bytes > maxAnswers && len(b.frames) > 0 {
		b.drop(b.frames[0])
		b.frames = slices.Delete(b.frames, 0, 1)
	}
}

func (b *Inbox) drop(r *Received) {
	b.forgotten, r.gone = max(b.forgotten, r.number), true
	for _, part := range r.parts {
		b.bytes -= len(part)
	}
	// The buffer can be reused: the goroutine that begins the next frame has already sent the only part.
	if !r.shared && b.streams <= 1 && len(r.parts) == 1 && len(b.spare) < maxSpare && cap(r.parts[0]) <= spareBytes {
		b.spare = append(b.spare, r)
	}
}

// Age returns how much longer a frame was on its way than the quickest one of the last
// minute. sent is the time since the sender's process began, by its own clock.
func (b *Inbox) Age(sent, now time.Duration) time.Duration { return b.delay.over(now-sent, now) }

// A delay is the least difference between two clocks seen lately: their offset and the
// shortest time on the way. The zero delay has seen none.
type delay struct {
	before, least time.Duration // of the last whole span, and of the present one
	began         time.Duration // start of the present span
	spans         int           // seen so far, at most 2
	shift         shift
}

const delaySpan = 30 * time.Second

// A shift is differences above the least that are all alike. A full queue makes each frame late by
// another time; if all are late by the same, the sender's clock stood still, as that of a suspended
// machine does.
type shift struct {
	since     time.Duration // time of the first of them
	low, high time.Duration
}

const (
	shiftTime   = time.Second           // after which a shift is the clocks' new offset
	shiftSpread = 10 * time.Millisecond // between the differences, at most
	shiftLeast  = 2 * shiftSpread       // above the least difference
)

// note takes up a difference and reports whether the shift is an offset.
func (s *shift) note(diff, least, now time.Duration) bool {
	low, high := min(s.low, diff), max(s.high, diff)
	if diff-least < shiftLeast || s.since == 0 || high-low > shiftSpread {
		*s = shift{since: now, low: diff, high: diff}
		return false
	}
	s.low, s.high = low, high
	return now-s.since >= shiftTime
}

// over notes a difference and returns by how much it exceeds the least.
func (d *delay) over(diff, now time.Duration) time.Duration {
	if d.spans > 0 && d.shift.note(diff, min(d.least, d.before), now) {
		*d = delay{}
	}
	switch {
	case d.spans == 0:
		d.before, d.least, d.began, d.spans = diff, diff, now, 1
	case now-d.began >= 2*delaySpan: // nothing came for a whole span
		d.before, d.least, d.began = diff, diff, now
	case now-d.began >= delaySpan:
		d.before, d.least, d.began = d.least, diff, now
	}
	d.least = min(d.least, diff)
	return diff - min(d.least, d.before)
}

// Inboxes has one inbox for each sending process. The zero Inboxes is empty.
type Inboxes struct{ byID map[string]*Inbox }

// maxInboxes bounds how many senders without an open stream are remembered.
const maxInboxes = 4096

// Open returns the inbox of a process for one more stream. It returns nil while a newer
// process of that node has a stream open. Otherwise a lower boot may be the newer process: a
// node that lost its data takes its boot from the wall clock, which may have been set back.
func (s *Inboxes) Open(from event.Process) *Inbox {
	b := s.byID[from.ID]
	switch {
	case b != nil && b.boot > from.Boot && b.streams > 0:
		return nil
	case b == nil || b.boot != from.Boot:
		if s.byID == nil {
			s.byID = map[string]*Inbox{}
		}
		if len(s.byID) >= maxInboxes {
			maps.DeleteFunc(s.byID, func(_ string, b *Inbox) bool { return b.streams == 0 })
		}
		b = &Inbox{boot: from.Boot}
		s.byID[from.ID] = b
	}
	b.streams++
	return b
}

// Close ends one stream of an inbox that Open returned.
func (s *Inboxes) Close(b *Inbox) { b.streams-- }

package peer

import (
	"cmp"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/base/broadcast"
)

// An outbox guards an [exchange.Outbox] and wakes the goroutines that it concerns: the sender,
// and the callers of finished calls. It is safe for concurrent use.
//
// Small frames are sent by the goroutine that finds them: a caller, or the reader of answers. To
// wake the sender for each of them would cost more than to send them. The sender opens streams,
// sends what may block, and looks after frames that are not answered.
type outbox struct {
	began time.Time       // time 0 of the exchange
	wake  chan struct{}   // gets a token if the sender may have something to do
	sent  func(items int) // called with the size of each frame

	mu        sync.Mutex
	box       *exchange.Outbox // guarded by mu
	stream    *Stream          // guarded by mu; the open one, nil if there is none
	gathering bool             // guarded by mu; a goroutine has yielded and will look for a frame to send
	crowded   bool             // guarded by mu; calls have lately met in the queue, so it pays to gather them
	sending   bool             // guarded by mu; a goroutine sends a frame
	watched   bool             // guarded by mu; the sender looks again by itself, within lookEvery

	sentAt     time.Duration // guarded by mu; when the newest frame left, 0 once an answer has come
	frameTime  time.Duration // guarded by mu; the moving average of the time from a frame to its answer
	answeredAt atomic.Int64  // when the newest answer came

	unansweredSince time.Duration // guarded by mu; when the stream's first frame after its newest answer left, 0 if none has
}

// lookEvery is the longest time between two looks of the sender while frames are sent.
const lookEvery = 20 * time.Millisecond

// stallTime is after how long a stream without answers is replaced. It exceeds [exchange.UndoTime], so the cancels of the
// first frame that was held up have had their time to arrive.
const stallTime = 5 * time.Second

func newOutbox(began time.Time, last wire.Number, sent func(items int)) *outbox {
	return &outbox{began: began, wake: make(chan struct{}, 1), sent: sent, box: exchange.NewOutbox(last)}
}

func (o *outbox) now() time.Duration { return time.Since(o.began) }

// notify wakes the sender.
func (o *outbox) notify() { broadcast.Notify(o.wake) }

// use says over which stream frames are sent from now on, nil if there is none.
func (o *outbox) use(stream *Stream) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stream, o.unansweredSince = stream, 0
}

// stalled reports whether the stream has brought no answer for stallTime after a frame. A receiver sends the first part of
// every answer at once.
func (o *outbox) stalled() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.unansweredSince != 0 && o.now()-o.unansweredSince >= stallTime
}

// send sends the next frame if one is due. If small is set, a frame that may block is left to the
// sender goroutine. send returns when to call it again, 0 if there is nothing to wait for.
func (o *outbox) send(small bool) (wait time.Duration, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if small && o.gathering {
		return lookEvery, nil // the goroutine that gathers finds these items too
	}
	if o.crowded && !o.gathering && !o.box.Busy() && !o.box.Idle() {
		o.gatherLocked()
	}
	if o.stream == nil || o.sending || small && !o.box.Quiet() {
		if small {
			o.notifyLocked()
		}
		return lookEvery, nil
	}
	now := o.now()
	frame, items, wait := o.box.Next(now)
	if frame == nil {
		return wait, nil
	}
	if small {
		o.notifyLocked()
	}
	stream := o.stream
	o.sending, o.sentAt = true, now
	o.unansweredSince = cmp.Or(o.unansweredSince, now)
	o.mu.Unlock()
	o.sent(items)
	err = stream.Send(frame)
	o.mu.Lock()
	o.sending = false
	return wait, err
}

// gatherLocked lets the goroutines run that are ready, because they may have items for the same
// frame. One goroutine yields for each frame: every yield may wake another thread. It yields a second
// time if items have come, since the scheduler often resumes it ahead of some others. o.mu is held,
// and released meanwhile.
func (o *outbox) gatherLocked() {
	o.gathering, o.crowded = true, false
	for range 2 {
		o.mu.Unlock()
		runtime.Gosched()
		o.mu.Lock()
		if !o.crowded {
			break
		}
	}
	o.gathering = false
}

// notifyLocked wakes the sender if it has something to do. A frame that waits for the answer to
// another one leaves when that comes: the sender need only look whether it does. Cancels leave at its
// next look, together with those that come until then. o.mu is held.
func (o *outbox) notifyLocked() {
	if o.box.Busy() && o.watched || !o.box.Busy() && o.box.Idle() {
		return
	}
	o.notify()
}

// watch records whether the sender polls the outbox without being woken.
func (o *outbox) watch(on bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.watched = on
}

// wakeCallers wakes the callers of finished calls.
func wakeCallers(finished []*exchange.Call) {
	for _, c := range finished {
		c.Waiter.(*waiter).done <- struct{}{} // has room for one token; a call finishes once
	}
}

// A waiter is how the caller of a call waits. Calls that are used again keep theirs.
type waiter struct {
	done chan struct{} // gets a token when the call is finished
	late *time.Timer   // stopped while no caller waits
}

func newWaiter() *waiter {
	w := &waiter{done: make(chan struct{}, 1), late: time.NewTimer(time.Hour)}
	w.late.Stop()
	return w
}

func (o *outbox) put(c *exchange.Call) {
	if c.Waiter == nil {
		c.Waiter = newWaiter()
	}
	o.mu.Lock()
	o.crowded = o.crowded || o.box.Busy() || !o.box.Idle()
	wakeCallers(o.box.Put(c))
	open := o.stream != nil
	o.mu.Unlock()
	if !open {
		o.notify()
		return
	}
	o.sendSmall()
}

// sendSmall sends the next frame if that does not block. A stream that breaks by it is noticed by
// the reader of its answers.
func (o *outbox) sendSmall() {
	o.mu.Lock()
	stream := o.stream
	o.mu.Unlock()
	if _, err := o.send(true); err != nil && stream != nil {
		stream.Close()
	}
}

func (o *outbox) abandon(c *exchange.Call) (left int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	left = o.box.Abandon(c, o.now())
	o.notifyLocked() // for its cancels
	return left
}

func (o *outbox) due(c *exchange.Call) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.box.Due(c)
}

func (o *outbox) size() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.box.Size()
}

func (o *outbox) mark() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.box.Mark(o.now())
}

func (o *outbox) answer(b []byte) error {
	o.mu.Lock()
	o.timeAnswerLocked()
	finished, err := o.box.Answer(b)
	wakeCallers(finished)
	waits := !o.box.Idle() && !o.box.Busy()
	o.mu.Unlock()
	if waits {
		o.sendSmall()
	}
	return err
}

func (o *outbox) resend() (frames [][]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	frames, finished := o.box.Resend(o.now())
	wakeCallers(finished)
	return frames
}

func (o *outbox) giveUp() {
	o.mu.Lock()
	defer o.mu.Unlock()
	wakeCallers(o.box.GiveUp())
}

func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	wakeCallers(o.box.Close())
}

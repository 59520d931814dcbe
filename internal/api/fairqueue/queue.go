// Package fairqueue limits how many calls a node works on at a time, and decides which of the others is next.
//
// Without it, the calls of an overloaded node wait in Go's scheduler, where nothing can reorder or drop them, and
// pings and lease renewals wait behind them. Here they sleep, undecoded, until it is their turn or they have waited
// too long. docs/adr/0058-calls-wait-in-a-fair-queue.md has the reasons for the design.
//
// A [Queue] is safe for concurrent use. It starts no goroutine, and has a timer only while calls wait.
package fairqueue

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/shed"
)

// A Flow names the calls that share one part of the capacity. Groups get equal parts, and the flows of one group
// get equal parts of that.
type Flow struct {
	Group  string
	Domain string
	Caller string
}

// Config sizes a Queue.
type Config struct {
	// Processors is how many goroutines can run in parallel.
	Processors int
	// Memory bounds the bytes of the small calls that wait, and separately those of the large ones.
	Memory int64
	// Timeout is the time that a call without a deadline is assumed to have.
	Timeout time.Duration
	// RoundTrip returns the round trip to the furthest peer. More calls run at a time if each waits that long for
	// its owners. nil means 0.
	RoundTrip func() time.Duration
	// Shed counts the refusals; nil = nothing does.
	Shed *shed.Counts
}

// SmallCall is the size in bytes up to which a call waits only behind other small calls.
const SmallCall = 4 << 10

const (
	// callCost is what a call costs apart from its message, expressed in bytes of a message.
	callCost = 512
	// A call waits for at most a third of its time, so that enough is left to ask owners and replicas.
	patienceShare = 3
	maxPatience   = 5 * time.Second
)

// A Queue admits calls. The nil Queue admits every call at once.
type Queue struct {
	cfg          Config
	began        time.Time
	small, large lane

	admitted     atomic.Int64 // is the cost of all calls so far
	crowdedUntil atomic.Int64 // is the time until which every call yields
}

// New returns an empty Queue.
func New(cfg Config) *Queue {
	q := &Queue{cfg: cfg, began: time.Now()}
	q.small.queue, q.small.quantum = q, 2*callCost
	q.large.queue, q.large.quantum = q, seat
	return q
}

func (q *Queue) now() time.Duration { return time.Since(q.began) }

// Enter waits until a call with a message of size bytes may run. It reports false if the call has waited too long,
// if the queue is full, or if ctx ended meanwhile. flow is called only if the call has to wait.
func (q *Queue) Enter(ctx context.Context, size int, flow func() Flow) (Turn, bool) {
	if q == nil {
		return Turn{}, true
	}
	l, cost := &q.small, int64(size)+callCost
	if size > SmallCall {
		l = &q.large
	}
	turn, ok := l.try(cost)
	if !ok {
		f, patience := flow(), min(q.TimeLeft(ctx)/patienceShare, maxPatience)
		if turn, ok = l.wait(ctx, cost, f, patience); !ok {
			q.cfg.Shed.Refuse(f.Group, f.Caller)
			return Turn{}, false
		}
	}
	q.yield(cost, turn.began)
	return turn, true
}

// TimeLeft returns the time until a call's deadline, or the time that is assumed for a call without one.
func (q *Queue) TimeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	if q == nil {
		return 0
	}
	return q.cfg.Timeout
}

// If a goroutine had to wait crowdedDelay for a processor, every call yields during the next crowdedTime.
const (
	crowdedDelay = 5 * time.Millisecond
	crowdedTime  = 100 * time.Millisecond
)

// yield lets the other goroutines run before a call that has its turn. A local check never blocks, so it would
// otherwise end before the next one asks for a turn, and the queue would stay empty however many calls are runnable.
// Yielding costs a single check several percent, so most small calls skip it while the scheduler has no backlog.
func (q *Queue) yield(cost int64, began time.Duration) {
	if q.admitted.Add(cost)%seat >= cost && int64(began) >= q.crowdedUntil.Load() {
		return
	}
	before := q.now()
	runtime.Gosched()
	if now := q.now(); now-before >= crowdedDelay {
		q.crowdedUntil.Store(int64(now + crowdedTime))
	}
}

// A Turn is the right of one call to run. The zero Turn holds nothing.
type Turn struct {
	lane   *lane
	weight int64
	began  time.Duration
	period int64 // is the one in which the turn began
}

// Leave ends the turn. It may be called again.
func (t *Turn) Leave() {
	if t.lane != nil {
		t.lane.leave(*t)
		t.lane = nil
	}
}

package fairqueue

import (
	"container/list"
	"context"
	"sync"
	"time"
)

const (
	// seat is the most that one call weighs while it runs: a batch of about 1,000 checks, or about 60 single ones.
	seat = 32 << 10
	// seatsPerProcessor keeps a processor busy while some calls wait for their owners.
	seatsPerProcessor = 3
	// A lane has its seats once more for every distanceStep of the round trip between nodes.
	distanceStep = 5 * time.Millisecond
	// A turn counts during the period in which it began and the next one. A call that takes longer probably waits
	// for a node that has failed, and must not hold up calls for other nodes. A period lasts four times as long as the
	// average turn, within these bounds, so that a slow machine does not admit ever more calls.
	minPeriod = 40 * time.Millisecond
	maxPeriod = 500 * time.Millisecond
	// waiterBytes is the memory of a waiting call apart from its message, mostly its goroutine's stack.
	waiterBytes = 4 << 10
	// longWait is the time in the queue from which the node counts as overloaded.
	longWait = 5 * time.Millisecond
)

// A lane admits either the small calls or the large ones.
type lane struct {
	queue   *Queue
	quantum int64 // is the cost that each flow may spend in one round

	mu        sync.Mutex // guards the rest
	period    int64
	periodEnd time.Duration
	turnTime  time.Duration // is the moving average of the length of turns
	roundTrip time.Duration // leaves out what overload has added
	running   [2]int64      // is the weight of the turns that began in this period, and in the one before
	waiting   share
	timer     *time.Timer // rings when the period ends; nil if it is not set
}

// A waiter is a call that waits for its turn.
type waiter struct {
	cost  int64
	since time.Duration
	flow  *share // is nil once the call has left the queue
	place *list.Element
	turn  chan Turn // gets the call's turn, or the zero Turn if it is refused
}

// try returns a turn if one is free and no call waits.
func (l *lane) try(cost int64) (Turn, bool) {
	now := l.queue.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting.bytes > 0 || !l.hasRoomLocked(now) {
		return Turn{}, false
	}
	return l.beginLocked(now, cost), true
}

func (l *lane) wait(ctx context.Context, cost int64, f Flow, patience time.Duration) (Turn, bool) {
	w := &waiter{cost: cost, since: l.queue.now(), turn: make(chan Turn, 1)}
	l.mu.Lock()
	l.waiting.part(Flow{Group: f.Group}).part(f).push(w)
	l.dispatchLocked()
	for l.waiting.bytes > l.queue.cfg.Memory {
		l.refuseLocked(l.waiting.victim())
	}
	l.mu.Unlock()

	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case turn := <-w.turn:
		return turn, turn.lane != nil
	case <-late.C:
	case <-ctx.Done():
	}
	l.mu.Lock()
	if w.flow != nil {
		l.refuseLocked(w)
	}
	l.mu.Unlock()
	turn := <-w.turn
	return turn, turn.lane != nil
}

func (l *lane) refuseLocked(w *waiter) {
	w.flow.congestedUntil = l.queue.now() + congestedTime
	w.remove(0)
	w.turn <- Turn{}
}

// hasRoomLocked forgets the turns that no longer count, and reports whether another one may begin.
func (l *lane) hasRoomLocked(now time.Duration) bool {
	if now >= l.periodEnd {
		l.period, l.running = l.period+1, [2]int64{0, l.running[0]}
		l.periodEnd = now + min(max(4*l.turnTime, minPeriod), maxPeriod)
	}
	cfg := &l.queue.cfg
	running, room := l.running[0]+l.running[1], int64(cfg.Processors)*seatsPerProcessor*seat
	if running >= room && cfg.RoundTrip != nil {
		if measured := cfg.RoundTrip(); measured < l.roundTrip || !cfg.Shed.Overloaded() {
			l.roundTrip = measured
		}
		room *= 1 + int64(l.roundTrip/distanceStep)
	}
	return running < room
}

func (l *lane) beginLocked(now time.Duration, cost int64) Turn {
	t := Turn{lane: l, weight: min(cost, seat), period: l.period, began: now}
	l.running[0] += t.weight
	return t
}

func (l *lane) leave(t Turn) {
	took := l.queue.now() - t.began
	l.mu.Lock()
	defer l.mu.Unlock()
	l.turnTime += (took - l.turnTime) / 16
	if age := l.period - t.period; age < int64(len(l.running)) {
		l.running[age] -= t.weight
	}
	if l.waiting.bytes > 0 {
		l.dispatchLocked()
	}
}

// dispatchLocked gives turns to as many waiting calls as there is room for.
func (l *lane) dispatchLocked() {
	now := l.queue.now()
	for l.waiting.bytes > 0 && l.hasRoomLocked(now) {
		w := l.waiting.next(now, l.quantum)
		if now-w.since >= longWait {
			l.queue.cfg.Shed.MarkOverloaded()
		}
		w.remove(w.cost)
		w.turn <- l.beginLocked(now, w.cost)
	}
	if l.waiting.bytes > 0 && l.timer == nil {
		l.timer = time.AfterFunc(l.periodEnd-now, l.periodEnded)
	}
}

func (l *lane) periodEnded() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timer = nil
	l.dispatchLocked()
}

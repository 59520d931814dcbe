package proxy

import (
	"container/list"
	"io"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
)

// Sizes in bytes for the budget of bodies.
const (
	bodyBudgetSize = 16 << 20
	// requestOverhead is about what the server holds for a request besides its head and body. Without it, the budget
	// would admit any number of requests with tiny bodies.
	requestOverhead = 32 << 10
	// fieldOverhead is about what a header field takes besides its name and value.
	fieldOverhead = 128
)

// largeBodies is how many bodies of the largest size the budget holds.
const largeBodies = 4

// A bodyBudget bounds the memory of the requests whose bodies the proxy reads before it asks any limit. If it is full,
// it evicts unfinished bodies. Refusing new ones instead would let a few slow clients keep all others out.
// The zero bodyBudget is ready, and it is safe for concurrent use.
type bodyBudget struct {
	// waiting counts the requests that wait for mu in reserve. It falls only while mu is held.
	waiting atomic.Int64

	// mu guards the fields below, and those of each heldBody.
	mu sync.Mutex
	// used is the sum of the costs. It may be read without mu.
	used atomic.Int64
	// large is the sum of what bodies have beyond smallBody. It has a bound of its own, so that small bodies always find room.
	large int64
	// queueShortened is closed when no more than maxWaiting requests wait. It is nil unless a reader waits for that.
	queueShortened chan struct{}
	// unfinished has a *heldBody for each body that is still arriving, the oldest first.
	unfinished list.List
	// senders has those that have unfinished bodies.
	senders map[netip.Prefix]*sender
}

// A sender is a client with unfinished bodies.
type sender struct {
	network    netip.Prefix
	unfinished int
}

// A heldBody is the body of one request in a budget. Once it is finished, it can be read. It leaves the budget when it
// is evicted, read to its end, or closed.
type heldBody struct {
	budget *bodyBudget
	// evicted is set after an eviction, so that the request can end without waiting for the budget's lock.
	evicted atomic.Bool
	// cost is 0 once the body has left the budget.
	cost int
	// large is its part of budget.large.
	large int64
	// place is nil unless the body is in budget.unfinished.
	place *list.Element
	// sender is set together with place.
	sender *sender
	// interrupt makes the read from the client fail. It must not block, and is called only before finish or Close.
	interrupt func()
	// unread is what is left of a finished body, and err is what Read returns after that.
	unread []byte
	err    error
}

// costOf returns what a request takes of the budget before it grows. A body of unknown length counts as smallBody.
func costOf(r *http.Request) int {
	cost := requestOverhead + len(r.RequestURI) + len(r.Host)
	for name, values := range r.Header {
		for _, value := range values {
			cost += fieldOverhead + len(name) + len(value)
		}
	}
	for name := range r.Trailer {
		cost += fieldOverhead + len(name)
	}
	if r.ContentLength < 0 {
		return cost + smallBody
	}
	return cost + int(min(r.ContentLength, smallBody))
}

// reserve adds an unfinished body, and evicts others to make room. It returns nil if finished bodies leave no room.
func (b *bodyBudget) reserve(from netip.Prefix, cost int, interrupt func()) *heldBody {
	h := &heldBody{budget: b, cost: cost, interrupt: interrupt}
	b.waiting.Add(1)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.leaveQueueLocked()
	for b.used.Load()+int64(cost) > bodyBudgetSize {
		if b.unfinished.Len() == 0 {
			return nil
		}
		b.nextToEvictLocked().evictLocked()
	}
	if b.senders == nil {
		b.senders = map[netip.Prefix]*sender{}
	}
	if b.senders[from] == nil {
		b.senders[from] = &sender{network: from}
	}
	h.place, h.sender = b.unfinished.PushBack(h), b.senders[from]
	h.sender.unfinished++
	b.used.Add(int64(cost))
	return h
}

func (h *heldBody) evictLocked() {
	h.interrupt()
	h.releaseLocked(http.ErrBodyReadAfterClose)
	h.evicted.Store(true)
}

// grow raises the large part of an unfinished body, while those of all bodies stay within room. It evicts others or the
// body itself to that end, and reports whether the body is still in the budget.
func (h *heldBody) grow(large, room int64) bool {
	b := h.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if h.place == nil {
		return false
	}
	b.large, h.large = b.large+large-h.large, large
	for b.large > room {
		rival := h.rivalLocked()
		if rival == nil {
			h.releaseLocked(http.ErrBodyReadAfterClose)
			return false
		}
		rival.evictLocked()
	}
	return true
}

// rivalLocked returns the largest unfinished body that h may evict, or nil. That body is more than twice as large, or its
// sender has more unfinished ones. If equals evicted each other, no large body would arrive under load.
func (h *heldBody) rivalLocked() (rival *heldBody) {
	var largest int64
	for e := h.budget.unfinished.Front(); e != nil; e = e.Next() {
		other := e.Value.(*heldBody)
		takesMore := other.large > 2*h.large || other.sender.unfinished > h.sender.unfinished
		if takesMore && other.large > largest {
			rival, largest = other, other.large
		}
	}
	return rival
}

// nextToEvictLocked returns the oldest body of the senders with the most unfinished ones. By age alone, a sender that
// replaces its evicted bodies at once would evict those of all others. The budget holds at most 512 bodies.
func (b *bodyBudget) nextToEvictLocked() *heldBody {
	next := b.unfinished.Front().Value.(*heldBody)
	for e := b.unfinished.Front(); e != nil; e = e.Next() {
		if h := e.Value.(*heldBody); h.sender.unfinished > next.sender.unfinished {
			next = h
		}
	}
	return next
}

// leaveUnfinishedLocked takes a body off the list of unfinished ones.
func (h *heldBody) leaveUnfinishedLocked() {
	h.budget.unfinished.Remove(h.place)
	h.sender.unfinished--
	if h.sender.unfinished == 0 {
		delete(h.budget.senders, h.sender.network)
	}
	h.place, h.sender = nil, nil
}

// leaveQueueLocked records that a request has stopped waiting for the lock.
func (b *bodyBudget) leaveQueueLocked() {
	waiting := b.waiting.Add(-1)
	if waiting <= maxWaiting && b.queueShortened != nil {
		close(b.queueShortened)
		b.queueShortened = nil
	}
}

// awaitShortQueue returns when no more than maxWaiting requests wait for the lock. Only one goroutine at a time may
// call it.
func (b *bodyBudget) awaitShortQueue() {
	b.mu.Lock()
	if b.waiting.Load() <= maxWaiting {
		b.mu.Unlock()
		return
	}
	shortened := make(chan struct{})
	b.queueShortened = shortened
	b.mu.Unlock()
	<-shortened
}

// finish stores what has arrived of the body, which can no longer be evicted. It reports false if it was evicted before.
func (h *heldBody) finish(body []byte) bool {
	if h.evicted.Load() {
		return false
	}
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	if h.place == nil {
		return false
	}
	h.leaveUnfinishedLocked()
	h.unread = body
	return true
}

// Read reads a finished body. The transport may call it while the handler calls Close.
func (h *heldBody) Read(p []byte) (int, error) {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	n := copy(p, h.unread)
	h.unread = h.unread[n:]
	if len(h.unread) == 0 {
		h.releaseLocked(io.EOF)
	}
	return n, h.err
}

// Close drops the body. It can be called more than once.
func (h *heldBody) Close() error {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.releaseLocked(http.ErrBodyReadAfterClose)
	return nil
}

// releaseLocked takes the body out of the budget, unless it has left already. Further reads return err.
func (h *heldBody) releaseLocked(err error) {
	if h.cost == 0 {
		return
	}
	if h.place != nil {
		h.leaveUnfinishedLocked()
	}
	h.budget.used.Add(-int64(h.cost))
	h.budget.large -= h.large
	h.cost, h.large, h.unread, h.err = 0, 0, nil, err
}

// replaceBody makes a request send other bytes in place of its finished body, which nothing reads yet.
func replaceBody(r *http.Request, body []byte) {
	switch held := r.Body.(type) {
	case *heldBody:
		held.unread = body
	case *peekedBody:
		held.head = body
	}
	if r.ContentLength > 0 {
		r.ContentLength = int64(len(body))
	}
}

// releaseBody takes the body of a request out of the budget, if it is in it.
func releaseBody(r *http.Request) {
	switch r.Body.(type) {
	case *heldBody, *peekedBody:
		_ = r.Body.Close() // it cannot fail
	}
}

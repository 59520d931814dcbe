package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Intervals, timeouts and bounds of an [Async].
const (
	reportEvery   = 100 * time.Millisecond
	askTimeout    = 250 * time.Millisecond // of the requests that wait for a node
	refreshDenied = time.Second            // age of a denial at which it is asked for again, if it is in use
	maxAsyncKeys  = 10_000                 // combinations of attributes
	maxAsyncBytes = 8 << 20                // of their texts, each of which is held three times
	deniedFor     = time.Minute            // how long a denial without a RetryAfter holds if the key is not checked again
	// asyncShare is the part of a limit's remaining hits that an Async admits before a node has counted them.
	asyncShare = 1.0 / 32
)

// AsyncOptions change how an [Async] works. The zero value is ready.
type AsyncOptions struct {
	// OnError is told of reports that no node took, whose hits are lost, and of requests that
	// could not be counted; nil logs them as [MiddlewareOptions.OnError] does. It must not block.
	OnError func(error)
}

// An Async decides most requests without waiting for a node. It admits a request if the hits that no node has counted
// yet stay within 1/32 of what each limit had left at its last verdict. It also admits the first request of a key. It
// reports these every 100 ms, and sooner if half of that share is used. A denial holds until its RetryAfter.
//
// The other requests wait for a node, for at most 250 ms: those near a limit, those of a key whose first request has no
// verdict yet, and those under a prepaid balance or a concurrency limit. So do those with new attributes of a caller
// that is being denied. A caller is identified by all attributes except method, path, host, user_agent and referer.
// A path with several readings, such as one with "%2F", is always checked by a node.
// If a request near its limit gets no answer in that time, it is decided by the last counts, and reported if it passes.
//
// If the last report failed, checks return its error at once, and count nothing, until a node answers. So do those of
// a domain that nodes refuse to the client's credential. With [FailLocal], which is the default of a middleware, the
// client decides them instead.
// A leaky bucket denies as it does elsewhere, but no request is told to wait.
//
// An Async is a [Checker], safe for concurrent use. Its goroutine ends with Close.
type Async struct {
	client     *Client
	onError    func(error)
	askTimeout time.Duration
	wake       chan struct{} // holds a value while due is not empty
	urgent     chan struct{} // holds a value if the next report must not wait for its time
	stop       context.CancelFunc
	done       chan struct{} // closed when the goroutine has ended

	// mu is the lock of the client's memory.
	mu       *sync.Mutex
	keys     map[string]*asyncKey // guarded by mu, as are its values and all below
	size     int                  // bytes of texts in keys
	due      []*asyncKey          // that have hits to report or want a new verdict
	denied   map[string]float64   // callers that are being denied, and until when
	unknown  map[string]bool      // callers that were admitted by no known limit, and have no verdict yet
	reported chan struct{}        // closed when the next report that begins has ended
	failing  bool                 // the last report was not taken
	down     error                // why, unless the reason was overload
	refused  map[string]error     // domains that the client's credential lacks
}

var _ Checker = (*Async)(nil)

// NewAsync returns an Async that reports through c. Close it before c.
func NewAsync(c *Client, opts AsyncOptions) *Async {
	if opts.OnError == nil {
		opts.OnError = logErrors()
	}
	ctx, stop := context.WithCancel(context.Background())
	a := &Async{
		client: c, onError: opts.OnError, askTimeout: askTimeout, stop: stop, mu: &c.memory.mu,
		wake: make(chan struct{}, 1), urgent: make(chan struct{}, 1), done: make(chan struct{}), reported: make(chan struct{}),
		keys: map[string]*asyncKey{}, denied: map[string]float64{}, unknown: map[string]bool{}, refused: map[string]error{},
	}
	go func() {
		defer close(a.done)
		a.run(ctx)
	}()
	return a
}

// Close reports what is left and ends the goroutine. Requests after it may not be counted.
func (a *Async) Close() error {
	a.stop()
	<-a.done
	return nil
}

// Check returns the verdict on one request.
func (a *Async) Check(ctx context.Context, r Request) (Verdict, error) {
	// Only a node can make a reservation, or derive the readings of a path.
	if r.intent == reserve || slices.ContainsFunc(r.Attributes, isRawPath) {
		return a.client.Check(ctx, r)
	}
	var room [512]byte
	text, now := appendKey(room[:0], &r, false), a.client.memory.now()
	a.mu.Lock()
	k := a.keys[string(text)]
	if k == nil {
		if err := r.malformed(); err != nil {
			a.mu.Unlock()
			return Verdict{}, fmt.Errorf("check: %w", err)
		}
		k = a.add(string(text), &r, now)
	}
	a.enqueue(k)
	k.fallsBack = a.client.fallsBackFor(&r)
	if down := cmp.Or(a.down, a.refused[r.Domain]); down != nil { // a new verdict ends it, once there is one
		fallsBack := k.fallsBack
		a.mu.Unlock()
		if fallsBack {
			return checked(a.client.decideLocally(&r, down))
		}
		return a.unanswered(&r, down)
	}
	one := tally{1, uint64(max(r.Hits, 1))}
	denied := k.deniesHits(one.hits, now)
	if !denied && !a.mayAdmit(k, one, now) {
		return a.ask(ctx, k, r)
	}
	defer a.mu.Unlock()
	a.record(k, &r, denied, now)
	return k.said(denied, now), nil
}

// unanswered returns err, or the verdict of the client's own mode if the request asks for that.
func (a *Async) unanswered(r *Request, err error) (Verdict, error) {
	if r.defaultMode && !r.byCounts {
		return a.client.unanswered(err)
	}
	return Verdict{}, err
}

// record counts a request that was decided without a node. mu is held.
func (a *Async) record(k *asyncKey, r *Request, denied bool, now float64) {
	a.enqueue(k)
	switch {
	case r.Peek:
	case denied:
		k.local.denied++
	default:
		a.admit(k, tally{1, uint64(max(r.Hits, 1))}, now)
	}
}

// mayAdmit reports whether a request can pass without a node. mu is held.
func (a *Async) mayAdmit(k *asyncKey, one tally, now float64) bool {
	if !k.reportable(one) {
		return false
	}
	if !k.told && (k.unconfirmed > 0 || now < a.denied[k.caller] || (len(k.charges) == 0 && a.unknown[k.caller])) {
		return false
	}
	if k.told && !k.verdict.Allowed && len(k.charges) == 0 { // it was blocked
		return false
	}
	for i := range k.charges {
		if ch := &k.charges[i]; !ch.hasRoom(ch.costOf(one)) {
			return false
		}
	}
	return true
}

// admit counts a request that passes without a node. mu is held.
func (a *Async) admit(k *asyncKey, one tally, now float64) {
	if k.pending.requests == 0 {
		k.pendingSince = now
	}
	k.pending.add(one)
	k.local.allowed++
	k.unconfirmed++
	urgent := false
	if !k.told && len(k.charges) == 0 {
		a.unknown[k.caller], urgent = true, true
	}
	for i := range k.charges {
		ch := &k.charges[i]
		ch.count.held += ch.costOf(one)
		urgent = urgent || 2*ch.count.held > ch.allowance()
	}
	if urgent {
		a.hurry()
	}
}

// Release gives back the permits of requests that waited for a node.
func (a *Async) Release(ctx context.Context, permits ...Permit) (int, error) {
	return a.client.Release(ctx, permits...)
}

// enqueue has the next report take k's hits and bring a new verdict. mu is held.
func (a *Async) enqueue(k *asyncKey) {
	if k.due || k.evicted {
		return
	}
	k.due = true
	a.due = append(a.due, k)
	signal(a.wake)
}

// hurry has the next report sent at once, unless reports are failing. mu is held.
func (a *Async) hurry() {
	if !a.failing {
		signal(a.wake)
		signal(a.urgent)
	}
}

// signal puts a value into a channel, unless it has one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

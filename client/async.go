package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/httpattr"
)

// Intervals, timeouts and bounds of an [Async].
const (
	reportEvery   = 100 * time.Millisecond
	askTimeout    = 250 * time.Millisecond // of the requests that wait for a node
	refreshDenied = time.Second            // age of a denial at which it is asked for again, if it is in use
	maxAsyncKeys  = 10_000                 // combinations of attributes
	maxAsyncBytes = 8 << 20                // of their texts, each of which is held three times
	deniedFor     = time.Minute            // how long a denial without a RetryAfter holds if the key is not checked again
)

// AsyncOptions change how an [Async] works. The zero value is ready.
type AsyncOptions struct {
	// OnError is told of reports that no node took, whose hits are lost, and of requests that
	// could not be counted; nil logs them as [MiddlewareOptions.OnError] does. It must not block.
	OnError func(error)
}

// An Async decides requests without waiting for a node. A request is allowed unless the last
// verdict on its attributes was a denial whose RetryAfter has not passed. Allowed requests are
// reported every 100 ms and counted even if there is no room for them: a caller that got too
// much, at most what it sends in 250 ms, waits that much longer afterwards.
//
// Two kinds of requests do wait for a node, for at most 250 ms: those that cannot be reported, as
// under concurrency limits, after the first; and those with new attributes of a caller that is
// being denied for others, since another path with each request would be a way around a limit. A
// caller is identified by all attributes except method, path, host, user_agent and referer.
//
// If the last report failed, checks return its error at once, and count nothing, until a node
// answers. So do those of a domain that nodes refuse to the client's credential.
// A leaky bucket denies as it does elsewhere, but no request is told to wait. A limit
// with a cost of its own counts each report as one request, so it needs a [Client].
//
// An Async is a [Checker], safe for concurrent use. Its goroutine ends with Close.
type Async struct {
	client  *Client
	onError func(error)
	wake    chan struct{} // holds a value while due is not empty
	stop    context.CancelFunc
	done    chan struct{} // closed when the goroutine has ended

	mu        sync.Mutex
	keys      map[string]*asyncKey // guarded by mu, as are its values and all below
	size      int                  // bytes of texts in keys
	due       []*asyncKey          // that have hits to report or want a new verdict
	denied    map[string]time.Time // callers that are being denied, and until when
	uncounted int                  // requests for which keys had no room
	down      error                // why the last report failed; nil = it did not
	refused   map[string]error     // domains that the client's credential lacks
}

var _ Checker = (*Async)(nil)

// NewAsync returns an Async that reports through c. Close it before c.
func NewAsync(c *Client, opts AsyncOptions) *Async {
	if opts.OnError == nil {
		opts.OnError = logErrors()
	}
	ctx, stop := context.WithCancel(context.Background())
	a := &Async{client: c, onError: opts.OnError, wake: make(chan struct{}, 1), stop: stop, done: make(chan struct{}),
		keys: map[string]*asyncKey{}, denied: map[string]time.Time{}, refused: map[string]error{}}
	go func() {
		defer close(a.done)
		a.run(ctx)
	}()
	return a
}

// Close reports what is left and ends the goroutine. Requests after it are not counted.
func (a *Async) Close() error {
	a.stop()
	<-a.done
	return nil
}

// Check returns the verdict on one request.
func (a *Async) Check(ctx context.Context, r Request) (Verdict, error) {
	if err := r.malformed(); err != nil {
		return Verdict{}, fmt.Errorf("check: %w", err)
	}
	if r.intent == reserve { // only a node can make a reservation
		return a.client.Check(ctx, r)
	}
	var room [512]byte
	text := appendKey(room[:0], &r, false)
	now := time.Now()
	a.mu.Lock()
	k := a.keys[string(text)]
	down := cmp.Or(a.down, a.refused[r.Domain])
	switch {
	case down != nil: // a new verdict ends it, once there is one
	case k != nil && k.asks, k == nil && now.Before(a.denied[string(appendKey(nil, &r, true))]):
		a.mu.Unlock()
		return a.ask(ctx, string(text), r)
	}
	defer a.mu.Unlock()
	if k == nil {
		k = a.add(string(text), &r, now)
	}
	if k == nil {
		a.uncounted++
		return unknownVerdict, down
	}
	denied := k.denies(now)
	a.enqueue(k)
	if down != nil {
		return Verdict{}, down
	}
	v := k.said(now)
	if denied && !r.Peek {
		k.local.denied++
	} else if !r.Peek {
		k.local.allowed++
		k.hits = uint32(min(uint64(k.hits)+uint64(max(r.Hits, 1)), math.MaxUint32))
	}
	return v, nil
}

// ask decides a request by a node, and keeps what it said.
func (a *Async) ask(ctx context.Context, text string, r Request) (Verdict, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	v, err := a.client.Check(ctx, r)
	if err != nil {
		return v, err
	}
	v.Wait = 0
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	k := a.keys[text]
	if k == nil {
		k = a.add(text, &r, now)
	}
	if k != nil && len(v.Permits()) == 0 {
		a.learn(k, v, now)
	} else if k != nil {
		k.asks = true
	}
	return v, nil
}

// Release gives back the permits of requests that waited for a node.
func (a *Async) Release(ctx context.Context, permits ...Permit) (int, error) {
	return a.client.Release(ctx, permits...)
}

// decided counts the requests that an Async has answered by itself.
type decided struct{ allowed, denied uint32 }

// An asyncKey is one combination of attributes.
type asyncKey struct {
	text    string
	caller  string
	request Request
	hits    uint32  // allowed and not reported yet
	local   decided // not reported yet
	due     bool    // it is in Async.due
	asks    bool    // its requests cannot be reported, and wait for a node
	verdict Verdict
	at      time.Time // of the verdict; zero = there is none
	until   time.Time // the verdict denies until then
}

// denies reports whether the last verdict on k was a denial that still holds.
func (k *asyncKey) denies(now time.Time) bool { return now.Before(k.until) }

// unknownVerdict is the one on attributes of which nothing is known.
var unknownVerdict = Verdict{LimitStatus: LimitStatus{Allowed: true}, Reason: OK}

// said returns the last verdict on k as it is at now.
func (k *asyncKey) said(now time.Time) Verdict {
	if k.at.IsZero() || !k.verdict.Allowed && !k.denies(now) {
		return unknownVerdict
	}
	v := k.verdict
	passed := now.Sub(k.at)
	v.Reset = max(v.Reset-passed, 0)
	if v.RetryAfter > 0 {
		v.RetryAfter = max(v.RetryAfter-passed, time.Microsecond)
	}
	v.Remaining -= min(v.Remaining, uint64(k.hits))
	return v
}

// learn keeps a new verdict on k. mu is held.
func (a *Async) learn(k *asyncKey, v Verdict, now time.Time) {
	v.Wait = 0
	k.verdict, k.at, k.until = v, now, time.Time{}
	if v.Allowed {
		return
	}
	k.until = now.Add(max(v.RetryAfter, reportEvery))
	if v.RetryAfter < 0 {
		k.until = now.Add(deniedFor)
	}
	if k.until.After(a.denied[k.caller]) && len(a.denied) < maxAsyncKeys {
		a.denied[k.caller] = k.until
	}
}

// add makes a key, or returns nil if there is no room for it. mu is held.
func (a *Async) add(text string, r *Request, now time.Time) *asyncKey {
	for len(a.keys) >= maxAsyncKeys || a.size+len(text) > maxAsyncBytes {
		if !a.forget(now) {
			return nil
		}
	}
	k := &asyncKey{text: text, caller: string(appendKey(nil, r, true)), request: Request{Domain: r.Domain, Attributes: slices.Clone(r.Attributes)}}
	for i := range k.request.Attributes {
		value := &k.request.Attributes[i].Value
		*value = strings.Clone(*value) // it may be a part of all that an HTTP request sent
	}
	if r.Limit != nil {
		limit := *r.Limit
		limit.Key = slices.Clone(limit.Key)
		k.request.Limit = &limit
	}
	a.keys[text] = k
	a.size += len(text)
	return k
}

// forget removes a key that has nothing to report: of a few at random one that does not deny, if
// there is one. mu is held.
func (a *Async) forget(now time.Time) bool {
	var idle *asyncKey
	looks := 0
	for _, k := range a.keys {
		if !k.due {
			idle = k
		}
		if looks++; looks == 16 || idle == k && !k.denies(now) {
			break
		}
	}
	if idle == nil {
		return false
	}
	delete(a.keys, idle.text)
	a.size -= len(idle.text)
	return true
}

// enqueue has the next report take k's hits and bring a new verdict. mu is held.
func (a *Async) enqueue(k *asyncKey) {
	if k.due {
		return
	}
	k.due = true
	a.due = append(a.due, k)
	select {
	case a.wake <- struct{}{}:
	default: // a report is due already
	}
}

// appendKey appends a text that no other attributes have. That of the caller lacks what one caller
// sends in many ways.
func appendKey(b []byte, r *Request, caller bool) []byte {
	add := func(s string) { b = append(binary.AppendUvarint(b, uint64(len(s))), s...) }
	add(r.Domain)
	for _, a := range r.Attributes {
		switch a.Key {
		case httpattr.NameMethod, httpattr.NamePath, httpattr.NameHost, httpattr.NameUserAgent, httpattr.NameReferer:
			if caller {
				continue
			}
		}
		add(a.Key)
		add(a.Value)
	}
	if l := r.Limit; l != nil {
		add(l.Name)
		add(string(l.Key))
		b = fmt.Appendf(b, "%s %d %d %d", l.Algorithm, l.Count, l.Period, l.Burst)
	}
	return b
}

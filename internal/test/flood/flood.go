// Package flood overloads real nodes, for benchmarks and chaos runs.
//
// Overload is a rate of arrivals: callers that each wait for their answer slow down with the node. A [Flood] therefore
// finds the peak with a few callers, and then sends a multiple of it at a steady pace. Its requests are encoded in
// advance, and its answers are counted without being decoded.
package flood

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// Deadline is the time that each call has.
const Deadline = 500 * time.Millisecond

// Document has the policy that floods meet. It denies only a flood on a single key.
const Document = `domain: flood
policies:
  - {name: wide, key: [user], limits: [{algorithm: token_bucket, rate: 1000000/s}]}
  - {name: hot, key: [hot], limits: [{algorithm: token_bucket, rate: 100/m}]}
`

const (
	domain = "flood"
	// maxCalls bounds the calls in flight. A call that is due beyond them is not sent.
	maxCalls = 2400
)

// Config says what a Flood sends.
type Config struct {
	Protocol Protocol
	Addrs    []string // are the nodes' addresses for that protocol
	Checks   int      // is the number of checks in a call
	Keys     int      // is the number of different keys; 0 = 10,000
	HotKey   bool     // has all checks ask for one key that is over its limit
	// Backlog makes gRPC keep its pace whatever the answers are. It then has eight connections, and the calls that those
	// cannot carry wait in the client while their deadlines run.
	Backlog bool
}

// A Flood has the connections and the encoded requests of one kind of load.
type Flood struct {
	cfg      Config
	requests [][]byte
	callers  []caller
	next     atomic.Int64 // selects the request
}

// A caller makes one call at a time, and returns how many of its checks got a verdict.
type caller interface {
	call(request []byte, deadline time.Time) (verdicts int, err error)
	close()
}

// errRefused is the error of a call that the node refused for overload.
var errRefused = errors.New("overloaded")

// New returns a Flood, which connects when it first sends.
func New(cfg Config) (*Flood, error) {
	f := &Flood{cfg: cfg}
	for first := 0; first < cmp.Or(cfg.Keys, 10_000); first += cfg.Checks {
		f.requests = append(f.requests, cfg.encode(first))
	}
	var err error
	f.callers, err = cfg.callers()
	return f, err
}

// Close closes the connections.
func (f *Flood) Close() {
	for _, c := range f.callers {
		c.close()
	}
}

// A Result has the checks a second that were sent, that got a verdict in time, and whose call was refused for overload.
type Result struct{ Sent, Verdicts, Refused float64 }

type tally struct{ calls, verdicts, refused atomic.Int64 }

func (f *Flood) send(c caller, t *tally) {
	t.calls.Add(1)
	verdicts, err := c.call(f.requests[int(f.next.Add(1))%len(f.requests)], time.Now().Add(Deadline))
	if err == nil {
		t.verdicts.Add(int64(verdicts))
	} else if errors.Is(err, errRefused) {
		t.refused.Add(1)
	}
}

// result counts what has ended by now.
func (f *Flood) result(t *tally, began time.Time) Result {
	seconds, checks := time.Since(began).Seconds(), float64(f.cfg.Checks)
	return Result{
		Sent:     float64(t.calls.Load()) * checks / seconds,
		Verdicts: float64(t.verdicts.Load()) / seconds,
		Refused:  float64(t.refused.Load()) * checks / seconds,
	}
}

// Callers has n callers send until ctx ends, each as soon as it has its last answer.
func (f *Flood) Callers(ctx context.Context, n int) Result {
	var wg sync.WaitGroup
	defer wg.Wait()
	t, began := new(tally), time.Now()
	for _, c := range f.callers[:n] {
		wg.Go(func() {
			for ctx.Err() == nil {
				f.send(c, t)
			}
		})
	}
	<-ctx.Done()
	return f.result(t, began)
}

// Pace sends so many checks a second until ctx ends, or as many as the machine and maxCalls allow.
func (f *Flood) Pace(ctx context.Context, rate float64) Result {
	var wg sync.WaitGroup
	defer wg.Wait()
	due := make(chan struct{})
	defer close(due)
	t, began := new(tally), time.Now()
	for _, c := range f.callers {
		wg.Go(func() {
			for range due {
				f.send(c, t)
			}
		})
	}
	for calls := 0; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		for all := int(time.Since(began).Seconds() * rate / float64(f.cfg.Checks)); calls < all; calls++ {
			select {
			case due <- struct{}{}:
			default:
			}
		}
	}
	return f.result(t, began)
}

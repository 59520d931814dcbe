package client

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Bounds of one report.
const (
	maxReportKeys  = 4_000     // each is two requests
	maxReportBytes = 400 << 10 // of texts, which are sent twice
)

// run reports until ctx ends, and then what is left.
func (a *Async) run(ctx context.Context) {
	for {
		select {
		case <-a.wake:
			a.report(false)
			_ = pause(ctx, a.interval()) // its error is ctx's
		case <-ctx.Done():
			a.report(true)
			return
		}
	}
}

// interval returns the time until the next report.
func (a *Async) interval() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if refuses(status.Code(a.down)) {
		return longestRefusal
	}
	return reportEvery
}

// report tells the nodes what passed, and learns what they say now. last says that no report follows.
func (a *Async) report(last bool) {
	a.mu.Lock()
	due, uncounted := a.due, a.uncounted
	a.due, a.uncounted = nil, 0
	now := time.Now()
	due = slices.DeleteFunc(due, func(k *asyncKey) bool {
		waits := !last && k.hits == 0 && k.denies(now) && now.Sub(k.at) < refreshDenied
		if waits { // it has only denials to tell of
			k.due = false
			a.enqueue(k)
		}
		return waits
	})
	for caller, until := range a.denied {
		if !now.Before(until) {
			delete(a.denied, caller)
		}
	}
	a.mu.Unlock()
	if uncounted > 0 {
		a.onError(fmt.Errorf("%d requests were not counted: their attributes differ in more than %d ways within %v", uncounted, maxAsyncKeys, reportEvery))
	}
	for len(due) > 0 {
		n, size := 0, 0
		for n < min(len(due), maxReportKeys) && (n == 0 || size+len(due[n].text) <= maxReportBytes) {
			size += len(due[n].text)
			n++
		}
		a.send(due[:n], last)
		due = due[n:]
	}
}

// send reports the hits of some keys, and asks whether one hit more would fit.
func (a *Async) send(keys []*asyncKey, last bool) {
	requests := make([]Request, 0, 2*len(keys))
	total := 0
	a.mu.Lock()
	for _, k := range keys {
		ask := k.request
		ask.Peek, ask.local, k.local = true, k.local, decided{}
		if k.hits > 0 {
			passed := k.request
			passed.Hits, passed.intent = k.hits, report
			requests = append(requests, passed)
			total += int(k.hits)
		}
		requests = append(requests, ask)
		k.hits, k.due = 0, false
	}
	a.mu.Unlock()
	verdicts, err := a.client.CheckBatch(context.Background(), requests) // within the client's timeout
	if onlyOverloaded(err) && !last {
		a.keep(keys, requests)
		return
	}
	if err != nil && total > 0 {
		a.onError(fmt.Errorf("%d hits were not counted: %w", total, err))
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.down = err; err != nil {
		return
	}
	now := time.Now()
	for _, k := range keys {
		if requests[0].intent == report {
			switch err := verdicts[0].Err; {
			case status.Code(err) == codes.InvalidArgument: // as under a concurrency limit
				k.asks = true
			case err != nil:
				a.onError(fmt.Errorf("%d hits were not counted: %w", requests[0].Hits, err))
			}
			requests, verdicts = requests[1:], verdicts[1:]
		}
		switch err := verdicts[0].Err; {
		case err == nil:
			delete(a.refused, k.request.Domain)
			a.learn(k, verdicts[0], now)
		case refuses(status.Code(err)) && len(a.refused) < maxAsyncKeys:
			a.refused[k.request.Domain] = err
		}
		requests, verdicts = requests[1:], verdicts[1:]
	}
}

// keep has the next report take the hits of one that was refused for overload. The last verdicts stay in use meanwhile.
func (a *Async) keep(keys []*asyncKey, requests []Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, k := range keys {
		var hits uint32
		if requests[0].intent == report {
			hits, requests = requests[0].Hits, requests[1:]
		}
		local := requests[0].local
		requests = requests[1:]
		if k = a.keys[k.text]; k == nil { // it was evicted meanwhile
			a.uncounted += int(hits)
			continue
		}
		k.hits = uint32(min(uint64(k.hits)+uint64(hits), math.MaxUint32))
		k.local = decided{k.local.allowed + local.allowed, k.local.denied + local.denied}
		a.enqueue(k)
	}
}

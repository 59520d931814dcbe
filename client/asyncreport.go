package client

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client/internal/transport"
)

// Bounds of one report.
const (
	maxReportKeys  = 4_000     // each is two requests
	maxReportBytes = 400 << 10 // of texts, which are sent twice
)

// run reports until ctx ends, and then what is left.
func (a *Async) run(ctx context.Context) {
	defer a.report(true)
	for {
		select {
		case <-a.wake:
		case <-ctx.Done():
			return
		}
		a.report(false)
		next := time.NewTimer(a.interval())
		select {
		case <-next.C:
		case <-a.urgent:
		case <-ctx.Done():
		}
		next.Stop()
	}
}

// interval returns the time until the next report.
func (a *Async) interval() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if transport.Refuses(status.Code(a.down)) {
		return transport.LongestRefusal
	}
	return reportEvery
}

// report tells the nodes what passed, and learns what they say now. last says that no report follows.
func (a *Async) report(last bool) {
	a.mu.Lock()
	due, reported := a.due, a.reported
	a.due, a.reported = nil, make(chan struct{})
	defer close(reported)
	select {
	case <-a.urgent: // this report serves it
	default:
	}
	now := a.client.memory.now()
	due = slices.DeleteFunc(due, func(k *asyncKey) bool {
		idle := k.pending.requests == 0 && !a.failing && a.refused[k.request.Domain] == nil
		waits := idle && !last && k.denies(now) && now-k.at < refreshDenied.Seconds() // it has only denials to tell of
		current := idle && k.local == decided{} && k.told && !k.verdict.Estimated && now-k.at < reportEvery.Seconds()
		k.due = !waits && !current
		if waits {
			a.enqueue(k)
		}
		return waits || current
	})
	maps.DeleteFunc(a.denied, func(_ string, until float64) bool { return until <= now })
	a.mu.Unlock()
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

// A flight is what one report has of a key.
type flight struct {
	tally
	key     *asyncKey
	since   float64
	local   decided
	charges []asyncCharge // that hold its hits
}

// send reports the hits of some keys, and asks whether one hit more would fit.
func (a *Async) send(keys []*asyncKey, last bool) {
	flights, requests := a.take(keys)
	verdicts, err := a.client.batch(context.Background(), requests, false) // within the client's timeout
	a.mu.Lock()
	a.failing = err != nil
	if onlyOverloaded(err) && !last {
		a.keep(flights)
		a.mu.Unlock()
		return
	}
	a.down = err
	var lost uint64
	var why error
	for i := range flights {
		f, failure := &flights[i], err
		hold(f.charges, f.tally, confirmed)
		f.key.unconfirmed -= f.requests
		delete(a.unknown, f.key.caller)
		if err == nil && f.requests > 0 {
			failure, verdicts = verdicts[0].Err, verdicts[1:]
		}
		if err == nil {
			a.heard(f.key, verdicts[0])
			verdicts = verdicts[1:]
		}
		switch {
		case failure == nil || f.requests == 0:
		case status.Code(failure) == codes.InvalidArgument: // as under a concurrency limit
			f.key.rejected = true
		case f.key.fallsBack:
			a.reportLater(f)
		default:
			spend(f.charges, f.tally, a.client.memory.now())
			lost, why = lost+f.hits, failure
		}
	}
	a.mu.Unlock()
	if lost > 0 {
		a.onError(fmt.Errorf("%d hits were not counted: %w", lost, why))
	}
}

// take removes what is pending from keys, and returns it with the requests that report it.
func (a *Async) take(keys []*asyncKey) (flights []flight, requests []Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, k := range keys {
		flights = append(flights, flight{k.pending, k, k.pendingSince, k.local, k.charges})
		if k.pending.requests > 0 {
			passed := k.request
			passed.Hits, passed.requests, passed.intent = uint32(k.pending.hits), k.pending.requests, report
			requests = append(requests, passed)
		}
		ask := k.request
		ask.Peek, ask.local, ask.remembered, ask.ofAsync = true, k.local, true, true
		requests = append(requests, ask)
		k.pending, k.local, k.due = tally{}, decided{}, false
	}
	return flights, requests
}

// heard acts on the answer to the peek of a report. mu is held.
func (a *Async) heard(k *asyncKey, v Verdict) {
	switch {
	case v.Err == nil:
		delete(a.refused, k.request.Domain)
		a.learn(k, v, 1)
	case transport.Refuses(status.Code(v.Err)) && len(a.refused) < maxAsyncKeys:
		a.refused[k.request.Domain] = v.Err
	}
}

// keep has the next report take the hits of one that was refused for overload. The last verdicts stay in use meanwhile.
// mu is held.
func (a *Async) keep(flights []flight) {
	for i := range flights {
		f, k := &flights[i], flights[i].key
		hold(f.charges, f.tally, confirmed)
		hold(k.charges, f.tally, admitted)
		k.pending.add(f.tally)
		if f.requests > 0 {
			k.pendingSince = f.since
		}
		k.local = decided{k.local.allowed + f.local.allowed, k.local.denied + f.local.denied}
		a.enqueue(k)
	}
}

// reportLater hands the hits of a failed report to [FailLocal]. mu is held.
func (a *Async) reportLater(f *flight) {
	spend(f.charges, f.tally, a.client.memory.now())
	charges := make([]charge, len(f.charges))
	for i := range f.charges {
		charges[i] = f.charges[i].charge
	}
	a.client.owe(&f.key.request, f.tally, charges, f.since)
}

// reportSent hands an admitted request whose check a node may have counted to the backlog, which reports it with the id
// of that check. mu is held.
func (a *Async) reportSent(k *asyncKey, sent sentCheck, one tally) {
	alone := asyncKey{request: k.request}
	alone.request.sent = sent
	a.reportLater(&flight{key: &alone, tally: one, charges: k.charges, since: sent.at})
}

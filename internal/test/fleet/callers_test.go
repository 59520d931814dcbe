//go:build slow

package fleet

// This file has the callers of TestFleetDeniesNoCallerWithinItsLimit.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Only the login names a partition mode.
const callersDocument = `domain: callers
policies:
  - {name: token, key: [token], limits: [{algorithm: token_bucket, rate: 20/10s, burst: 10}]}
  - {name: leaky, key: [leaky], limits: [{algorithm: leaky_bucket, rate: 120/m, burst: 40}]}
  - {name: fixed, key: [fixed], limits: [{algorithm: fixed_window, rate: 20/10s}]}
  - {name: sliding, key: [sliding], limits: [{rate: 20/10s}]}
  - {name: large, key: [large], limits: [{rate: 240/30s}]}
  - {name: free, key: [free], limits: [{rate: 5/min}]}
  - {name: log, key: [log], limits: [{algorithm: sliding_log, rate: 20/10s}]}
  - {name: permits, key: [permits], limits: [{algorithm: concurrency, permits: 10, ttl: 1m}]}
  - {name: quota, key: [quota], meter: true, limits: [{algorithm: fixed_window, rate: 40/month}]}
  - {name: login, key: [login], partition_mode: balanced, limits: [{rate: 5/min}]}
  - {name: wallet, key: [client], meter: true, limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]}
`

const (
	// The callers begin so long before a fault, and go on for so long after it.
	callersLead, callersTail = 10 * time.Second, 20 * time.Second
	// callersQuota is the monthly quota, and the prepaid balance.
	callersQuota = 40
	// anyMachine is the home of a caller that asks all machines in turn.
	anyMachine = -1
)

type callerKind string

const (
	withinLimit    callerKind = "within their limits"
	holdsPermits   callerKind = "within their permits"
	spreadsPermits callerKind = "within their permits, at all nodes"
	greedyCaller   callerKind = "greedy"
	spentQuota     callerKind = "out of quota" // it has used its quota before the fault, and every node has seen that
)

// A plannedCaller sends the checks of one key at fixed times, which count from the start of the fault.
type plannedCaller struct {
	kind        callerKind
	policy, key string
	home        int // the machine that it stays with, or anyMachine
	times       []time.Duration
	holds       time.Duration // each permit

	mu               sync.Mutex
	admitted, denied []time.Duration // guarded by mu
	reasons          []string        // guarded by mu: of the denials
}

// evenly returns times at a rate per second.
func evenly(r *rand.Rand, rate float64, from, end time.Duration) (times []time.Duration) {
	gap := time.Duration(1e9 / rate)
	for at := from + time.Duration(r.Int64N(int64(gap))); at < end; at += gap {
		times = append(times, at)
	}
	return times
}

// inBucket returns random times in bursts that a token bucket of a rate per second and a burst admits.
func inBucket(r *rand.Rand, rate, burst float64, end time.Duration) (times []time.Duration) {
	tokens, last := burst, -callersLead
	for at := last + time.Duration(r.Int64N(int64(3*time.Second))); at < end; at += time.Duration(r.ExpFloat64() * burst / rate / 2 * 1e9) {
		for n := 1 + r.IntN(int(burst)); n > 0 && at < end; n-- {
			at += 20 * time.Millisecond
			tokens, last = min(burst, tokens+rate*(at-last).Seconds()), at
			if tokens >= 1 {
				tokens--
				times = append(times, at)
			}
		}
	}
	return times
}

// inWindow returns random times in bursts, of which at most n are in any period.
func inWindow(r *rand.Rand, n int, period, end time.Duration) (times []time.Duration) {
	for _, at := range inBucket(r, 2*float64(n)/period.Seconds(), float64(n), end) {
		if len(times) < n || at-times[len(times)-n] >= period {
			times = append(times, at)
		}
	}
	return times
}

// planCallers returns the callers of a fleet of some size, through a fault that lasts so long.
func planCallers(r *rand.Rand, size int, lasts time.Duration) (all []*plannedCaller) {
	end := lasts + callersTail
	add := func(kind callerKind, policy string, home int, times []time.Duration) *plannedCaller {
		all = append(all, &plannedCaller{kind: kind, policy: policy, key: fmt.Sprint("k", len(all)), home: home, times: times})
		return all[len(all)-1]
	}
	for _, home := range []int{anyMachine, anyMachine, 0, 1, 2, 0, 1, size - 1} {
		for _, part := range []float64{0.6, 0.9} {
			for _, policy := range []string{"token", "leaky", "fixed", "sliding", "log"} {
				add(withinLimit, policy, home, evenly(r, 2*part, -callersLead, end))
			}
			for _, policy := range []string{"fixed", "sliding", "log"} {
				add(withinLimit, policy, home, inWindow(r, int(20*part), 10*time.Second, end))
			}
			add(withinLimit, "token", home, inBucket(r, 2*part, 10*part, end))
			add(withinLimit, "leaky", home, inBucket(r, 2*part, 40*part, end))
			add(withinLimit, "free", home, inWindow(r, int(5*part), time.Minute, end))
			add(withinLimit, "free", home, evenly(r, 5*part/60, -callersLead, end))
			add(withinLimit, "quota", home, evenly(r, callersQuota*part/(callersLead+end).Seconds(), -callersLead, end))
			add(withinLimit, "quota", home, evenly(r, callersQuota*part/10, 0, 10*time.Second))
		}
		add(withinLimit, "large", home, evenly(r, 0.9*8, -callersLead, end))
		add(withinLimit, "large", home, inWindow(r, 216, 30*time.Second, end))
		holder := holdsPermits
		if home == anyMachine {
			holder = spreadsPermits
		}
		for _, holds := range []time.Duration{6 * time.Second, 600 * time.Millisecond} { // six of ten are held
			add(holder, "permits", home, evenly(r, 6/holds.Seconds(), -callersLead, end)).holds = holds
		}
	}
	for range 6 { // they ask each machine for more than the limit
		rate := 2.2 * float64(size)
		for _, policy := range []string{"token", "fixed", "sliding"} {
			add(greedyCaller, policy, anyMachine, evenly(r, rate, -callersLead, end))
		}
		add(greedyCaller, "login", anyMachine, evenly(r, rate/4, 0, min(end, 55*time.Second)))
		add(greedyCaller, "client", anyMachine, evenly(r, rate, 0, min(end, 30*time.Second)))
		add(greedyCaller, "quota", anyMachine, evenly(r, rate, 0, min(end, 50*time.Second)))
		add(spentQuota, "quota", anyMachine, evenly(r, 8, -callersLead, min(end, 50*time.Second)))
	}
	return all
}

// play sends the checks of a caller. pick returns the node for its n-th call, or nil if none runs.
func (c *plannedCaller) play(ctx context.Context, fault time.Time, pick func(n int) weirv1.LimiterClient) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for n, at := range c.times {
		time.Sleep(time.Until(fault.Add(at)))
		wg.Go(func() {
			if permit := c.check(ctx, pick(n), at); permit != nil {
				time.Sleep(c.holds)
				releasePermit(ctx, permit, func() weirv1.LimiterClient { return pick(n + 1) })
			}
		})
	}
}

func (c *plannedCaller) check(ctx context.Context, node weirv1.LimiterClient, at time.Duration) (permit []byte) {
	if node == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	got, err := node.Check(ctx, apitest.Request("callers", c.policy, c.key))
	c.mu.Lock()
	defer c.mu.Unlock()
	if got.GetAllowed() {
		c.admitted = append(c.admitted, at)
	} else if err == nil {
		c.denied, c.reasons = append(c.denied, at), append(c.reasons, got.GetDegradedReason().String())
	}
	return got.GetPermit()
}

// releasePermit gives a permit back. Like weir's clients, it asks a second node if the first one does not respond.
func releasePermit(ctx context.Context, permit []byte, pick func() weirv1.LimiterClient) {
	for range 2 {
		node := pick()
		if node == nil {
			return
		}
		call, cancel := context.WithTimeout(ctx, time.Second)
		_, err := node.Release(call, &weirv1.ReleaseRequest{Permits: [][]byte{permit}})
		cancel()
		if err == nil {
			return
		}
	}
}

// mostIn returns the most checks that a caller was admitted within any period.
func (c *plannedCaller) mostIn(period time.Duration) (most int) {
	for _, from := range c.admitted {
		n := 0
		for _, at := range c.admitted {
			if at >= from && at < from+period {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// withoutFirstSecond returns a caller without the checks of the fault's first second, in which each node may decide alone.
func (c *plannedCaller) withoutFirstSecond() *plannedCaller {
	later := slices.DeleteFunc(slices.Clone(c.admitted), func(at time.Duration) bool { return at >= 0 && at < time.Second })
	return &plannedCaller{kind: c.kind, policy: c.policy, key: c.key, admitted: later}
}

package node_test

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	eventualDocument = `domain: api
policies:
  - {name: user, key: [user], consistency: eventual, limits: [{algorithm: fixed_window, rate: 600/d}]}
  - {name: login, key: [login], consistency: eventual, limits: [{algorithm: fixed_window, rate: 5/d}]}
  - {name: bytes, key: [bytes], consistency: eventual, limits: [{algorithm: fixed_window, rate: 1000000000000/d}]}
  - {name: paced, key: [paced], consistency: eventual, limits: [{rate: 1/s, burst: 600}]}
  - {name: tenant, key: [tenant], limits: [{algorithm: fixed_window, rate: 600/d}]}
`
	eventualLimit = 600
	eventualKeys  = 30
)

type eventualCluster struct {
	*nodetest.Cluster
	t *testing.T
}

func inEventualCluster(t *testing.T, test func(eventualCluster)) {
	bubble.Run(t, func(t *testing.T) {
		c := eventualCluster{nodetest.Start(t, 3), t}
		c.Apply(c.Nodes[0], eventualDocument)
		c.Agree(10 * time.Second)
		test(c)
	})
}

func (c eventualCluster) check(via *nodetest.Node, attribute string, key int, changes ...func(*weirv1.CheckRequest)) *weirv1.CheckResponse {
	request := &weirv1.CheckRequest{Domain: "api", Attributes: []*weirv1.Attribute{{Key: attribute, Value: fmt.Sprint(key)}}}
	for _, change := range changes {
		change(request)
	}
	got, err := via.Limiter.Check(c.t.Context(), request)
	if err != nil {
		c.t.Errorf("%v: %v", request, err)
	}
	return got
}

// checkEachKey sends one check for each user, and returns how many verdicts were estimated.
func (c eventualCluster) checkEachKey(via *nodetest.Node, changes ...func(*weirv1.CheckRequest)) (estimated int) {
	for key := range eventualKeys {
		if c.check(via, "user", key, changes...).GetEstimated() {
			estimated++
		}
	}
	return estimated
}

func (c eventualCluster) wantUsed(via *nodetest.Node, hits uint64) {
	c.t.Helper()
	for key := range eventualKeys {
		got := c.check(via, "user", key, func(r *weirv1.CheckRequest) { r.Peek = true })
		if got.GetRemaining() != eventualLimit-hits || got.GetEstimated() || got.GetDegraded() {
			c.t.Fatalf("user %d: %v, want exactly %d hits", key, got, hits)
		}
	}
}

func TestEventualChecksDoNotWaitAndCountOnce(t *testing.T) {
	inEventualCluster(t, func(c eventualCluster) {
		const delay = 100 * time.Millisecond
		via, stalled := c.Nodes[0], c.Nodes[1]
		port := netip.MustParseAddrPort(stalled.Addresses().Peer).Port()
		mend := bubble.Network().Add(memnet.Fault{Port: port, Delay: delay})
		began := time.Now()
		estimated := c.checkEachKey(via) + c.checkEachKey(via, func(r *weirv1.CheckRequest) { r.CheckId, r.Describe = 7, true })
		if took := time.Since(began); estimated < eventualKeys || took >= delay {
			c.t.Errorf("%d verdicts were estimated, and the checks took %v: want most of them, and no wait", estimated, took)
		}
		time.Sleep(time.Second)
		mend()
		c.wantUsed(stalled, 2)
		stats, err := weirv1.NewWatchClient(nodetest.Dial(c.t, via.Addresses().GRPC)).GetStats(c.t.Context(), &weirv1.GetStatsRequest{})
		if got := stats.GetTotals().GetChecks(); got != 2*eventualKeys {
			c.t.Errorf("the statistics have %d checks, want %d: %v", got, 2*eventualKeys, err)
		}
		c.Apply(via, strings.ReplaceAll(eventualDocument, "eventual", "exact"))
		if estimated := c.checkEachKey(via); estimated > 0 {
			c.t.Errorf("%d verdicts of an exact policy were estimated", estimated)
		}
		c.wantUsed(via, 3)
	})
}

func TestOtherCallsOfEventualPoliciesGoToTheOwners(t *testing.T) {
	inEventualCluster(t, func(c eventualCluster) {
		for name, change := range map[string]func(*weirv1.CheckRequest){
			"a peek":        func(r *weirv1.CheckRequest) { r.Peek = true },
			"a reservation": func(r *weirv1.CheckRequest) { r.Reserve = true },
			"a report":      func(r *weirv1.CheckRequest) { r.Report = true },
			"a refund":      func(r *weirv1.CheckRequest) { r.Refund = true },
			"a repeat":      func(r *weirv1.CheckRequest) { r.CheckId, r.CheckAge = 7, 1 },
			"with an exact policy": func(r *weirv1.CheckRequest) {
				r.Attributes = append(r.Attributes, &weirv1.Attribute{Key: "tenant", Value: "acme"})
			},
		} {
			if estimated := c.checkEachKey(c.Nodes[0], change); estimated > 0 {
				c.t.Errorf("%s: %d verdicts were estimated", name, estimated)
			}
		}
	})
}

func TestAFloodExceedsAnEventualLimitByLittle(t *testing.T) {
	inEventualCluster(t, func(c eventualCluster) {
		for attribute, want := range map[string][2]int64{"user": {eventualLimit, eventualLimit * 105 / 100}, "login": {5, 5}} {
			var admitted atomic.Int64
			var wg sync.WaitGroup
			for caller := range 12 {
				wg.Go(func() {
					for range want[1]/6 + 2 {
						if c.check(c.Nodes[caller%3], attribute, 1).GetAllowed() {
							admitted.Add(1)
						}
					}
				})
			}
			wg.Wait()
			if got := admitted.Load(); got < want[0] || got > want[1] {
				c.t.Errorf("%s: %d checks were admitted, want %d to %d", attribute, got, want[0], want[1])
			}
		}
	})
}

func TestANodeThatStopsReportsItsEstimatedHits(t *testing.T) {
	inEventualCluster(t, func(c eventualCluster) {
		leaving := c.Nodes[2]
		var sent atomic.Int64
		var wg sync.WaitGroup
		for key := range eventualKeys {
			wg.Go(func() {
				request := &weirv1.CheckRequest{Domain: "api", Attributes: []*weirv1.Attribute{{Key: "user", Value: fmt.Sprint(key)}}}
				for range eventualLimit / 2 {
					if got, _ := leaving.Limiter.Check(c.t.Context(), request); !got.GetAllowed() {
						return
					}
					sent.Add(1)
					time.Sleep(20*time.Millisecond + time.Duration(key)*time.Millisecond)
				}
			})
		}
		time.Sleep(100 * time.Millisecond)
		c.Leave(leaving)
		wg.Wait()
		used := int64(0)
		for key := range eventualKeys {
			used += eventualLimit - int64(c.check(c.Nodes[0], "user", key, func(r *weirv1.CheckRequest) { r.Peek = true }).GetRemaining())
		}
		if used != sent.Load() {
			c.t.Errorf("the owners have %d hits, want %d", used, sent.Load())
		}
	})
}

// The hits of one report are bounded, like those of a check.
func TestEventualLimitsKeepLargeCosts(t *testing.T) {
	inEventualCluster(t, func(c eventualCluster) {
		for key := range 4 { // some have another owner
			passed := 0
			for range 70 {
				for range 16 {
					if c.check(c.Nodes[0], "bytes", key, func(r *weirv1.CheckRequest) { r.Hits = 1_000_000_000 }).GetAllowed() {
						passed++
					}
				}
				time.Sleep(30 * time.Millisecond)
			}
			if passed < 1000 || passed > 1050 {
				c.t.Errorf("key %d: %d checks passed, want 1,000 to 1,050", key, passed)
			}
		}
	})
}

func TestAnEventualLimitAdmitsACallerAtItsRetryTime(t *testing.T) {
	inEventualCluster(t, func(c eventualCluster) {
		for key := range 6 { // some have another owner
			one := &weirv1.CheckRequest{Domain: "api", Attributes: []*weirv1.Attribute{{Key: "paced", Value: fmt.Sprint(key)}}}
			got, err := c.Nodes[0].Limiter.CheckBatch(c.t.Context(), &weirv1.CheckBatchRequest{Requests: slices.Repeat([]*weirv1.CheckRequest{one}, 620)})
			if err != nil {
				c.t.Fatal(err)
			}
			wait := time.Duration(math.Ceil(got.GetResponses()[619].GetRetryAfter() * 1e9))
			time.Sleep(wait)
			if next := c.check(c.Nodes[0], "paced", key); !next.GetAllowed() {
				c.t.Errorf("key %d after %v: %v", key, wait, next)
			}
		}
	})
}

package integration

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var fairShareTime = flag.Duration("fair-share", 0, "for how long TestFairShareOfACap sends each kind of traffic; 0 skips it")

// fairShare returns the clients of three nodes that have the recipe's policies, with old and new texts replaced.
func fairShare(t *testing.T, replace ...string) (clients []weirv1.LimiterClient) {
	page, err := os.ReadFile("../../../docs/recipes.md")
	if err != nil {
		t.Fatal(err)
	}
	recipe := regexp.MustCompile("(?s)## A fair share of a cap\n.*?```yaml\n(.*?)```").FindStringSubmatch(string(page))[1]
	c := nodetest.Start(t, 3, func(c *node.Config) { c.ForwardTimeout, c.CheckTimeout = 5*time.Second, 10*time.Second })
	c.Apply(c.Nodes[0], strings.NewReplacer(replace...).Replace(recipe))
	for _, n := range c.Nodes {
		clients = append(clients, weirv1.NewLimiterClient(nodetest.Dial(t, n.Addresses().GRPC)))
	}
	return clients
}

// floodTenant sends one batch of a tenant's requests, and returns how many are allowed, and how many of those have borrowed.
func floodTenant(t *testing.T, c weirv1.LimiterClient, tenant string, n int) (allowed, borrowed int) {
	in := &weirv1.CheckBatchRequest{Requests: slices.Repeat([]*weirv1.CheckRequest{apitest.Request("shared", "tenant", tenant)}, n)}
	out, err := c.CheckBatch(t.Context(), in)
	if err != nil {
		t.Error(err)
	}
	for _, v := range out.GetResponses() {
		if v.GetAllowed() {
			allowed++
		}
		if v.GetBorrowed() {
			borrowed++
		}
	}
	return allowed, borrowed
}

// Nothing refills during this test, so its counts are exact. Tenants and the cap have the same owner or different ones,
// and each is asked at every node.
func TestBorrowingAmongThreeNodes(t *testing.T) { bubble.Run(t, testBorrowingAmongThreeNodes) }

func testBorrowingAmongThreeNodes(t *testing.T) {
	clients := fairShare(t, "20/s", "20/366d", "250/s", "250/366d")
	allowed, borrowed := 0, 0
	for i := range 150 {
		a, b := floodTenant(t, clients[i%3], "loud", 1)
		allowed, borrowed = allowed+a, borrowed+b
	}
	if allowed != 125 || borrowed != 115 {
		t.Errorf("the loud tenant got %d and borrowed %d, want 125 and 115", allowed, borrowed)
	}
	// Each of these asks for more than the cap has left, and must not crowd out the others while it is being refused.
	var wg sync.WaitGroup
	for i := range 12 {
		wg.Go(func() {
			if a, b := floodTenant(t, clients[i%3], fmt.Sprint("t", i), 200); a != 10 || b != 0 {
				t.Errorf("tenant %d got %d and borrowed %d, want its own 10", i, a, b)
			}
		})
	}
	wg.Wait()
	if a, _ := floodTenant(t, clients[0], "last", 10); a != 5 {
		t.Errorf("the last tenant got %d, want the 5 that the cap has left", a)
	}
}

// TestFairShareOfACap measures the recipe in real time, so it runs only if it is asked for.
func TestFairShareOfACap(t *testing.T) {
	if *fairShareTime == 0 {
		t.Skip("give -fair-share=20s")
	}
	const rate, burst, guarantee = 250, 250, 20
	for _, quiet := range []int{10, 0} {
		t.Run(fmt.Sprint(quiet, " quiet tenants"), func(t *testing.T) {
			clients := fairShare(t)
			var mu sync.Mutex
			var admitted [][2]time.Duration // when each allowed request was sent and answered
			var sent, got [2]atomic.Int64   // of the loud tenant, and of the quiet ones
			began := time.Now()
			send := func(kind, first int, tenant string, pause time.Duration) {
				for i := first; time.Since(began) < *fairShareTime; i++ {
					at := time.Since(began)
					sent[kind].Add(1)
					if allowed, _ := floodTenant(t, clients[i%3], tenant, 1); allowed > 0 {
						got[kind].Add(1)
						mu.Lock()
						admitted = append(admitted, [2]time.Duration{at, time.Since(began)})
						mu.Unlock()
					}
					time.Sleep(time.Until(began.Add(time.Duration(i-first+1) * pause)))
				}
			}
			var wg sync.WaitGroup
			for i := range 32 {
				wg.Go(func() { send(0, i, "loud", 32*time.Second/(10*rate)) })
			}
			for i := range quiet {
				wg.Go(func() { send(1, i, fmt.Sprint("q", i), time.Second/guarantee) })
			}
			wg.Wait()
			// The first second has the burst, which is no part of the rate.
			later := slices.DeleteFunc(slices.Clone(admitted), func(a [2]time.Duration) bool { return a[1] < time.Second })
			used := float64(len(later)) / (rate * (*fairShareTime - time.Second).Seconds())
			most := mostBeyond(admitted, rate)
			t.Logf("loud: %d of %d; quiet: %d of %d; %.1f %% of the rate is used; the largest burst is %.0f",
				got[0].Load(), sent[0].Load(), got[1].Load(), sent[1].Load(), 100*used, most)
			if 100*got[1].Load() < 99*sent[1].Load() || used < 0.95 || most > burst {
				t.Error("want 99 % for the quiet tenants, 95 % of the rate used, and no burst above the cap's")
			}
		})
	}
}

// mostBeyond returns the most requests that were certainly admitted within some time, beyond what a rate refills in it.
func mostBeyond(admitted [][2]time.Duration, rate float64) (most float64) {
	slices.SortFunc(admitted, func(a, b [2]time.Duration) int { return int(a[1] - b[1]) })
	for _, first := range admitted {
		n := 0.0
		for _, a := range admitted {
			if a[0] >= first[0] {
				n++
				most = max(most, n-rate*(a[1]-first[0]).Seconds())
			}
		}
	}
	return most
}

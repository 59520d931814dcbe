//go:build slow

package drill

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/chaos/network"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var withRegions = flag.Bool("regions", false, "run the tests of three regions")

var regionNames = [3]string{"eu", "us", "ap"}

const regionPort = 7073

// A globe is three clusters with round trips of 80, 140 and 200 ms between them.
type globe struct {
	t       *testing.T
	regions [3][]*node
	oceans  [3]*network.Network // the i-th lies between region i and the next one
	asked   [3]atomic.Pointer[node]
	keys    atomic.Int64
}

// regionIP returns the address of a node's region_addr. Side 0 is the bound one, and the others lead through an ocean.
func regionIP(side, region, node int) netip.Addr {
	return netip.AddrFrom4([4]byte{127, byte(20 + os.Getpid()%200), byte(10 + side), byte(10*region + node + 1)})
}

func newGlobe(t *testing.T, size int, document string) *globe {
	if !*withRegions {
		t.Skip("run `make bench NAME=regions`")
	}
	g := &globe{t: t}
	for r := range g.regions {
		g.regions[r] = newCluster(t, size, "--bootstrap-expect", fmt.Sprint(size))
		for i, n := range g.regions[r] {
			n.Args = append(n.Args, "--region-addr", fmt.Sprint(regionIP(0, r, i), ":", regionPort))
		}
		start(g.regions[r]...)
		sharing(g.regions[r]...)
		g.asked[r].Store(g.regions[r][0])
	}
	for i := range g.oceans {
		g.join(i, time.Duration(80+60*i)*time.Millisecond)
	}
	for _, nodes := range g.regions {
		nodes[0].applied(document)
	}
	g.awaitSync()
	return g
}

// join lays an ocean between a region and the next one, and joins them through it.
func (g *globe) join(first int, roundTrip time.Duration) {
	ends := []network.Node{{Name: "dialler", Bound: netip.MustParseAddr("127.0.0.1")}}
	var flags [2][]string
	for side := range flags {
		r := (first + side) % 3
		var addresses []string
		for i := range g.regions[r] {
			end := network.Node{Name: fmt.Sprint(r, i), Bound: regionIP(0, r, i), Advertised: regionIP(1+first, r, i), TCP: []uint16{regionPort}}
			ends, addresses = append(ends, end), append(addresses, fmt.Sprint(end.Advertised, ":", regionPort))
		}
		flags[side] = []string{"--addr", g.regions[r][0].GRPC, "--name", regionNames[r], "--address", strings.Join(addresses, ",")}
	}
	ocean, err := network.Listen(ends)
	must(g.t, err)
	g.t.Cleanup(func() { must(g.t, ocean.Close()) })
	ocean.Shape(network.Shape{RoundTrip: roundTrip})
	g.oceans[first] = ocean
	out, err := weir(g.t, append([]string{"regions", "invite"}, flags[0]...)...)
	must(g.t, err)
	token := slices.MaxFunc(strings.Fields(out), func(a, b string) int { return len(a) - len(b) })
	_, err = weir(g.t, append([]string{"regions", "join", token}, flags[1]...)...)
	must(g.t, err)
}

// cutOffFirst cuts the first region off from the others, or ends that.
func (g *globe) cutOffFirst(cut bool) {
	for _, ocean := range []*network.Network{g.oceans[0], g.oceans[2]} {
		for i := range 9 {
			ocean.Cut("dialler", fmt.Sprint(i/3, i%3), cut)
			ocean.Cut(fmt.Sprint(i/3, i%3), "dialler", cut)
		}
	}
}

func (g *globe) awaitSync() {
	for _, nodes := range g.regions {
		poll.Eventually(g.t, "the regions to be in sync", func() error {
			page, err := nodes[0].get("/v1/regions")
			if err == nil && (strings.Count(page, `"in_sync":true`) != 2 || strings.Count(page, `"differing_domains":[]`) != 2) {
				err = fmt.Errorf("%s", page)
			}
			return err
		})
	}
}

func (g *globe) newKey() string { return fmt.Sprint("key-", g.keys.Add(1)) }

func (g *globe) check(region int, policy, key string, peek bool) *weirv1.CheckResponse {
	r, err := g.asked[region].Load().Check(g.t.Context(), &weirv1.CheckRequest{
		Domain: "api", Peek: peek, Attributes: []*weirv1.Attribute{{Key: policy, Value: key}},
	})
	if err != nil {
		g.t.Errorf("check in %s: %v", regionNames[region], err)
	}
	return r
}

const globalPolicies = `domain: api
policies:
  - {name: fast, group: a, global: true, key: [fast], limits: [{algorithm: token_bucket, rate: 10/s}]}
  - {name: token, group: b, global: true, key: [token], limits: [{algorithm: token_bucket, rate: 100/m}]}
  - {name: fixed, group: c, global: true, key: [fixed], limits: [{algorithm: fixed_window, rate: 100/m}]}
  - {name: sliding, group: d, global: true, key: [sliding], limits: [{algorithm: sliding_window, rate: 100/m}]}
  - {name: log, group: e, global: true, key: [log], limits: [{algorithm: sliding_log, rate: 100/m}]}
  - {name: month, group: f, global: true, key: [month], limits: [{algorithm: fixed_window, rate: 1000/month}]}
`

var centralLimits = map[string]bucket.Limit{
	"fast":    {Algorithm: bucket.TokenBucket, Count: 10, Burst: 10, Period: time.Second},
	"token":   {Algorithm: bucket.TokenBucket, Count: 100, Burst: 100, Period: time.Minute},
	"fixed":   {Algorithm: bucket.FixedWindow, Count: 100, Period: time.Minute},
	"sliding": {Algorithm: bucket.SlidingWindow, Count: 100, Period: time.Minute},
	"log":     {Algorithm: bucket.SlidingLog, Count: 100, Period: time.Minute},
}

// A demand is the requests of eight keys of one policy.
type demand struct {
	policy string
	shares [2]int  // are the percent that go to the first and the second region
	rate   float64 // is the requests a second of one key; 0 = twice the limit
	modest bool    // the clients send only what 90 % of their limit admits
}

// offer sends a demand until ctx ends, and returns by how many percent the regions admit more than one limiter.
func (g *globe) offer(ctx context.Context, d demand) float64 {
	rule, central := &bucket.Rule{Limit: centralLimits[d.policy]}, bucket.NewStore(bucket.Config{Memory: 1 << 20})
	l := &rule.Limit
	if d.rate == 0 {
		d.rate = 2 * float64(l.Count) / l.Period.Seconds()
	}
	if d.modest {
		l.Count, l.Burst = l.Count*9/10, l.Burst*9/10
	}
	var fitting, allowed atomic.Int64
	var wg sync.WaitGroup
	for i := range uint64(8) {
		wg.Go(func() {
			key, charges := g.newKey(), []bucket.Charge{{Hash: bucket.Hash{Hi: i}, Rule: rule, Hits: 1}}
			for due := time.Now(); ctx.Err() == nil; time.Sleep(time.Until(due)) {
				due = due.Add(time.Duration(rand.ExpFloat64() / d.rate * 1e9))
				fits, _ := central.Take(time.Now().UnixNano(), charges, make([]bucket.Status, 1))
				if fits {
					fitting.Add(1)
				}
				region, _ := slices.BinarySearch([]int{d.shares[0], d.shares[0] + d.shares[1]}, 1+rand.IntN(100))
				if (fits || !d.modest) && g.check(region, d.policy, key, false).GetAllowed() {
					allowed.Add(1)
				}
			}
		})
	}
	wg.Wait()
	return 100 * float64(allowed.Load()-fitting.Load()) / float64(fitting.Load())
}

func (g *globe) want(what string, got, least, most float64) {
	g.t.Logf("%-32s %7.2f", what, got)
	if got < least || got > most {
		g.t.Errorf("%s: %.2f, want %v to %v", what, got, least, most)
	}
}

func TestRegionsAdmitLittleMoreThanOneLimiter(t *testing.T) {
	g := newGlobe(t, 3, globalPolicies)
	var wg sync.WaitGroup
	ctx := endingIn(t, 100*time.Second)
	for policy := range centralLimits {
		wg.Go(func() {
			g.want("% too much, even, "+policy, g.offer(ctx, demand{policy: policy, shares: [2]int{33, 33}}), -1, 1)
		})
		wg.Go(func() {
			g.want("% too much, skewed, "+policy, g.offer(ctx, demand{policy: policy, shares: [2]int{90, 8}}), -1, 1)
		})
	}
	var delays []float64
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(rand.N(50 * time.Millisecond)) // nodes send at fixed times
		key, began := g.newKey(), time.Now()
		g.check(i%3, "month", key, false)
		for g.check((i+1)%3, "month", key, true).GetRemaining() == 1000 && ctx.Err() == nil {
			time.Sleep(4 * time.Millisecond)
		}
		delays = append(delays, 1000*time.Since(began).Seconds())
	}
	wg.Wait()
	slices.Sort(delays)
	g.want("ms until a hit counts, p99", delays[len(delays)*99/100], 100, 250)
	for policy, l := range centralLimits {
		ctx, most := endingIn(t, time.Duration(3*l.Count)*time.Second/50), 5.0
		if l.Period == time.Second {
			most = 15 // only 15 hits fit, so each one more is 7 %
		}
		g.want("% too much, burst, "+policy, g.offer(ctx, demand{policy: policy, shares: [2]int{33, 33}, rate: 50}), -1, most)
	}
	key, allowed := g.newKey(), 0.0
	for range 1500 {
		if g.check(1, "month", key, false).GetAllowed() {
			allowed++
		}
	}
	g.want("admitted of 1000 in one region", allowed, 1000, 1000)
}

func TestRegionsThroughACutWithARollingRestart(t *testing.T) {
	g := newGlobe(t, 3, globalPolicies)
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for policy := range centralLimits {
		wg.Go(func() {
			g.want("% false denials, "+policy, 0-g.offer(ctx, demand{policy: policy, shares: [2]int{33, 33}, modest: true}), 0, 0.1)
		})
	}
	var used [500]uint64
	wg.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(2 * time.Millisecond) {
			if key := rand.IntN(len(used)); g.check(rand.IntN(3), "month", fmt.Sprint(key), false).GetAllowed() {
				used[key]++
			}
		}
	})
	time.Sleep(20 * time.Second)
	g.cutOffFirst(true)
	for region := range g.regions {
		poll.Eventually(t, "degraded verdicts", poll.True(func() bool {
			return g.check(region, "month", "0", true).GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_REGION
		}))
	}
	for r, nodes := range g.regions[:2] {
		for i, n := range nodes {
			g.asked[r].Store(nodes[(i+1)%3])
			process.Stop(syscall.SIGTERM, n)
			start(n)
			_, err := weir(t, "cluster", "wait", "--addr", n.GRPC)
			must(t, err)
		}
	}
	g.cutOffFirst(false)
	mended := time.Now()
	g.awaitSync()
	t.Logf("in sync %v after the cut", time.Since(mended))
	time.Sleep(10 * time.Second)
	stop()
	wg.Wait()
	time.Sleep(time.Second)
	for i := range 3 * len(used) {
		if r := g.check(i%3, "month", fmt.Sprint(i/3), true); r.GetRemaining() != 1000-used[i/3] || r.GetDegraded() {
			t.Fatalf("key %d in %s after %d hits: %v", i/3, regionNames[i%3], used[i/3], r)
		}
	}
}

func TestRegionsWithAFrozenNode(t *testing.T) {
	g := newGlobe(t, 3, globalPolicies)
	const keys = 60
	for round, frozen := range g.regions[1][1:] {
		must(t, frozen.Signal(syscall.SIGSTOP))
		began := time.Now()
		for key := range keys {
			g.check(0, "month", fmt.Sprint(key), false)
		}
		counted := poll.True(func() bool {
			for i := range 3 * keys {
				if g.check(i%3, "month", fmt.Sprint(i/3), true).GetRemaining() != uint64(999-round) {
					return false
				}
			}
			return true
		})
		poll.Eventually(t, "all hits to count while the node is frozen", counted)
		t.Logf("all hits count after %v", time.Since(began))
		must(t, frozen.Signal(syscall.SIGCONT))
		sharing(g.regions[1]...)
		g.awaitSync()
		poll.Eventually(t, "each hit to count once after the node is back", counted)
	}
}

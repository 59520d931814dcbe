package stats

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch/tap"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// manyPolicies returns a batch with one check for each of n policies. The last policy denies its check.
func manyPolicies(n int) *tap.View {
	v := &tap.View{Batch: &limiter.Batch{}, Call: limiter.Call{Policies: &policy.Snapshot{}}}
	for i := range n {
		p := &policy.CompiledPolicy{Domain: fmt.Sprint("domain-", i/100), Name: fmt.Sprint("policy-", i), Ordinal: i}
		verdict := limiter.Verdict{Allowed: i < n-1, Limits: []limiter.LimitStatus{{Policy: p}}}
		verdict.Limits[0].Allowed = verdict.Allowed
		v.Policies.Policies = append(v.Policies.Policies, p)
		v.Batch.Requests, v.Batch.Verdicts = append(v.Batch.Requests, limiter.Request{Domain: p.Domain}), append(v.Batch.Verdicts, verdict)
	}
	return v
}

// show shows a batch so many times, with a pause before each.
func (w *world) show(v *tap.View, times int, pause time.Duration) {
	for range times {
		w.wait(pause)
		v.Batch.At = w.buckets.Now()
		w.Watch(v)
		w.mu.Lock()
		w.settleLocked()
		w.mu.Unlock()
		if w.Bytes() > w.cfg.Memory {
			w.t.Fatalf("%d bytes are held, want at most %d", w.Bytes(), w.cfg.Memory)
		}
	}
}

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestBytesOfTenThousandPolicies(t *testing.T) {
	w, v := newWorld(t, options{}), manyPolicies(10_000)
	before := heap()
	w.show(v, 5, time.Second)
	equal(t, "policies", len(w.stats(&weirv1.GetStatsRequest{Limit: 10_000}).GetPolicies()), 10_000)
	if grown := heap() - before; grown > w.Bytes() || grown < w.Bytes()*2/3 {
		t.Errorf("the heap has grown by %d bytes, and Bytes = %d", grown, w.Bytes())
	}
	runtime.KeepAlive(v)
}

func TestQuietPoliciesGiveWay(t *testing.T) {
	const policies, hours = 500, 150
	w := newWorld(t, options{memory: 450 << 10})
	w.show(manyPolicies(policies), hours, time.Hour)
	w.show(manyPolicies(policies), hours, 0)
	res := w.stats(&weirv1.GetStatsRequest{Window: "7d"})
	equal(t, "totals", res.GetTotals().GetChecks(), 2*policies*hours)
	equal(t, "denials of the denying policy", res.GetPolicies()[0].GetDenied(), 2*hours)
	equal(t, "domains", strings.Count(w.usage(t.Context(), "domain", "7d"), " 30000/"), 5)

	usage, err := w.Usage(t.Context(), &weirv1.GetUsageRequest{By: "policy", Window: "7d", Limit: 1000})
	must(t, err)
	var sum uint64
	for _, r := range usage.GetRows()[1:] {
		if sum += r.GetChecks(); r.GetChecks() > 2*hours || r.GetChecks()+r.GetError() < 2*hours {
			t.Errorf("%v: want %d checks within its error", r, 2*hours)
		}
	}
	equal(t, "the largest row", usage.GetRows()[0].GetValue(), "_other/_other")
	equal(t, "all rows", sum+usage.GetRows()[0].GetChecks(), 2*policies*hours)
}

func TestMorePoliciesThanNamesFit(t *testing.T) {
	w := newWorld(t, options{memory: 200 << 10})
	w.show(manyPolicies(2000), 3, time.Second)
	equal(t, "totals", text(w.stats(nil).GetTotals()), "checks 6000 allowed 5997 denied 3 errors 0 degraded 0 shadow 0")
}

func TestDomainsOfClientsAreBounded(t *testing.T) {
	w := newWorld(t, options{}, shop)
	for i := range 1000 {
		w.check(1, request(fmt.Sprint("d", i), "7"))
	}
	w.check(3, inline("own"))
	w.check(2, request("shop", "7"))
	if got, want := w.usage(t.Context(), "domain", ""), "[_unknown 744/0 own 3/2 shop 2/0 d0 1/0"; !strings.HasPrefix(got, want) {
		t.Errorf("got %s, want %s ...", got, want)
	}
	w.wait(weekSeconds * time.Second)
	for range 3 {
		w.wait(time.Hour)
		w.checks("1m")
	}
	equal(t, "bytes of names after a week", w.rows.bytes(), 0)
	w.check(1, request("d999", "7"), request("shop", "8"))
	equal(t, "domains after a week", w.usage(t.Context(), "domain", "7d"), "[d999 1/0 shop 1/0]")
}

func TestIdleInlineDomainsMakeRoom(t *testing.T) {
	w := newWorld(t, options{}, shop)
	w.check(1, request("shop", "7"))
	for i := range 1100 {
		w.check(1, inline(fmt.Sprint("d", i)))
	}
	for range 3 {
		w.wait(2 * time.Hour)
		w.checks("1m")
	}
	w.check(2, inline("new"))
	equal(t, "domains", w.usage(t.Context(), "domain", "24h"), "[_other 1100/0 new 2/1 shop 1/0]")
}

// BenchmarkStats asks a node whose policies all have checks in every second.
func BenchmarkStats(b *testing.B) {
	for _, policies := range []int{100, 10_000} {
		b.Run(fmt.Sprint(policies), func(b *testing.B) {
			w := newWorld(b, options{})
			w.show(manyPolicies(policies), 600, time.Second)
			for b.Loop() {
				w.stats(nil)
			}
			b.ReportMetric(float64(w.Bytes()), "held")
		})
	}
}

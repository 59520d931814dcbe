package stats

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/watch/tap"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func inline(domain string) limiter.Request {
	limit := bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1, Period: time.Hour}
	return limiter.Request{Domain: domain, Inline: &limiter.Inline{Name: "n", Key: "k", Limit: limit}}
}

func TestCountsOfTheCluster(t *testing.T) {
	all := members{"old": func(context.Context, []byte) ([]byte, error) { return nil, errors.New("unimplemented") }}
	a, b := newWorld(t, options{id: "a", all: all}, shop, blog), newWorld(t, options{id: "b", all: all}, shop, blog)
	b.wait(3 * time.Second) // its clock is ahead
	peek := request("shop", "7")
	peek.Peek = true
	a.check(8, request("shop", "7"), peek)
	b.check(3, request("blog", "7"), inline("own"), request("not a name", "7"))
	b.check(1, request("shop", "8"), request("stray", "8"))

	res := a.stats(&weirv1.GetStatsRequest{Window: "1m"})
	equal(t, "members", fmt.Sprint(res.GetNodes(), res.GetMissing()), "[a b] [old]")
	equal(t, "totals", text(res.GetTotals()), "checks 19 allowed 11 denied 5 errors 3 degraded 0 shadow 6")
	equal(t, "last point", text(res.GetSeries()[59]), text(res.GetTotals()))
	equal(t, "its time", res.GetSeries()[59].GetTime().AsTime(), start)
	var policies []string
	for _, p := range res.GetPolicies() {
		policies = append(policies, fmt.Sprint(p.GetPolicy(), " ", p.GetChecks(), p.GetDenied(), p.GetShadowDenied()))
	}
	equal(t, "policies", fmt.Sprint(policies), "[live 9 3 0 _inline 3 2 0 trial 9 0 6 wide 3 0 0]")
	equal(t, "by domain", a.usage(t.Context(), "domain", ""), "[shop 9/3 _unknown 3/0 blog 3/0 own 3/2 stray 1/0]")

	res = b.stats(&weirv1.GetStatsRequest{Domain: "shop", Policy: "live"})
	equal(t, "one policy", text(res.GetTotals()), "checks 9 allowed 6 denied 3 errors 0 degraded 0 shadow 0")
	equal(t, "its rows", len(res.GetPolicies()), 1)
}

func TestScope(t *testing.T) {
	w := newWorld(t, options{}, shop, blog)
	w.check(2, request("shop", "7"), request("blog", "7"))
	ctx := auth.WithCaller(t.Context(), &auth.Caller{Name: "blogger", Scope: auth.Scope{"blog"}})
	w.limiter.Check(ctx, &limiter.Batch{Requests: []limiter.Request{request("shop", "7")}})
	equal(t, "all domains", w.usage(t.Context(), "domain", ""), "[blog 2/0 shop 2/0 _unknown 1/0]")
	equal(t, "by domain", w.usage(ctx, "domain", ""), "[blog 2/0]")
	equal(t, "by policy", w.usage(ctx, "policy", ""), "[blog/wide 2/0]")
	equal(t, "by hour", w.usage(ctx, "hour", ""), "[2027-01-04T10:00:00Z 2/0]")
	if _, err := w.Stats(ctx, &weirv1.GetStatsRequest{Domain: "shop"}); !errtest.Contains(err, "outside the scope") {
		t.Errorf("a foreign domain was answered, or the error is wrong: %v", err)
	}
}

func TestBadQuestions(t *testing.T) {
	w := newWorld(t, options{}, shop)
	for field, req := range map[string]*weirv1.GetStatsRequest{
		"window": {Window: "2h"}, "limit": {Limit: 10_001}, "policy": {Policy: "live"}, "domain": {Domain: string(make([]byte, 300))},
	} {
		var refusal *limiter.Error
		if _, err := w.Stats(t.Context(), req); !errors.As(err, &refusal) || refusal.Field != field {
			t.Errorf("a wrong %s: got %v", field, err)
		}
	}
	for _, q := range []string{"", `{"tier":9,"points":1}`, `{"tier":-1,"points":1}`, `{"points":61}`, `{}`} {
		if _, err := w.answer(t.Context(), []byte(q)); !errtest.Contains(err, "end of JSON", "window that is not kept") {
			t.Errorf("the question %q of a peer was answered, or the error is wrong: %v", q, err)
		}
	}
}

// Each window is compared with a plain count of the checks, over more than a week.
func TestWindowsAgainstAPlainCount(t *testing.T) {
	w, random := newWorld(t, options{}, blog), rand.New(rand.NewPCG(1, 2))
	made := map[int64]uint64{}
	for i := range 600 {
		w.wait(time.Duration(math.Pow(3e4, random.Float64()) * float64(time.Second) / 2))
		n := 1 + random.IntN(5)
		w.check(n, request("blog", "7"))
		if made[w.now()] += uint64(n); i%40 != 39 {
			continue
		}
		for _, tier := range tiers {
			res := w.stats(&weirv1.GetStatsRequest{Window: tier.window.Name})
			equal(t, "length of the series", time.Duration(len(res.GetSeries())*int(res.GetStep()))*time.Second, tier.window.Length)
			want := map[int64]uint64{}
			for second, n := range made {
				want[second/tier.step*tier.step] += n
			}
			for _, p := range res.GetSeries() {
				equal(t, tier.window.Name, p.GetChecks(), want[p.GetTime().GetSeconds()])
			}
		}
	}
	if passed := w.now() - start.Unix(); passed < weekSeconds {
		t.Errorf("only %d s have passed", passed)
	}
}

func TestUsageByHour(t *testing.T) {
	w := newWorld(t, options{}, shop)
	w.check(6, request("shop", "7"))
	w.wait(2 * time.Hour)
	w.check(1, request("shop", "8"))
	equal(t, "a day", w.usage(t.Context(), "hour", ""), "[2027-01-04T10:00:00Z 6/1 2027-01-04T12:00:00Z 1/0]")
	equal(t, "a week", w.usage(t.Context(), "hour", "7d"), w.usage(t.Context(), "hour", ""))
	equal(t, "an hour", w.usage(t.Context(), "hour", "1h"), "[2027-01-04T12:00:00Z 1/0]")
}

func TestLatencyAndDegradedChecks(t *testing.T) {
	all := members{}
	a, b := newWorld(t, options{id: "a", all: all}, blog), newWorld(t, options{id: "b", all: all}, blog)
	batch := &limiter.Batch{
		At: start.UnixNano(), Requests: []limiter.Request{request("blog", "7")},
		Verdicts: []limiter.Verdict{{Allowed: true, Degraded: bucket.Cold}},
	}
	for i := 1; i <= 1000; i++ { // one node has the fast half of the calls
		[]*world{a, b}[i/501].Watch(&tap.View{Batch: batch, Call: limiter.Call{Policies: a.snapshot, Took: time.Duration(i) * time.Microsecond}})
	}
	totals := a.stats(nil).GetTotals()
	equal(t, "degraded", totals.GetDegraded(), 1000)
	if p50, p99 := totals.GetP50(), totals.GetP99(); math.Abs(p50/500e-6-1) > 0.1 || math.Abs(p99/990e-6-1) > 0.1 {
		t.Errorf("p50 = %v and p99 = %v, want 500 µs and 990 µs", p50, p99)
	}
}

func TestNoCheckIsLostWhileQuestionsAreAsked(t *testing.T) {
	w := newWorld(t, options{}, blog)
	var running, checkers sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	running.Go(func() { w.Run(ctx) })
	for range 4 {
		checkers.Go(func() {
			for i := range 300 {
				w.check(2, request("blog", "7"), request(fmt.Sprint("d", i), "7"))
				w.wait(time.Second)
			}
		})
	}
	for range 20 {
		w.checks("1m")
	}
	checkers.Wait()
	stop()
	running.Wait()
	equal(t, "checks", w.checks("1h"), 4*300*4)
}

func TestDamagedAnswersAddNothing(t *testing.T) {
	all := members{}
	w := newWorld(t, options{id: "a", all: all}, shop)
	w.check(8, request("shop", "7"))
	for name, damage := range map[string]func([]byte) []byte{
		"empty":       func([]byte) []byte { return nil },
		"cut short":   func(b []byte) []byte { return b[:len(b)-1] },
		"long field":  func(b []byte) []byte { return append([]byte{255}, b[1:]...) },
		"no such bin": func(b []byte) []byte { return append([]byte{0, 0, 0, 3, totalID + 1, 1, 1}, b[4:]...) },
		"no text":     func(b []byte) []byte { return appendEntry(appendName(b, name{"\xff", "p"}), 0, counts{1}) },
		"too many rows": func(b []byte) []byte {
			for range maxAnswerRows {
				b = appendEntry(appendName(b, name{"d", "p"}), 0, counts{1})
			}
			return b
		},
	} {
		all["b"] = func(ctx context.Context, q []byte) ([]byte, error) {
			b, err := w.answer(ctx, q)
			return damage(b), err
		}
		res := w.stats(nil)
		equal(t, name, fmt.Sprint(res.GetMissing(), res.GetTotals().GetChecks()), "[b] 8")
	}
}

// decided returns the view of a decided batch.
func decided(w *world, size int) *tap.View {
	b := &limiter.Batch{}
	for i := range size {
		b.Requests = append(b.Requests, request("blog", fmt.Sprint(i)))
	}
	w.limiter.Check(w.t.Context(), b)
	return &tap.View{Batch: b, Call: limiter.Call{Policies: w.snapshot}}
}

func TestCountingAllocatesNothing(t *testing.T) {
	w := newWorld(t, options{}, shop, blog)
	b := &limiter.Batch{Requests: []limiter.Request{request("shop", "7"), request("blog", "7"), inline("own"), request("?", "7")}}
	for i := range 2 * strayNames {
		b.Requests = append(b.Requests, request(fmt.Sprint("d", i), "7"))
	}
	w.limiter.Check(t.Context(), b)
	v := &tap.View{Batch: b, Call: limiter.Call{Policies: w.snapshot}}
	equal(t, "allocations", testing.AllocsPerRun(20, func() { w.Watch(v) }), 0)
}

func BenchmarkWatch(b *testing.B) {
	for _, size := range []int{1, 64, 10_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			w := newWorld(b, options{}, blog)
			v := decided(w, size)
			b.ReportAllocs()
			for b.Loop() {
				w.Watch(v)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*size), "ns/check")
		})
	}
}

package usage_test

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/watch/tap"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var fullSize = flag.Bool("full-size", false, "run the test of memory at its full size")

type (
	keys   = weirv1.GetTopKeysRequest
	values = weirv1.GetUsageRequest
)

const (
	ample = 28 << 20 // the share of usage in the default memory
	least = 1800 << 10
	all   = 1 << 30 // a rate that no test reaches

	shop = `
domain: shop
policies:
  - name: users
    key: [user]
    limits: [{name: a, algorithm: fixed_window, rate: 100/day}, {name: b, algorithm: fixed_window, rate: 5/day}]
  - {name: trial, mode: shadow, key: [path], limits: [{algorithm: fixed_window, rate: 1/day}]}
`
	global = "domain: '*'\npolicies: [{name: tokens, key: [token], limits: [{algorithm: fixed_window, rate: 9/day}]}]"
)

func TestFewKeysAreExact(t *testing.T) { synctest.Test(t, testFewKeysAreExact) }

func testFewKeysAreExact(t *testing.T) {
	w, ctx := newWorld(t, 2, ample, all, shop, global), t.Context()
	w.check(0, 4, request("shop", "user", "ada"))
	w.check(1, 3, request("shop", "user", "ada"))
	w.check(1, 4, request("shop", "user", "bob", "path", "/"))
	w.check(0, 2, request("blog", "user", "bob", "token", "s3cret"))
	w.check(0, 1, limiter.Request{Domain: "jobs", Inline: &limiter.Inline{
		Name: "mail", Key: "7", Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1, Period: time.Hour},
	}})
	peek := request("shop", "user", "peek")
	peek.Peek = true
	w.check(0, 9, peek)
	w.check(0, 9, request("shop", "user", "invalid", "client_ip", "none"))

	token := w.names.Value(w.policies, "token", "s3cret")
	ada, bob, root := "shop/users [user:ada] 7 2 ±0 enforce", "shop/users [user:bob] 4 0 ±0 enforce", "shop/trial [path:/] 4 3 ±0 shadow"
	w.wantKeys(ctx, &keys{}, ada, root, bob, "*/tokens [token:"+token+"] 2 0 ±0 enforce", "jobs/_inline [key:7 name:mail] 1 0 ±0 enforce")
	w.wantKeys(ctx, &keys{By: "denied"}, root, ada)
	w.wantKeys(ctx, &keys{Domain: "shop", Policy: "users", Limit: 1}, ada)
	w.wantValues(ctx, &values{By: "user"}, 2, "ada 7 2 ±0", "bob 6 0 ±0")
	w.wantValues(ctx, &values{By: "user", Domain: "blog"}, 1, "bob 2 0 ±0")
	w.wantValues(ctx, &values{By: "token"}, 1, token+" 2 0 ±0")

	tenant := auth.WithCaller(ctx, &auth.Caller{Scope: auth.Scope{"shop"}})
	w.wantKeys(tenant, &keys{}, ada, root, bob)
	w.wantValues(tenant, &values{By: "user"}, 2, "ada 7 2 ±0", "bob 4 0 ±0")
	w.wantKeys(auth.WithCaller(ctx, &auth.Caller{}), &keys{})
	for want, bad := range map[string]*keys{
		"domain: ": {Domain: "blog"}, "by: ": {By: "hits"}, "window: ": {Window: "7d"}, "limit: ": {Limit: 1001},
		"policy: ": {Policy: strings.Repeat("p", 999)},
	} {
		if _, err := w.counters[0].TopKeys(tenant, bad); !errtest.Contains(err, want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestATopKeyIsExactWhereItRanksLow(t *testing.T) {
	synctest.Test(t, testATopKeyIsExactWhereItRanksLow)
}

func testATopKeyIsExactWhereItRanksLow(t *testing.T) {
	w := newWorld(t, 2, ample, all, shop)
	w.check(0, 9, request("shop", "user", "ada"))
	w.check(1, 1, request("shop", "user", "ada"))
	for i := range 400 {
		w.check(1, 2, request("shop", "user", strconv.Itoa(i)))
	}
	w.wantKeys(t.Context(), &keys{Limit: 1}, "shop/users [user:ada] 10 5 ±0 enforce")
	w.wantKeys(t.Context(), &keys{By: "denied"}, "shop/users [user:ada] 10 5 ±0 enforce")
}

func TestWindowsSlide(t *testing.T) { synctest.Test(t, testWindowsSlide) }

func testWindowsSlide(t *testing.T) {
	w := newWorld(t, 1, ample, all, shop)
	r := rand.New(rand.NewPCG(1, 1))
	var times []int64
	for range 500 {
		w.check(0, 1, request("shop", "user", "ada"))
		times = append(times, w.buckets.Now())
		w.pass(time.Duration(r.Int64N(int64(time.Second) << r.IntN(13))))
		for name, step := range map[string]time.Duration{"1m": 10 * time.Second, "10m": time.Minute, "1h": 5 * time.Minute, "24h": time.Hour} {
			length, _ := time.ParseDuration(name)
			first, _ := slices.BinarySearch(times, time.Unix(0, w.buckets.Now()).Add(-length).Truncate(step).UnixNano())
			var got uint64
			for _, k := range w.keys(t.Context(), &keys{Window: name}).GetKeys() {
				got += k.GetChecks()
			}
			if want := uint64(len(times) - first); got != want {
				t.Fatalf("after %d checks, window %s has %d, want %d", len(times), name, got, want)
			}
		}
	}
	if got := w.counters[0].Bytes(); got > 32<<10 {
		t.Errorf("one key holds %d bytes: old spans are not merged", got)
	}
	if w.pass(25 * time.Hour); w.counters[0].Bytes() != 0 {
		t.Errorf("%d bytes are held after a day without checks", w.counters[0].Bytes())
	}
}

func TestAPolicyCountsAgainAfterAnIdleDay(t *testing.T) {
	synctest.Test(t, testAPolicyCountsAgainAfterAnIdleDay)
}

func testAPolicyCountsAgainAfterAnIdleDay(t *testing.T) {
	w := newWorld(t, 1, ample, all, shop)
	w.check(0, 2, request("shop", "user", "7"))
	w.pass(48 * time.Hour)
	w.check(0, 1, request("shop", "user", "7"))
	if top := w.keys(t.Context(), &keys{}).GetKeys(); len(top) == 0 || top[0].GetChecks() != 1 {
		t.Errorf("got %v, want a key with one check", top)
	}
}

func TestForget(t *testing.T) { synctest.Test(t, testForget) }

func testForget(t *testing.T) {
	w, ctx := newWorld(t, 1, ample, all, shop), t.Context()
	for _, pause := range []time.Duration{2 * time.Hour, 2 * time.Minute, 0} {
		w.check(0, 1, request("shop", "user", "ada", "path", "ada"))
		w.check(0, 1, request("shop", "user", "adam"))
		w.check(0, 1, request("blog", "user", "ada"))
		w.pass(pause)
	}
	if got := w.counters[0].Forget([]string{"shop"}, "user", "ada"); got != 6 {
		t.Errorf("Forget = %d, want a key and a value in each of three spans", got)
	}
	w.wantKeys(ctx, &keys{Window: "24h"}, "shop/trial [path:ada] 3 2 ±0 shadow", "shop/users [user:adam] 3 0 ±0 enforce")
	w.wantValues(ctx, &values{By: "user", Window: "24h"}, 2, "ada 3 0 ±0", "adam 3 0 ±0")
	w.counters[0].Forget(nil, "user", "ada")
	w.check(0, 1, request("shop", "user", "adam"))
	w.wantValues(ctx, &values{By: "user", Window: "24h"}, 1, "adam 4 0 ±0")
}

func heapBytes() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// wantHonestBytes lets go of the counter, and compares what it said with what that frees.
func (w *world) wantHonestBytes(most int64) {
	w.t.Helper()
	w.limiters = nil
	said, before := w.counters[0].Bytes(), heapBytes()
	w.counters, w.handlers = nil, nil
	freed := before - heapBytes()
	w.t.Logf("Bytes = %d, the heap had %d", said, freed)
	if said > most || freed > most || float64(freed) > 1.1*float64(said) || float64(freed) < 0.8*float64(said) {
		w.t.Errorf("Bytes = %d, the heap had %d; want them alike, and at most %d", said, freed, most)
	}
	runtime.KeepAlive(w)
}

func TestFloodsLeaveQuietPoliciesAlone(t *testing.T) {
	synctest.Test(t, testFloodsLeaveQuietPoliciesAlone)
}

func testFloodsLeaveQuietPoliciesAlone(t *testing.T) {
	w := newWorld(t, 1, least, all, shop, global)
	w.check(0, 3, request("shop", "path", "/before"))
	for i := range 12_000 {
		id := strconv.Itoa(i)
		w.check(0, 1, request("shop", "user", id+strings.Repeat("x", i%150)))
		w.check(0, 1, request("d"+id[:min(i%5, len(id))], "user", id, "token", id))
		if i%1000 == 999 {
			w.pass(time.Minute)
		}
		if got := w.counters[0].Bytes(); got > least {
			t.Fatalf("%d bytes are held, of %d", got, least)
		}
	}
	w.check(0, 2, request("shop", "path", "/after"))
	w.wantKeys(t.Context(), &keys{Policy: "trial", Window: "1h"}, "shop/trial [path:/before] 3 2 ±0 shadow", "shop/trial [path:/after] 2 1 ±0 shadow")
	w.wantValues(t.Context(), &values{By: "path", Window: "1h"}, 2, "/before 3 0 ±0", "/after 2 0 ±0")
	w.wantHonestBytes(least)
}

// manyPolicies returns a world with domains of 100 policies each, each for one path.
func manyPolicies(t testing.TB, domains int, memory int64) *world {
	var docs []string
	for d := range domains {
		var doc strings.Builder
		fmt.Fprintf(&doc, "domain: d%d\npolicies:\n", d)
		for p := range 100 {
			fmt.Fprintf(&doc, "  - {name: p%d, match: {path: p%[1]d}, key: [user], limits: [{algorithm: fixed_window, rate: 999/h}]}\n", p)
		}
		docs = append(docs, doc.String())
	}
	return newWorld(t, 1, memory, all, docs...)
}

func TestManyPolicies(t *testing.T) {
	domains, memory := 4, int64(512<<10)
	if *fullSize {
		domains, memory = 100, ample
	}
	w := manyPolicies(t, domains, memory)
	const rounds = 12
	for round := range rounds {
		for i := range domains * 100 {
			domain, path := fmt.Sprint("d", i/100), fmt.Sprint("p", i%100)
			w.check(0, 3, request(domain, "user", "top", "path", path))
			w.check(0, 1, request(domain, "user", strconv.Itoa(round), "path", path))
		}
		w.pass(time.Minute)
	}
	began := time.Now()
	top := w.keys(t.Context(), &keys{Window: "1h", Limit: 100})
	t.Logf("%d policies: a question about all takes %v, and its first key is %v", domains*100, time.Since(began), top.GetKeys()[0])
	for _, k := range top.GetKeys() {
		if n := k.GetChecks(); k.GetKey()["user"] != "top" || n > 3*rounds || n+k.GetError() < 3*rounds {
			t.Fatalf("%v, want user top with %d checks", k, 3*rounds)
		}
	}
	w.wantHonestBytes(memory)
}

// With little memory and a sample, the error still bounds the true count of nearly all keys.
func TestErrorBoundsTheCount(t *testing.T) { synctest.Test(t, testErrorBoundsTheCount) }

func testErrorBoundsTheCount(t *testing.T) {
	for _, rate := range []int{all, 300} {
		w := newWorld(t, 3, 64<<10, rate, shop)
		r := rand.New(rand.NewPCG(2, 2))
		zipf, truth := rand.NewZipf(r, 1.1, 1, 5000), map[string]uint64{}
		for i := range 20_000 {
			user := strconv.FormatUint(zipf.Uint64(), 10)
			truth[user]++
			if w.check(r.IntN(3), 1, request("shop", "user", user)); i%5000 == 4999 {
				w.pass(40 * time.Second)
			}
		}
		top, outside, inexact := w.keys(t.Context(), &keys{Limit: 300}), 0, 0
		for _, k := range top.GetKeys() {
			n := truth[k.GetKey()["user"]]
			if max(n, k.GetChecks())-min(n, k.GetChecks()) > k.GetError() {
				outside++
			}
			if n != k.GetChecks() {
				inexact++
			}
		}
		if sampled := rate != all; inexact == 0 || outside > len(top.GetKeys())/20 || outside > 0 && !sampled || (top.GetLookedAt() < 0.6) != sampled {
			t.Errorf("rate %d: of %d keys %d are inexact and %d beyond their error; looked at %v",
				rate, len(top.GetKeys()), inexact, outside, top.GetLookedAt())
		}
	}
}

// floodOfKeys returns a function that shows a counter one batch of new keys, without the limiter's work.
func floodOfKeys(w *world, rate int) func() {
	w.batch.Reset()
	var users [1 << 14]string
	for i := range users {
		users[i] = strconv.Itoa(i)
	}
	for range 100 {
		w.batch.Requests = append(w.batch.Requests, request("shop", "user", "u", "token", "t"))
	}
	w.limiters[0].Check(context.Background(), &w.batch)
	r, observer := rand.New(rand.NewPCG(3, 3)), tap.New(rate, w.names, w.counters[0])
	return func() {
		for i := range w.batch.Requests {
			user := users[r.IntN(len(users))]
			w.batch.Requests[i].Attributes[0].Value, w.batch.Requests[i].Attributes[1].Value = user, user
			hash := r.Uint64()
			for j := range w.batch.Verdicts[i].Limits {
				w.batch.Verdicts[i].Limits[j].Hash.Hi = hash
			}
		}
		observer.Observe(&w.batch, limiter.Call{Policies: w.policies})
	}
}

func TestEvictionAllocatesNothing(t *testing.T) {
	for _, row := range []struct{ memory, rate int }{{ample, all}, {64 << 10, all}, {64 << 10, 5000}} {
		flood := floodOfKeys(newWorld(t, 1, int64(row.memory), all, shop), row.rate)
		for range 60 {
			flood()
		}
		// The race detector has the tap's pool drop every fourth view.
		if n := testing.AllocsPerRun(1, func() {
			for range 50 {
				flood()
			}
		}); n > 0 && !raceDetector || n > 150 {
			t.Errorf("%+v: %v allocations in 50 batches of new keys", row, n)
		}
	}
}

func BenchmarkFloodOf100Keys(b *testing.B) {
	for _, rate := range []int{all, 50_000} {
		b.Run(fmt.Sprint("rate=", rate), func(b *testing.B) {
			flood := floodOfKeys(newWorld(b, 1, ample, all, shop), rate)
			for b.Loop() {
				flood()
			}
		})
	}
}

func TestQuestionsBesideChecks(t *testing.T) { synctest.Test(t, testQuestionsBesideChecks) }

func testQuestionsBesideChecks(t *testing.T) {
	w := newWorld(t, 1, 128<<10, all, shop)
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := range 3000 {
			w.check(0, 1, request("shop", "user", strconv.Itoa(i), "path", "/"))
			w.buckets.Time.Add(int64(100 * time.Millisecond))
		}
	})
	for i := range 30 {
		w.pass(0)
		w.keys(t.Context(), &keys{})
		w.counters[0].Forget(nil, "user", strconv.Itoa(i))
	}
	wg.Wait()
	w.wantValues(t.Context(), &values{By: "path"}, 1, "/ 3000 0 ±0")
}

// FuzzMember gives any bytes to a member as a question, and to the one that asks as an answer.
func FuzzMember(f *testing.F) {
	w := newWorld(f, 1, ample, all, shop)
	w.check(0, 7, request("shop", "user", "ada"))
	for _, question := range []string{`{"Rows":9}`, `{"Rows":9,"Attribute":"user"}`, `{"Rows":9,"Window":4}`, `{"Rows":9,"By":2}`} {
		answer, _ := w.handlers[0](f.Context(), []byte(question))
		f.Add([]byte(question))
		f.Add(answer)
		f.Add(answer[:len(answer)*9/10])
	}
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\xff\xff\xff\xff\x0f"))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = w.handlers[0](t.Context(), b)
		w.handlers = append(w.handlers[:1], func(context.Context, []byte) ([]byte, error) { return b, nil })
		top, err := w.counters[0].TopKeys(t.Context(), &keys{})
		if _, bad := proto.Marshal(top); err != nil || bad != nil || len(top.GetKeys()) == 0 || top.GetLookedAt() > 1 {
			t.Errorf("TopKeys = %v, %v, %v", top, err, bad)
		}
		users, err := w.counters[0].ByAttribute(t.Context(), &values{By: "user"})
		if _, bad := proto.Marshal(users); err != nil || bad != nil || len(users.GetNodes())+len(users.GetMissing()) != 2 {
			t.Errorf("ByAttribute = %v, %v, %v", users, err, bad)
		}
	})
}

// Distinct counts see all checks, also if few are looked at.
func TestDistinctValuesBeyondTheRate(t *testing.T) {
	synctest.Test(t, testDistinctValuesBeyondTheRate)
}

func testDistinctValuesBeyondTheRate(t *testing.T) {
	w := newWorld(t, 2, ample, 100, shop)
	zipf, users := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.1, 1, 100_000-1), map[string]bool{}
	for i := range 10_000 {
		user := strconv.FormatUint(zipf.Uint64(), 10)
		users[user] = true
		w.check(i%2, 1, request("shop", "user", user))
	}
	got, err := w.counters[0].ByAttribute(t.Context(), &values{By: "user"})
	if err != nil || math.Abs(float64(got.GetDistinct())/float64(len(users))-1) > 0.05 || got.GetLookedAt() > 0.2 {
		t.Errorf("%d distinct after looking at %v, %v; want %d", got.GetDistinct(), got.GetLookedAt(), err, len(users))
	}
}

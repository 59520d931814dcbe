package violations_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch/tap"
)

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// replay shows a decided batch to the tap again, now and with other keys.
func (m *member) replay(b *limiter.Batch, step uint64) {
	b.At = time.Now().UnixNano()
	for i := range b.Verdicts {
		for j := range b.Verdicts[i].Limits {
			b.Verdicts[i].Limits[j].Hash.Lo += step
		}
	}
	m.tap.Observe(b, limiter.Call{Policies: m.rig.policies, Facts: policy.Facts{Records: bots{}}})
}

func TestFloodStaysWithinBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const memory = 1 << 20
		a := newRig(t, memory).start("a")
		flood, stuck, quiet := a.check(users(0, 1000)...), a.follow(nil), a.follow(&streamRequest{Domain: "blog"})
		before := heap() - a.Bytes()
		for range 100 {
			a.deny("heavy")
		}
		for i := range 60 {
			if i == 30 {
				quiet.read(0)
				a.check(request("blog", "user=quiet"))
				quiet.expect(time.Second, "violation quiet×1")
			}
			a.replay(flood, 1)
			time.Sleep(time.Second / 2)
		}
		grown := heap() - before
		t.Logf("heap %d, Bytes %d of %d", grown, a.Bytes(), memory)
		if a.Bytes() > memory || grown > a.Bytes()*11/10 {
			t.Errorf("the heap grew by %d and Bytes is %d, of %d", grown, a.Bytes(), memory)
		}
		runtime.KeepAlive(flood)
		for _, user := range []string{"heavy", "quiet"} {
			if len(a.list(&listRequest{Attribute: "user:" + user})) != 1 {
				t.Errorf("the episode of %s gave way", user)
			}
		}
		if stuck.read(0); stuck.events[0].GetEvent() != "dropped" || stuck.events[0].GetDropped() == 0 {
			t.Errorf("a reader that comes back gets %v", stuck.events[0])
		}
		a.deny("new")
		if got := stuck.read(time.Second); !strings.Contains(got, "violation new×1") {
			t.Errorf("a denial after the flood is not among %s", got)
		}
		time.Sleep(time.Minute)
		a.replay(flood, 1)
		for _, where := range []string{"open", "ended", "stream", "reader"} {
			if a.dropped(where) == 0 {
				t.Errorf("nothing is counted as dropped in %s", where)
			}
		}
	})
}

func TestSamplingKeepsRareDenialsAndScalesFrequentOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1<<20)
		r.rate = 100
		a := r.start("a")
		var allowed, denied []limiter.Request
		for range 1000 {
			allowed, denied = append(allowed, request("shop")), append(denied, request("shop", "user=often"))
		}
		a.check(append(allowed, request("shop", "user=rare"))...)
		b := a.check(denied...)
		for i := 1; i < 1000; i++ {
			if i%4 == 0 {
				time.Sleep(time.Second)
			}
			a.replay(b, 0)
		}
		if got := a.list(&listRequest{Attribute: "user:rare"}); len(got) != 1 || got[0].GetDenied() != 1 {
			t.Errorf("got %v, want one denial", got)
		}
		// One in 40 is looked at, so the standard error is 0.6 %.
		if got := a.list(&listRequest{Attribute: "user:often"})[0].GetDenied(); got < 950_000 || got > 1_050_000 {
			t.Errorf("got %d denials, want about a million", got)
		}
	})
}

// watcher makes a function a watcher.
type watcher func(*tap.View)

func (f watcher) Watch(v *tap.View) { f(v) }

func TestWarmPathAllocatesNothing(t *testing.T) { synctest.Test(t, testWarmPathAllocatesNothing) }

func testWarmPathAllocatesNothing(t *testing.T) {
	r := newRig(t, 200<<10)
	a := r.start("a")
	b := a.check(append(users(0, 100), request("shop", "user_agent=bot"), request("blog", "header:api_key=k"))...)
	for _, step := range []uint64{0, 1} { // the same keys, and ever new ones in a full table
		for range 20 {
			a.replay(b, step)
		}
		// The race detector empties the tap's pool at random, so one view serves all runs.
		tap.New(1e9, r.names, watcher(func(v *tap.View) {
			allocs := testing.AllocsPerRun(20, func() {
				for i := range b.Verdicts[:100] {
					b.Verdicts[i].Limits[0].Hash.Lo += step
				}
				a.Watch(v)
			})
			if allocs > 0 {
				t.Errorf("step %d: %v allocations a batch", step, allocs)
			}
		})).Observe(b, limiter.Call{Policies: r.policies, Facts: policy.Facts{Records: bots{}}})
	}
}

// BenchmarkDenials shows 1000 denials an operation to a tracker that looks at all of them.
func BenchmarkDenials(b *testing.B) {
	for name, step := range map[string]uint64{"same keys": 0, "new keys": 1} {
		b.Run(name, func(b *testing.B) {
			r := newRig(b, 19<<20)
			r.rate = 1e9
			a := r.start("a")
			batch := a.check(users(0, 1000)...)
			for b.Loop() {
				a.replay(batch, step)
			}
		})
	}
}

func TestQuietDomainPassesABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newRig(t, 19<<20).start("a")
		s, flood := a.follow(&streamRequest{Domain: "blog"}), a.check(users(0, 1000)...)
		for range 25 {
			a.replay(flood, 1)
		}
		time.Sleep(time.Second / 2)
		for i := range 10 {
			a.check(request("blog", fmt.Sprint("user=", i)))
		}
		if got := s.read(time.Second / 2); len(s.events) != 10 {
			t.Errorf("got %q, want 10 violations", got)
		}
	})
}

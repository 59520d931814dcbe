package rollout

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/rollout/compare"
	"github.com/weir-io/weir/policystore/active"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The candidate's share of the keys follows the stages, no key goes back, every key keeps its count,
// and verdicts, explanations and inspections name the same arm.
func TestArmsGrow(t *testing.T) { synctest.Test(t, testArmsGrow) }

func testArmsGrow(t *testing.T) {
	const users = 1000
	w := newWorld(t, shop(daily("quota", 100)))
	w.must(starting(shop(daily("quota", 50)), 0, 25, 60, 100))
	tried := map[int]bool{}
	for stage, want := range []struct{ least, most int }{{0, 0}, {210, 290}, {550, 650}, {users, users}} {
		for i := range users {
			got, arm := w.check(user(i)), answer{true, 100, 99 - int64(stage), 1}
			if got.version == 2 || tried[i] {
				tried[i], arm = true, answer{true, 50, 49 - int64(stage), 2}
			}
			e := w.set.Snapshot.ExplainRequest(policy.Facts{}, "shop", user(i).Attributes, 1)
			seen, err := w.limiter.Inspect(t.Context(), user(i), "quota")
			if got != arm || e.PolicyVersion != arm.version || len(e.Groups) != 1 || err != nil || seen.Limits[0].Limit.Rule.Limit.Count != arm.limit {
				t.Fatalf("stage %d, user %d: verdict %+v, explanation %+v, inspection %+v, %v; want %+v", stage, i, got, e, seen, err, arm)
			}
		}
		if len(tried) < want.least || len(tried) > want.most {
			t.Errorf("stage %d: the candidate decides for %d of %d users, want %+v", stage, len(tried), users, want)
		}
		w.must(w.moving(step))
	}
	if got, want := w.check(user(0)), (answer{true, 50, 45, 6}); got != want {
		t.Errorf("after the last step: %+v, want %+v", got, want)
	}
}

// A user's ten requests compare alike whichever arm decides them.
func TestComparison(t *testing.T) { synctest.Test(t, testComparison) }

func testComparison(t *testing.T) {
	permits := func(n int) string {
		return fmt.Sprintf("{name: q, key: [user], limits: [{algorithm: concurrency, permits: %d, ttl: 1m}]}", n)
	}
	priced := "{name: q, key: [user], limits: [{algorithm: fixed_window, rate: 99/day, cost: {attribute: price}}]}"
	lending := func(burst int) string {
		return shop("{name: own, key: [user], limits: [{algorithm: token_bucket, rate: 1/day, burst: 2, borrow: q}]}",
			fmt.Sprintf("{name: q, key: [user], limits: [{algorithm: token_bucket, rate: 1/day, burst: %d}]}", burst))
	}
	type counts struct{ both, nowDenied, nowAllowed, failed uint64 }
	every := []uint32{0, 50, 100}
	for _, tt := range []struct {
		name, current, candidate string
		percents                 []uint32
		want                     counts // per user
	}{
		{"tighter", shop(daily("q", 8)), shop(daily("q", 3)), every, counts{2, 5, 0, 0}},
		{"looser", shop(daily("q", 3)), shop(daily("q", 8)), every, counts{2, 0, 5, 0}},
		{"renamed", shop(daily("q", 3)), shop(daily("r", 3, "id: q")), every, counts{7, 0, 0, 0}},
		{"added", shop(daily("q", 8)), shop(daily("q", 8), daily("r", 8)), every, counts{2, 0, 0, 0}},
		{"shadow enforced", shop(daily("q", 3, "mode: shadow")), shop(daily("q", 3)), every, counts{0, 7, 0, 0}},
		{"unlimited", shop(daily("q", 3)), shop("{name: q, key: [], limits: unlimited}"), every, counts{0, 0, 7, 0}},
		{"behind a shared limit", shop(daily("q", 8), daily("r", 2)), shop(daily("q", 3), daily("r", 2)), every, counts{8, 0, 0, 0}},
		{"new domain", "domain: '*'\npolicies: [" + daily("all", 99) + "]", shop(daily("q", 3)), every, counts{0, 7, 0, 0}},
		{"a cap lends less", lending(16), lending(6), every, counts{2, 5, 0, 0}},
		{"a cap lends more", lending(6), lending(16), every, counts{2, 0, 5, 0}},
		{"fewer permits", shop(permits(8)), shop(permits(3)), []uint32{0}, counts{2, 5, 0, 0}},
		{"cost is no number", shop(daily("q", 99)), shop(priced), every, counts{0, 0, 0, 10}},
		{"when fails", shop(daily("q", 99)), shop(daily("q", 99, `when: 'int(attr["price"]) > 0'`)), every, counts{0, 0, 0, 10}},
	} {
		for _, percent := range tt.percents {
			const users = 20
			w := newWorld(t, tt.current)
			w.must(starting(tt.candidate, percent))
			for i := range 10 * users {
				r := user(i%users, "price", "high")
				w.check(r)
				r.Peek = true
				w.check(r)
			}
			f := w.limiter.Meter().Figures("shop", 2)
			got, want := counts{f.BothDenied, f.NowDenied, f.NowAllowed, f.Errors}, counts{users * tt.want.both, users * tt.want.nowDenied, users * tt.want.nowAllowed, users * tt.want.failed}
			if got != want || f.Requests != 10*users || f.Groups["q"].NowDenied != want.nowDenied {
				t.Errorf("%s at %d%%: %+v of %d requests, groups %+v; want %+v", tt.name, percent, got, f.Requests, f.Groups, want)
			}
		}
	}
}

// 60 of 100 are used, then one more under a candidate of 200, then one more after the end.
func TestCountsAtTheEnd(t *testing.T) { synctest.Test(t, testCountsAtTheEnd) }

func testCountsAtTheEnd(t *testing.T) {
	for _, tt := range []struct {
		usage            bucket.Carry
		end              weirv1.RolloutMove
		limit, met, idle int64 // remaining of a key that met the candidate, and of one that did not
	}{
		{bucket.Additive, promote, 200, 138, 139},
		{bucket.Additive, abort, 100, 38, 39},
		{bucket.Proportional, promote, 200, 78, 79},
		{bucket.Proportional, abort, 100, 38, 39},
		{bucket.AsIs, promote, 200, 38, 39},
		{bucket.AsIs, abort, 100, 38, 39},
		{bucket.Afresh, promote, 200, 198, 199},
		{bucket.Afresh, abort, 100, 98, 39},
	} {
		w := newWorld(t, shop(daily("quota", 100)))
		for i := range 120 {
			w.check(user(i % 2))
		}
		start := starting(shop(daily("quota", 200)), 100)
		start.Usage = tt.usage
		w.must(start)
		w.check(user(0))
		w.must(w.moving(tt.end))
		for i, remaining := range []int64{tt.met, tt.idle} {
			if got, want := w.check(user(i)), (answer{true, tt.limit, remaining, 3}); got != want {
				t.Errorf("usage %d, %v, user %d: %+v, want %+v", tt.usage, tt.end, i, got, want)
			}
		}
	}
}

// Requests reach the bucket of one policy through the rows of two.
func TestNoBucketMeetsTwoArms(t *testing.T) { synctest.Test(t, testNoBucketMeetsTwoArms) }

func testNoBucketMeetsTwoArms(t *testing.T) {
	w := newWorld(t, shop(daily("quota", 100), daily("gold", 1000, "group: quota", "match: {tier: gold}")))
	w.must(starting(shop(daily("quota", 50)), 50))
	for i := range 100 {
		before := w.check(user(i))
		w.check(user(i, "tier", "gold"))
		if after := w.check(user(i)); after.limit != before.limit {
			t.Fatalf("user %d has limit %d, then %d", i, before.limit, after.limit)
		}
	}
}

// One change starts the rollouts of a domain and of "*", and each ends by itself.
func TestSeveralDocuments(t *testing.T) { synctest.Test(t, testSeveralDocuments) }

func testSeveralDocuments(t *testing.T) {
	global := func(hits int) string { return "domain: '*'\npolicies: [" + daily("all", hits) + "]" }
	w := newWorld(t, shop(daily("quota", 100)), global(200))
	start := applying(shop(daily("quota", 50)), global(70))
	start.Rollout = &weirv1.RolloutTerms{Stages: []uint32{100}}
	w.must(start)
	if got, want := w.check(user(0)), (answer{true, 50, 49, 2}); got != want {
		t.Errorf("under both candidates: %+v, want %+v", got, want)
	}
	w.must(w.moving(abort))
	if got, want := w.check(user(0)), (answer{true, 70, 68, 2}); got != want {
		t.Errorf("under the candidate of *: %+v, want %+v", got, want)
	}
	if got := w.limiter.Meter().Figures("*", 2).Requests; got != 2 {
		t.Errorf("the rollout of * has compared %d of 2 requests", got)
	}
}

// Requests that are decided together take nothing in either arm if one of them is refused.
func TestTogetherInBothArms(t *testing.T) { synctest.Test(t, testTogetherInBothArms) }

func testTogetherInBothArms(t *testing.T) {
	w := newWorld(t, shop(daily("quota", 100)))
	w.must(starting(shop(daily("quota", 50)), 50))
	w.batch.Together = true
	for i := range 40 {
		r := user(i)
		r.Hits = 60 // too many for the candidate only
		w.batch.Requests = append(w.batch.Requests, r)
	}
	w.limiter.Check(t.Context(), &w.batch)
	for i := range 40 {
		if got := w.check(user(i)); got.remaining != got.limit-1 {
			t.Errorf("user %d after the refused set: %+v", i, got)
		}
	}
}

func TestOnlyTheCanaryCompiles(t *testing.T) { synctest.Test(t, testOnlyTheCanaryCompiles) }

func testOnlyTheCanaryCompiles(t *testing.T) {
	w := newWorld(t, shop(daily("quota", 100)))
	change := starting(shop(daily("boom", 50)), 0, 25)
	change.Force = true // it replaces the quota
	w.must(change)
	other := newCompiler("n2", func(docs []*document.Document) {
		if len(docs) > 0 && docs[0].Policies[0].Name == "boom" {
			panic("boom")
		}
	})
	set := other.Build(newWorld(t).set, w.set.State, epoch)
	if w.set.Snapshot.Rollout("shop").Candidate == nil || set.Snapshot.Rollout("shop").Candidate != nil || len(set.Quarantined) > 0 {
		t.Errorf("n1 has %+v, n2 %+v and quarantined %v; want the candidate at n1 only", w.set.Snapshot.Rollout("shop"), set.Snapshot.Rollout("shop"), set.Quarantined)
	}
	w.must(w.moving(step))
	w.set = other.Build(set, w.set.State, epoch)
	if q := w.set.Quarantined; len(q) != 1 || q[0].Version != 2 || !strings.Contains(q[0].Reason, "boom") {
		t.Errorf("after the step n2 has quarantined %v, want the candidate", q)
	}
	for i := range 50 {
		if got, want := w.check(user(i)), (answer{true, 100, 99, 1}); got != want {
			t.Fatalf("user %d at n2: %+v, want %+v", i, got, want)
		}
	}
	if w.must(w.moving(abort)); len(w.set.Quarantined) > 0 {
		t.Errorf("quarantined after the abort: %v", w.set.Quarantined)
	}
}

func TestEmergencyHoldsInBothArms(t *testing.T) { synctest.Test(t, testEmergencyHoldsInBothArms) }

func testEmergencyHoldsInBothArms(t *testing.T) {
	w := newWorld(t, shop(daily("quota", 100)))
	w.must(starting(shop(daily("quota", 50)), 50))
	flood, err := active.StartEmergency("flood", time.Hour, applying(shop(daily("tight", 1))).Documents, nil)
	if err != nil {
		t.Fatal(err)
	}
	w.must(flood)
	for i := range 50 {
		if first, second := w.check(user(i)), w.check(user(i)); !first.allowed || second.allowed || w.batch.Verdicts[0].By != "emergency:flood" {
			t.Fatalf("user %d: %+v, then %+v; want one request allowed, the next denied by the emergency", i, first, second)
		}
	}
	if got, want := w.limiter.Meter().Figures("shop", 2).Counts, (compare.Counts{Requests: 100, BothDenied: 50}); got != want {
		t.Errorf("compared %+v, want %+v", got, want)
	}
}

func TestCandidateHasItsSignals(t *testing.T) { synctest.Test(t, testCandidateHasItsSignals) }

func testCandidateHasItsSignals(t *testing.T) {
	w := newWorld(t, shop(daily("quota", 100)))
	w.must(starting(shop(daily("quota", 100, "adapt: {signal: orders, control: aimd, latency: 250ms}")), 50))
	if _, ok := policy.FindSignal(w.set.Snapshot.Signals(), "shop", "orders"); !ok {
		t.Errorf("signals %v lack the candidate's", w.set.Snapshot.Signals())
	}
}

func TestListOfACandidateIsInUse(t *testing.T) { synctest.Test(t, testListOfACandidateIsInUse) }

func testListOfACandidateIsInUse(t *testing.T) {
	w := newWorld(t, shop(daily("quota", 100)))
	w.must(state.Change{Records: []*weirv1.RecordChange{{What: &weirv1.RecordChange_List{List: []byte(`{"domain":"shop","name":"bots","attribute":"user"}`)}}}})
	w.must(starting(shop(daily("quota", 1, "match: {user: {list: bots}}")), 0))
	remove := state.Change{Records: []*weirv1.RecordChange{{What: &weirv1.RecordChange_RemoveList{RemoveList: &weirv1.RecordName{Domain: "shop", Name: "bots"}}}}}
	if err := w.commit(remove); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("removing the list: %v", err)
	}
	w.must(w.moving(abort))
	w.must(remove)
}

func TestRefusals(t *testing.T) { synctest.Test(t, testRefusals) }

func testRefusals(t *testing.T) {
	current, candidate := shop(daily("quota", 100)), shop(daily("quota", 50))
	w := newWorld(t, current)
	refused := func(c state.Change, kind error, says string) {
		t.Helper()
		if err := w.commit(c); !errors.Is(err, kind) || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
	refused(starting(current, 0), state.ErrInvalid, "change nothing")
	refused(starting(shop(), 0), state.ErrInvalid, "cannot empty")
	refused(starting(candidate+"clients: {attribute: user}", 0), state.ErrInvalid, "clients.attribute")
	refused(starting(candidate, 50, 101), state.ErrInvalid, "stages")
	w.must(starting(candidate, 0, 25))
	refused(applying(candidate), state.ErrRollout, "rollout 2 of domain shop")
	refused(starting(candidate, 0), state.ErrRollout, "rollout 2 of domain shop")
	w.must(applying("domain: other\npolicies: [" + daily("quota", 1) + "]"))
	lateStep, lateAbort := w.moving(step), w.moving(abort)
	w.must(w.moving(step))
	refused(lateStep, state.ErrRollout, "reached stage 25")
	w.must(lateAbort)
	w.must(starting(candidate, 0))
	refused(lateAbort, state.ErrRollout, "has ended")
}

func TestComparingAllocatesNothing(t *testing.T) { synctest.Test(t, testComparingAllocatesNothing) }

func testComparingAllocatesNothing(t *testing.T) {
	w := newWorld(t, shop(daily("quota", 100)))
	w.must(starting(shop(daily("quota", 50)), 50))
	r := user(1)
	if n := testing.AllocsPerRun(200, func() { w.check(r) }); n != 0 {
		t.Errorf("%v allocations a check, want none", n)
	}
}

// BenchmarkCheck measures a local check before and during a rollout that changes its limit.
func BenchmarkCheck(b *testing.B) {
	w, r := newWorld(b, shop(daily("quota", 1e9))), user(1)
	checks := func(b *testing.B) {
		for b.Loop() {
			w.check(r)
		}
	}
	b.Run("before", checks)
	w.must(starting(shop(daily("quota", 5e8)), 50))
	b.Run("during", checks)
}

// A batch that looks large has its limits counted before they are chosen.
func TestRequestsOfALargeBatchAreComparedOnce(t *testing.T) {
	synctest.Test(t, testRequestsOfALargeBatchAreComparedOnce)
}

func testRequestsOfALargeBatchAreComparedOnce(t *testing.T) {
	text := "domain: shop\npolicies:\n"
	for i := range 1200 {
		text += "  - " + daily(fmt.Sprint("p", i), 100) + "\n"
	}
	w := newWorld(t, text)
	w.must(starting(strings.Replace(text, "100/day", "50/day", 1), 0))
	b := limiter.Batch{MaxLimits: 10_000, Requests: slices.Repeat([]limiter.Request{{Domain: "shop"}}, 100)}
	b.Requests[0] = user(0)
	if w.limiter.Check(t.Context(), &b); w.limiter.Meter().Figures("shop", 2).Requests != 100 {
		t.Errorf("%d requests were compared, want 100", w.limiter.Meter().Figures("shop", 2).Requests)
	}
}

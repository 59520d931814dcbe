package limiter_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
)

const sharedCap = `domain: d
policies:
  - {name: tenant, key: [tenant], limits: [{name: share, algorithm: token_bucket, rate: 1/m, burst: 2, borrow: service}]}
  - {name: service, key: [site], limits: [{name: cap, algorithm: token_bucket, rate: 10/m, burst: 10}]}
  - {name: quota, key: [user], limits: [{name: day, algorithm: fixed_window, rate: 3/day}]}
`

func ofTenant(name string, more ...string) limiter.Request {
	return request("d", append([]string{"tenant", name, "site", "s"}, more...)...)
}

// wantAnswers sends a request once for each letter: o if its own limit allows it, b if it borrows, and otherwise the
// first letter of the policy that denies it, in upper case.
func (w *world) wantAnswers(t *testing.T, what string, r limiter.Request, want string) {
	t.Helper()
	got := ""
	for range want {
		switch v := w.check(t, r); {
		case v.Err != nil:
			t.Fatal(v.Err)
		case v.Borrowed:
			got += "b"
		case v.Allowed:
			got += "o"
		default:
			got += strings.ToUpper(v.Limits[v.Deciding].Policy.Name[:1])
		}
	}
	if got != want {
		t.Errorf("%s: got %s, want %s", what, got, want)
	}
}

func TestBorrowingLeavesHalfOfTheCap(t *testing.T) {
	w := newWorld(t, sharedCap)
	w.wantAnswers(t, "the loud tenant", ofTenant("loud"), "oobbbTT")
	if v := w.check(t, ofTenant("loud")); v.Limits[v.Deciding].RetryAfter != 6*time.Second || !v.Limits[1].Allowed {
		t.Errorf("a denial has the limits %+v, want the time until the cap can lend, and no refusal of the cap", v.Limits)
	}
	w.wantAnswers(t, "a quiet tenant", ofTenant("a"), "ooT")
	w.wantAnswers(t, "another", ofTenant("b"), "ooT")
	w.wantAnswers(t, "one more than the cap holds", ofTenant("c"), "oS")
	w.local.Time.Add(int64(time.Minute))
	w.wantAnswers(t, "a minute later, without debt", ofTenant("loud"), "obbbbT")
}

// A borrower is denied just before its retry time, and passes at it.
func TestADeniedBorrowerIsToldTheEarlierTime(t *testing.T) {
	for _, c := range []struct {
		name, cap string
		debt      int64
		want      time.Duration
	}{
		{"the cap lends first", "10/m", 0, 6 * time.Second},
		{"the guarantee has room first", "10/h", 0, time.Minute},
		{"the guarantee is in debt", "10/m", 1, time.Minute},
	} {
		w := newWorld(t, strings.Replace(sharedCap, "10/m", c.cap, 1))
		w.wantAnswers(t, c.name, ofTenant("loud"), "oobbb")
		if c.debt > 0 {
			report := ofTenant("loud")
			report.Intent, report.Hits = bucket.Report, c.debt
			w.check(t, report)
		}
		if got := retryAfter(w.check(t, ofTenant("loud"))); got != c.want {
			t.Errorf("%s: retry after %v, want %v", c.name, got, c.want)
		}
		w.local.Time.Add(int64(c.want - ms))
		if got := retryAfter(w.check(t, ofTenant("loud"))); got != ms {
			t.Errorf("%s: retry after %v, want 1ms", c.name, got)
		}
		w.local.Time.Add(int64(ms))
		if !w.check(t, ofTenant("loud")).Allowed {
			t.Errorf("%s: denied at its retry time", c.name)
		}
	}
}

func TestBorrowingExcusesNothingElse(t *testing.T) {
	w := newWorld(t, sharedCap)
	w.wantAnswers(t, "under a quota", ofTenant("a", "user", "u"), "oobQ")
	w.wantAnswers(t, "without the cap", request("d", "tenant", "b"), "ooT")
	large, report, peek := ofTenant("c"), ofTenant("d"), ofTenant("a")
	large.Hits, report.Hits, report.Intent, peek.Peek = 3, 3, bucket.Report, true
	report.Attributes = report.Attributes[:1]
	w.check(t, report)
	if _, err := w.Pause(t.Context(), ofTenant("e"), "tenant", 1); err != nil {
		t.Fatal(err)
	}
	w.wantAnswers(t, "beyond the burst", large, "T")
	w.wantAnswers(t, "in debt", ofTenant("d"), "T")
	w.wantAnswers(t, "paused", ofTenant("e"), "T")
	w.wantAnswers(t, "peeks", peek, "bbb")
	w.wantAnswers(t, "none of these has taken a hit", ofTenant("a"), "bbT")
}

func TestSettlementOfABorrowedRequest(t *testing.T) {
	w := newWorld(t, sharedCap)
	w.wantAnswers(t, "the guarantee", ofTenant("a"), "oo")
	r := ofTenant("a")
	r.Reserve = true
	for _, cost := range []int64{0, 2} {
		v := w.check(t, r)
		if err := w.Settle(t.Context(), v.AppendReservation(nil), cost); err != nil || !v.Borrowed {
			t.Fatalf("borrowed %v, settled with %v", v.Borrowed, err)
		}
	}
	w.wantAnswers(t, "the cap has the cost, and the guarantee neither credit nor debt", ofTenant("a"), "bT")
}

// Envoy sends the tenant and the service as two descriptors.
func TestBorrowingAcrossRequestsThatAreDecidedTogether(t *testing.T) {
	w := newWorld(t, sharedCap)
	for i, want := range "oobbbT" {
		b := limiter.Batch{Together: true, Requests: []limiter.Request{request("d", "site", "s"), request("d", "tenant", "a")}}
		w.Check(t.Context(), &b)
		if v := b.Verdicts[1]; v.Allowed != (want != 'T') || v.Borrowed != (want == 'b') || !b.Verdicts[0].Allowed {
			t.Errorf("call %d: got %+v, want %c", i, b.Verdicts, want)
		}
	}
}

func TestNothingIsBorrowedWhileDegraded(t *testing.T) {
	for what, degrade := range map[string]func(s []bucket.Status){
		"the guarantee":    func(s []bucket.Status) { s[0].Degraded = bucket.Replica },
		"the cap":          func(s []bucket.Status) { s[1].Degraded = bucket.OwnRight },
		"a cold guarantee": func(s []bucket.Status) { s[0].Cold = true },
		"a cold cap":       func(s []bucket.Status) { s[1].Cold = true },
	} {
		w := newWorld(t, sharedCap)
		w.Limiter = limiter.New(limiter.Config{
			Policies: w.snapshot.Load, Clock: w.local,
			Decider: scripted{answer: func(ctx context.Context, b *charge.Batch) {
				w.local.Decide(ctx, b)
				degrade(b.Statuses)
			}},
		})
		w.wantAnswers(t, what, ofTenant("a"), "ooT")
	}
}

func TestAColdQuotaDoesNotStopBorrowing(t *testing.T) {
	w := newWorld(t, sharedCap)
	w.Limiter = limiter.New(limiter.Config{
		Policies: w.snapshot.Load, Clock: w.local,
		Decider: scripted{answer: func(ctx context.Context, b *charge.Batch) {
			w.local.Decide(ctx, b)
			b.Statuses[2].Cold = true
		}},
	})
	w.wantAnswers(t, "while the quota is cold", ofTenant("a", "user", "u"), "oobQ")
}

func TestBorrowingDoesNotAllocate(t *testing.T) {
	w := newWorld(t, sharedCap)
	b := limiter.Batch{Requests: []limiter.Request{ofTenant("a")}}
	allocs := testing.AllocsPerRun(100, func() {
		w.local.Time.Add(int64(7 * time.Second))
		w.Check(t.Context(), &b)
	})
	if allocs > 0 || !b.Verdicts[0].Allowed {
		t.Errorf("got %v allocations, and the verdict %+v", allocs, b.Verdicts[0])
	}
}

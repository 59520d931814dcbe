package limiter_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
)

const costs = `domain: costs
policies:
  - name: tokens
    key: [user]
    limits:
      - {name: hour, algorithm: fixed_window, rate: 100/1h}
      - {name: pace, algorithm: token_bucket, rate: 50/s, burst: 200}
  - name: jobs
    match: {path: /jobs}
    key: [job]
    limits:
      - {name: running, algorithm: concurrency, permits: 3}
`

// left returns what remains of a user's hour.
func left(t *testing.T, w *world, user string) int64 {
	t.Helper()
	r := request("costs", "user", user)
	r.Peek = true
	v := w.check(t, r)
	if v.Err != nil {
		t.Fatal(v.Err)
	}
	return v.Limits[0].Remaining
}

// together decides requests as one and returns the errors, or "ok" and "over".
func together(t *testing.T, w *world, requests ...limiter.Request) string {
	t.Helper()
	b := &limiter.Batch{Requests: requests, Together: true}
	w.Check(t.Context(), b)
	var got []string
	for i := range b.Verdicts {
		switch v := &b.Verdicts[i]; {
		case v.Err != nil:
			got = append(got, "error")
		case v.Allowed:
			got = append(got, "ok")
		default:
			got = append(got, "over")
		}
	}
	return strings.Join(got, " ")
}

// Requests decided together are all taken or none, and each has a verdict of its own.
func TestTogether(t *testing.T) {
	w := newWorld(t, costs)
	ask := func(user string, hits int64) limiter.Request {
		r := request("costs", "user", user)
		r.Hits = hits
		return r
	}
	for _, s := range []struct {
		name     string
		requests []limiter.Request
		want     string
		a, b     int64 // left afterwards
	}{
		{"both fit", []limiter.Request{ask("a", 60), ask("b", 10)}, "ok ok", 40, 90},
		{"one does not", []limiter.Request{ask("b", 10), ask("a", 41)}, "ok over", 40, 90},
		{"two of one key add up", []limiter.Request{ask("a", 30), ask("b", 1), ask("a", 30)}, "ok ok over", 40, 90},
		{"an invalid one", []limiter.Request{ask("a", 1), ask("b", -1)}, "error error", 40, 90},
		{"one that no policy names", []limiter.Request{ask("a", 1), request("costs", "path", "/"), ask("b", 1)}, "ok ok ok", 39, 89},
		{"none", nil, "", 39, 89},
	} {
		if got := together(t, w, s.requests...); got != s.want {
			t.Errorf("%s: %s, want %s", s.name, got, s.want)
		}
		if a, b := left(t, w, "a"), left(t, w, "b"); a != s.a || b != s.b {
			t.Errorf("%s: %d and %d are left, want %d and %d", s.name, a, b, s.a, s.b)
		}
	}
	report := ask("b", 200)
	report.Intent = bucket.Report
	if got := together(t, w, ask("a", 40), report); got != "over ok" || left(t, w, "b") != 0 {
		t.Errorf("a report beside a refusal: %s, %d are left, want it counted", got, left(t, w, "b"))
	}
	many := make([]limiter.Request, limiter.MaxTogether+1)
	for i := range many {
		many[i] = ask("c", 1)
	}
	if got := together(t, w, many...); strings.Contains(got, "ok") || left(t, w, "c") != 100 {
		t.Errorf("%d requests together: %s", len(many), got)
	}
	if got := together(t, w, many[1:]...); strings.Contains(got, "o o") || left(t, w, "c") != 36 {
		t.Errorf("%d requests together: %s, %d are left", len(many)-1, got, left(t, w, "c"))
	}
}

func TestReportsAndRefunds(t *testing.T) {
	w := newWorld(t, costs)
	r := request("costs", "user", "a")
	do := func(intent bucket.Intent, hits int64) *limiter.Verdict {
		t.Helper()
		r.Intent, r.Hits = intent, hits
		v := w.check(t, r)
		if v.Err != nil || intent != bucket.Ask && (!v.Allowed || v.Reason != limiter.OK) {
			t.Fatalf("intent %d of %d hits: %+v", intent, hits, v)
		}
		return v
	}
	do(bucket.Ask, 90)
	if v := do(bucket.Report, 30); v.Limits[v.Deciding].Remaining != 0 {
		t.Errorf("120 of 100: %+v", v.Limits)
	}
	r.NoHits = true
	if v := do(bucket.Ask, 0); v.Allowed || v.Reason != limiter.Limited {
		t.Errorf("no hits in debt: %+v", v)
	}
	r.NoHits = false
	do(bucket.Return, 25)
	if got := left(t, w, "a"); got != 5 {
		t.Errorf("%d are left after 90 + 30 - 25, want 5", got)
	}
	r.NoHits = true
	if v := do(bucket.Ask, 0); !v.Allowed || left(t, w, "a") != 5 {
		t.Errorf("no hits without debt: %+v", v)
	}
	r.NoHits = false
	do(bucket.Return, 1000)
	if got := left(t, w, "a"); got != 100 {
		t.Errorf("%d are left after all was given back, want 100", got)
	}

	r = request("costs", "job", "a", "path", "/jobs") // meets permits alone
	for name, change := range map[string]func(*limiter.Request){
		"a report of permits":  func(r *limiter.Request) { r.Intent = bucket.Report },
		"a refund of permits":  func(r *limiter.Request) { r.Intent = bucket.Return },
		"a report and a peek":  func(r *limiter.Request) { r.Intent, r.Peek = bucket.Report, true },
		"a refund and reserve": func(r *limiter.Request) { r.Intent, r.Reserve = bucket.Return, true },
	} {
		bad := r
		change(&bad)
		if v := w.check(t, bad); v.Err == nil || v.Err.Code != limiter.InvalidArgument {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

// A reserved request costs in the end what it is settled with.
func TestSettle(t *testing.T) {
	w := newWorld(t, costs)
	reserve := func(user string, hits int64) []byte {
		t.Helper()
		r := request("costs", "user", user)
		r.Reserve, r.Hits = true, hits
		v := w.check(t, r)
		if v.Err != nil || !v.Allowed {
			t.Fatalf("reserve %d: %+v", hits, v)
		}
		return v.AppendReservation(nil)
	}
	settle := func(reservation []byte, hits int64) {
		t.Helper()
		if len(reservation) > 2048 {
			t.Errorf("a reservation of %d bytes", len(reservation))
		}
		if err := w.Settle(t.Context(), reservation, hits); err != nil {
			t.Fatal(err)
		}
	}
	settle(reserve("a", 70), 40)
	if got := left(t, w, "a"); got != 60 {
		t.Errorf("70 reserved, 40 spent: %d are left, want 60", got)
	}
	settle(reserve("a", 60), 90)
	if got := left(t, w, "a"); got != 0 {
		t.Errorf("60 more reserved, 90 spent: %d are left, want 0", got)
	}
	r := request("costs", "user", "a")
	r.Intent, r.Hits = bucket.Return, 31 // 30 in debt
	if v := w.check(t, r); v.Limits[0].Remaining != 1 {
		t.Errorf("%d are left after 31 came back, want 1: the debt was 30", v.Limits[0].Remaining)
	}
	old := reserve("b", 50)
	w.local.Time.Add(int64(time.Hour))
	reserve("b", 10)
	settle(old, 0)
	if got := left(t, w, "b"); got != 90 {
		t.Errorf("%d are left: a window that ended gave hits back to the next", got)
	}
	free := request("nowhere", "user", "a")
	free.Reserve = true
	settle(w.check(t, free).AppendReservation(nil), 5) // no limit applies: nothing is to be settled
}

// Settle accepts any bytes as a reservation without a panic, and its errors name the
// field that is wrong.
func FuzzSettle(f *testing.F) {
	w := newWorld(f, costs)
	r := request("costs", "user", "a")
	r.Reserve, r.Hits = true, 7
	f.Add(w.check(f, r).AppendReservation(nil), int64(5))
	f.Add([]byte{1}, int64(0))
	f.Add([]byte{1, 5, 1, 2, 3}, int64(9))
	f.Fuzz(func(t *testing.T, reservation []byte, hits int64) {
		if err := w.Settle(t.Context(), reservation, hits); err != nil && !strings.Contains(err.Error(), ": ") {
			t.Errorf("an error without its field: %v", err)
		}
	})
}

// A settlement finds its hits in a sliding log by their time, so the cancel of another reservation must leave them there.
func TestCancelByIDLeavesLaterEntriesOfALog(t *testing.T) {
	for _, algorithm := range []string{"sliding_log", "sliding_window"} {
		w := newWorld(t, "domain: costs\npolicies: [{name: log, key: [user], limits: [{algorithm: "+algorithm+", rate: 7/h}]}]\n")
		r := request("costs", "user", "a")
		r.Hits, r.Reserve = 3, true
		first, second := r, r
		first.ReservationID, second.ReservationID = "x", "y"
		overtaking := request("costs", "user", "a")
		w.check(t, overtaking)
		w.local.Time.Add(-int64(time.Millisecond)) // the entry of first gets the time of that check
		w.check(t, first)
		w.local.Time.Add(int64(time.Second))
		later := w.check(t, second).AppendReservation(nil)
		first.Intent = bucket.Return
		w.check(t, first)
		if err := w.Settle(t.Context(), later, 1); err != nil || left(t, w, "a") != 5 {
			t.Errorf("%s: %d are left, want 5; the error is %v", algorithm, left(t, w, "a"), err)
		}
	}
}

func TestCancelByID(t *testing.T) {
	w := newWorld(t, costs)
	named := func(id string, change func(*limiter.Request)) *limiter.Verdict {
		r := request("costs", "user", "a")
		r.Hits, r.Reserve, r.ReservationID = 30, true, id
		change(&r)
		return w.check(t, r)
	}
	reserve, cancel := func(*limiter.Request) {}, func(r *limiter.Request) { r.Intent = bucket.Return }
	for i, step := range []struct {
		id     string
		change func(*limiter.Request)
		left   int64
	}{
		{"x", reserve, 70}, {"y", reserve, 40}, {"x", cancel, 70}, {"x", cancel, 70}, {"z", cancel, 70}, {"z", reserve, 70},
	} {
		if v := named(step.id, step.change); v.Err != nil || left(t, w, "a") != step.left {
			t.Errorf("step %d: %d are left, want %d; the error is %v", i, left(t, w, "a"), step.left, v.Err)
		}
	}
	for i, change := range []func(*limiter.Request){
		func(r *limiter.Request) { r.Reserve = false },
		func(r *limiter.Request) { r.Peek = true },
		func(r *limiter.Request) { r.IdempotencyKey = "k" },
		func(r *limiter.Request) { r.ReservationID = strings.Repeat("x", 256) },
	} {
		if v := named("w", change); v.Err == nil || v.Err.Field != "reservation_id" {
			t.Errorf("bad request %d: got the error %v, want one of reservation_id", i, v.Err)
		}
	}
}

func TestCorrectionBringsTheFirstBillAlong(t *testing.T) {
	w := newWorld(t, costs)
	first := limiter.Bill{Costs: map[string]float64{"": 40}}
	second := limiter.Bill{Costs: map[string]float64{"": 10}, Revision: 1, Previous: first.Costs}
	for user, bills := range map[string][]limiter.Bill{"in order": {first, second}, "alone": {second}, "early": {second, first, second}} {
		r := request("costs", "user", user)
		r.Hits, r.Reserve = 70, true
		reservation := w.check(t, r).AppendReservation(nil)
		for _, bill := range bills {
			if _, err := w.SettleBill(t.Context(), reservation, bill); err != nil {
				t.Fatal(err)
			}
		}
		if got := left(t, w, user); got != 90 {
			t.Errorf("%s: %d are left, want 90", user, got)
		}
	}
}

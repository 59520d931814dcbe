package limiter_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/test/errtest"
)

func oneLimit(limit string) string {
	return "domain: d\npolicies:\n  - {name: p, key: [user], limits: [" + limit + "]}\n"
}

// The clock of a world stands 20 s after a full minute.
func TestLateReports(t *testing.T) {
	for _, c := range []struct {
		limit     string
		hits      int64
		age       float64
		remaining int64
		reset     time.Duration
	}{
		{"{algorithm: token_bucket, rate: 10/10s}", 8, 3, 5, 5 * time.Second},
		{"{algorithm: token_bucket, rate: 10/10s}", 8, 9, 10, 0},
		{"{algorithm: token_bucket, rate: 10/10s}", 500, 1, 0, 10 * time.Second}, // no debt
		{"{algorithm: leaky_bucket, rate: 10/10s}", 500, 11, 10, 0},
		{"{algorithm: fixed_window, rate: 10/1m}", 4, 19, 6, 40 * time.Second},
		{"{algorithm: fixed_window, rate: 10/1m}", 4, 21, 10, 0},
		{"{algorithm: sliding_log, rate: 10/1m}", 4, 45, 6, 15 * time.Second},
		{"{algorithm: sliding_log, rate: 10/1m}", 4, 61, 10, 0},
		{"{algorithm: sliding_window, rate: 100/1m}", 30, 10, 70, 50 * time.Second},
		{"{algorithm: sliding_window, rate: 100/1m}", 30, 61, 100, 0},
	} {
		w := newWorld(t, oneLimit(c.limit))
		r := request("d", "user", "ann")
		r.Hits, r.Age, r.IdempotencyKey = c.hits, c.age, "once"
		for range 2 {
			v := w.check(t, r)
			if v.Err != nil {
				t.Fatalf("%+v: %v", c, v.Err)
			}
			if got := v.Limits[0]; !v.Allowed || got.Remaining != c.remaining || got.Reset != c.reset {
				t.Errorf("%+v: got %+v", c, got.Status)
			}
		}
	}
}

func TestLateReportIsBookedOnItsDay(t *testing.T) {
	w := newWorld(t, "domain: d\npolicies:\n  - {name: p, key: [user], meter: true, limits: [{algorithm: token_bucket, rate: 1/s}]}\n")
	r := request("d", "user", "ann")
	r.Hits, r.Age, r.IdempotencyKey = 7, (48 * time.Hour).Seconds(), "once"
	if v := w.check(t, r); v.Err != nil {
		t.Fatal(v.Err)
	}
	want := bucket.DayOf(time.Unix(0, start).UTC()) - 2
	if got := w.check(t, r).Limits[0].Day(); got != want {
		t.Errorf("booked on day %d, want %d", got, want)
	}
}

func TestReportOfSeveralRequests(t *testing.T) {
	for _, c := range []struct {
		cost       string
		hits, want int64
	}{{"", 7, 7}, {"", 0, 0}, {", cost: 2", 7, 6}, {", cost: {attribute: tokens}", 7, 30}, {", cost: {attribute: other}", 7, 7}} {
		w := newWorld(t, oneLimit("{algorithm: fixed_window, rate: 100/1h"+c.cost+"}"))
		r := request("d", "user", "ann", "tokens", "10")
		r.Intent, r.Hits, r.Requests = bucket.Report, c.hits, 3
		if v := w.check(t, r); v.Err != nil || 100-v.Limits[0].Remaining != c.want {
			t.Errorf("%+v: got %+v", c, v)
		}
	}
}

func TestBadLateReports(t *testing.T) {
	w := newWorld(t, oneLimit("{algorithm: fixed_window, rate: 100/1h}"))
	for want, change := range map[string]func(*limiter.Request){
		"with an idempotency_key": func(r *limiter.Request) { r.IdempotencyKey = "" },
		"or a refund with":        func(r *limiter.Request) { r.Intent, r.IdempotencyKey = bucket.Return, "" },
		"from 0 to 604800":        func(r *limiter.Request) { r.Age = 604801 },
		"cannot be combined":      func(r *limiter.Request) { r.Peek = true },
		"several requests":        func(r *limiter.Request) { r.Age, r.IdempotencyKey, r.Requests = 0, "", 2 },
	} {
		r := request("d", "user", "ann")
		r.Age, r.IdempotencyKey = 1, "once"
		change(&r)
		if v := w.check(t, r); v.Err == nil || !strings.Contains(v.Err.Message, want) {
			t.Errorf("got %v, want an error with %q", v.Err, want)
		}
	}
}

func TestDescription(t *testing.T) {
	w := newWorld(t, `domain: d
policies:
  - {name: trial, key: [user], mode: shadow, limits: [{algorithm: fixed_window, rate: 1/1h}]}
  - name: api
    match: {path: /api/**, client_ip: 10.0.0.0/8}
    key: [user]
    limits:
      - {name: day, algorithm: fixed_window, rate: 100/1d, cost: {attribute: tokens}}
      - {name: pace, algorithm: token_bucket, rate: 5/s, cost: 1}
`)
	r := request("d", "user", "ann", "path", "/api/a", "client_ip", "10.0.0.1")
	if v := w.check(t, r); v.Description != nil {
		t.Errorf("got %+v without asking for it", v.Description)
	}
	r.Describe = true
	got, err := json.Marshal(w.check(t, r).Description.Policies)
	want := `[{"name":"api","group":"d/api","key":["user"],"match":{"path":"/api/.*|/api"},"partial":true,"depends_on":["client_ip"],` +
		`"limits":[{"place":2,"limit":100,"window":86400,"weights":{"tokens":1}},{"place":0,"limit":5,"window":1,"fixed_cost":1}]}]`
	if err != nil || string(got) != want {
		t.Errorf("got %s, %v\nwant %s", got, err, want)
	}
}

func TestResetOfAnInlineLimit(t *testing.T) {
	w := newWorld(t, oneLimit("{algorithm: fixed_window, rate: 100/1h}"))
	for i, policy := range []string{"", limiter.InlinePolicy} {
		key := fmt.Sprint("user ", i)
		r := inline("login", key, bucket.Limit{Algorithm: bucket.SlidingLog, Count: 3, Period: time.Minute})
		r.Hits = 3
		w.check(t, r)
		limits, err := w.Reset(t.Context(), request(r.Domain, "key", key, "name", "login"), policy)
		if v := w.check(t, r); err != nil || len(limits) != 1 || !v.Allowed {
			t.Errorf("policy %q: reset %d limits, %v; then allowed is %v", policy, len(limits), err, v.Allowed)
		}
	}
	if _, err := w.Reset(t.Context(), request("d", "key", "ann"), limiter.InlinePolicy); !errtest.Contains(err, "give name and key") {
		t.Errorf("a reset without the name was accepted, or the error is wrong: %v", err)
	}
}

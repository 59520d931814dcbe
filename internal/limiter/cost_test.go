package limiter_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/test/errtest"
)

const tokens = `domain: llm
policies:
  - name: user
    key: [user]
    limits:
      - {name: calls, algorithm: fixed_window, rate: 10/1h, cost: 1}
      - {name: tokens, algorithm: fixed_window, rate: 1000/1h, cost: {attribute: tokens}}
      - {name: bytes, algorithm: fixed_window, rate: 5000/1h}
`

// Each limit of a policy may count something else of a request.
func TestCost(t *testing.T) {
	w := newWorld(t, tokens)
	remaining := func(r limiter.Request, calls, tokens, bytes int64) []byte {
		t.Helper()
		v := w.check(t, r)
		if v.Err != nil || !v.Allowed {
			t.Fatalf("%+v", v)
		}
		if l := v.Limits; l[0].Remaining != calls || l[1].Remaining != tokens || l[2].Remaining != bytes {
			t.Errorf("%d calls, %d tokens and %d bytes are left, want %d, %d and %d", l[0].Remaining, l[1].Remaining, l[2].Remaining, calls, tokens, bytes)
		}
		return v.AppendReservation(nil)
	}
	r := request("llm", "user", "a", "tokens", "300")
	r.Hits = 2000
	remaining(r, 9, 700, 3000)
	r = request("llm", "user", "a")
	r.Hits = 50
	remaining(r, 8, 650, 2950) // without the attribute a request costs its hits
	r.Reserve = true
	if err := w.Settle(t.Context(), remaining(r, 7, 600, 2900), 20); err != nil { // the call stays a call
		t.Error(err)
	}
	r.Reserve, r.Peek = false, true
	remaining(r, 7, 630, 2930)
	for _, bad := range []string{"many", "-1", "1.5", "1000000001"} {
		if v := w.check(t, request("llm", "user", "a", "tokens", bad)); v.Err == nil || v.Err.Code != limiter.InvalidArgument {
			t.Errorf("%s tokens: %+v", bad, v)
		}
	}
}

// The first refusal of a limit that blocks lasts as long as it says.
func TestBlock(t *testing.T) {
	w := newWorld(t, `domain: site
policies:
  - name: per-address
    key: [client_ip]
    limits: [{algorithm: sliding_log, rate: 30/1m, block: 10m}]
`)
	r := request("site", "client_ip", "203.0.113.7")
	for range 30 {
		w.check(t, r)
	}
	w.local.Time.Add(int64(20 * time.Second))
	if v := w.check(t, r); v.Allowed || v.Limits[0].RetryAfter != 10*time.Minute {
		t.Errorf("request 31: %+v, want to wait for 600 s", v.Limits)
	}
	w.local.Time.Add(int64(10*time.Minute - time.Microsecond))
	if v := w.check(t, r); v.Allowed || v.Limits[0].RetryAfter != time.Microsecond {
		t.Errorf("a moment before it ends: %+v", v.Limits)
	}
	w.local.Time.Add(int64(time.Microsecond))
	if v := w.check(t, r); !v.Allowed {
		t.Errorf("ten minutes after: %+v", v.Limits)
	}
}

const twoCosts = `domain: llm
policies:
  - name: user
    key: [user]
    limits:
      - {name: in, algorithm: fixed_window, rate: 1000/1h, cost: {attribute: input}}
      - {name: out, algorithm: fixed_window, rate: 1000/1h, cost: {attribute: output}}
      - {name: calls, algorithm: fixed_window, rate: 1000/1h}
      - {name: running, algorithm: concurrency, permits: 2, cost: 1}
`

func TestSettleSeveralCosts(t *testing.T) {
	type costs = map[string]int64
	for _, row := range []struct {
		costs   costs
		refused bool
		used    [3]int64
	}{
		{costs{"": 50}, true, [3]int64{200, 400, 1}},
		{costs{"": 0}, false, [3]int64{0, 0, 0}},
		{costs{"output": 50}, false, [3]int64{200, 50, 1}},
		{costs{"input": 300, "output": 0, "": 2}, false, [3]int64{300, 0, 2}},
		{costs{"input": 1, "output": 2, "images": 3}, false, [3]int64{1, 2, 1}},
		{costs{"input": 1, "outptu": 2}, true, [3]int64{200, 400, 1}},
		{costs{"input": 1, "output": -1}, true, [3]int64{200, 400, 1}},
		{costs{}, true, [3]int64{200, 400, 1}},
	} {
		w := newWorld(t, twoCosts)
		r := request("llm", "user", "a", "input", "200", "output", "400")
		r.Reserve = true
		v := w.check(t, r)
		if v.Err != nil || !v.Limits[3].HasPermit() {
			t.Fatalf("a reservation beside a concurrency limit: %+v", v)
		}
		if err := w.SettleCosts(t.Context(), v.AppendReservation(nil), row.costs); !errtest.ContainsIf(row.refused, err, "one number cannot settle", "costs: ") {
			t.Errorf("%v: %v, want refused = %v", row.costs, err, row.refused)
		}
		r.Reserve, r.Peek = false, true
		l := w.check(t, r).Limits
		if got := [3]int64{1000 - l[0].Remaining, 1000 - l[1].Remaining, 1000 - l[2].Remaining}; got != row.used {
			t.Errorf("%v: %v are used, want %v", row.costs, got, row.used)
		}
	}
}

// A shadow policy with another cost neither refuses a settlement nor takes its number.
func TestSettleBesideAShadow(t *testing.T) {
	w := newWorld(t, `domain: llm
policies:
  - {name: a, key: [user], limits: [{algorithm: fixed_window, rate: 1000/1h, cost: {attribute: output}}]}
  - {name: b, mode: shadow, key: [user], limits: [{algorithm: fixed_window, rate: 1000/1h, cost: {attribute: input}}]}
`)
	r := request("llm", "user", "a", "input", "200", "output", "400")
	r.Reserve = true
	if err := w.Settle(t.Context(), w.check(t, r).AppendReservation(nil), 50); err != nil {
		t.Fatal(err)
	}
	r.Reserve, r.Peek = false, true
	if l := w.check(t, r).Limits; l[0].Remaining != 950 || l[1].Remaining != 800 {
		t.Errorf("%d and %d are left, want 950 and 800", l[0].Remaining, l[1].Remaining)
	}
}

func TestReportBesidePermits(t *testing.T) {
	w := newWorld(t, twoCosts)
	r := request("llm", "user", "a", "input", "200", "output", "400")
	r.SetIntent(true, false)
	if v := w.check(t, r); v.Err != nil || len(v.Limits) != 3 || v.Limits[1].Remaining != 600 {
		t.Errorf("%+v, want three limits counted, and no permit", v)
	}
}

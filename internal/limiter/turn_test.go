package limiter_test

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
)

const provider = `domain: out
policies:
  - name: provider
    key: [host]
    limits:
      - {name: calls, algorithm: leaky_bucket, rate: 10/s, cost: 1}
      - {name: tokens, algorithm: token_bucket, rate: 100/s, burst: 500, cost: {attribute: tokens}}
  - {name: budget, group: budget, key: [payer], limits: [{name: day, algorithm: fixed_window, rate: 2000/day, cost: {attribute: tokens}}]}
  - {name: cap, group: cap, key: [site], limits: [{name: all, algorithm: token_bucket, rate: 1000/s}]}
  - {name: jobs, group: jobs, key: [job], limits: [{name: running, algorithm: concurrency, permits: 2, ttl: 2s}]}
  - {name: strict, group: strict, key: [user], limits: [{algorithm: token_bucket, rate: 1/s, block: 1m}]}
`

const ms = time.Millisecond

func call(tokens int, maxWait time.Duration, more ...string) limiter.Request {
	r := request("out", append([]string{"host", "h", "tokens", strconv.Itoa(tokens)}, more...)...)
	r.MaxWait = maxWait
	return r
}

// book fails the test unless a request gets its turn after want.
func (w *world) book(t *testing.T, r limiter.Request, want time.Duration) *limiter.Verdict {
	t.Helper()
	v := w.check(t, r)
	if v.Err != nil || !v.Allowed || v.Wait != want {
		t.Fatalf("%v: allowed %v with a wait of %v and error %v, want a turn in %v", r.Attributes, v.Allowed, v.Wait, v.Err, want)
	}
	return v
}

func (w *world) giveBack(t *testing.T, v *limiter.Verdict) {
	t.Helper()
	turn := v.AppendTurn(nil)
	for range 2 { // the repetition changes nothing
		if err := w.Settle(t.Context(), turn, 0); err != nil {
			t.Fatal(err)
		}
	}
}

func retryAfter(v *limiter.Verdict) time.Duration {
	if v.Deciding < 0 {
		return v.BlockedFor
	}
	return v.Limits[v.Deciding].RetryAfter
}

func TestTurnsKeepThePaceOfEachBucket(t *testing.T) {
	w := newWorld(t, provider)
	w.book(t, call(500, time.Minute), 0)
	w.book(t, call(300, time.Minute), 3*time.Second)
	w.book(t, call(1, time.Minute), 3100*ms) // the tokens would be there after 3,010 ms
	if v := w.check(t, call(500, 5*time.Second)); v.Allowed || retryAfter(v) != 8010*ms {
		t.Errorf("beyond max_wait: allowed %v, retry after %v; want a denial with the time until the turn, 8.01s", v.Allowed, retryAfter(v))
	}
	if v := w.check(t, call(501, time.Minute)); v.Allowed || retryAfter(v) != bucket.Never {
		t.Errorf("beyond the burst: allowed %v, retry after %v; want never", v.Allowed, retryAfter(v))
	}
	if v := w.check(t, call(1, 0)); v.Allowed {
		t.Error("a plain check has overtaken the booked turns")
	}
	peek := call(1, time.Minute)
	peek.Peek = true
	w.book(t, peek, 3200*ms)
	w.book(t, call(1, time.Minute), 3200*ms)
}

func TestUnusedTurn(t *testing.T) {
	for _, reserve := range []bool{false, true} {
		w := newWorld(t, provider)
		paid := func(tokens int) limiter.Request {
			r := call(tokens, time.Minute, "payer", "p")
			r.Reserve = reserve
			return r
		}
		w.book(t, paid(500), 0)
		first, second := w.book(t, paid(100), time.Second), w.book(t, paid(400), 5*time.Second)
		w.giveBack(t, second)
		third := w.book(t, paid(1), 1100*ms) // as if the second had never been booked
		w.giveBack(t, first)
		v := w.book(t, paid(1), 100*ms) // in the time of the first
		if left := v.Limits[2].Remaining; left != 2000-502 {
			t.Errorf("reserve %v: %d of the quota are left, want 1498", reserve, left)
		}
		if err := w.Settle(t.Context(), third.AppendTurn(nil), 7); err == nil || !strings.Contains(err.Error(), "only be given back") {
			t.Errorf("a turn with a cost: %v, want it refused", err)
		}
	}
}

// A caller can give up while its answer is on the way, also if that answer has no wait.
func TestUnusedTurnWithoutAWait(t *testing.T) {
	w := newWorld(t, provider)
	paid := call(500, time.Minute, "payer", "p")
	w.giveBack(t, w.book(t, paid, 0))
	if left := w.book(t, paid, 0).Limits[2].Remaining; left != 1500 {
		t.Errorf("%d of the quota are left, want 1500", left)
	}
	permit := request("out", "job", "j")
	permit.MaxWait = time.Minute
	if turn := w.book(t, permit, 0).AppendTurn(nil); len(turn) > 0 {
		t.Errorf("a request that has only taken a permit got the turn %q", turn)
	}
	if turn := w.check(t, call(500, time.Second, "payer", "p")).AppendTurn(nil); len(turn) > 0 {
		t.Errorf("a request that was denied got the turn %q", turn)
	}
}

func TestNoTurnIsBookedIntoAnotherPolicy(t *testing.T) {
	for _, shared := range []string{"site", "job"} {
		w := newWorld(t, provider)
		w.book(t, call(1, time.Minute, shared, "s"), 0)
		if v := w.check(t, call(1, time.Minute, shared, "s")); v.Allowed || retryAfter(v) != 100*ms {
			t.Errorf("beside a policy by %s: allowed %v, retry after %v; want a denial for 100ms", shared, v.Allowed, retryAfter(v))
		}
		w.local.Time.Add(int64(100 * ms))
		w.book(t, call(1, time.Minute, shared, "s"), 0)
	}
}

func TestPause(t *testing.T) {
	w := newWorld(t, provider)
	pause := func(policy string, seconds float64, want time.Duration) {
		t.Helper()
		if left, err := w.Pause(t.Context(), call(1, 0), policy, seconds); err != nil || left != want {
			t.Fatalf("Pause(%q, %v) = %v, %v; want %v", policy, seconds, left, err, want)
		}
	}
	reserve := call(100, 0)
	reserve.Reserve = true
	reservation := w.book(t, reserve, 0).AppendReservation(nil)
	pause("", 0, 0)
	for range 20 {
		pause("provider", 30, 30*time.Second)
	}
	pause("provider", 5, 30*time.Second)
	if err := w.Settle(t.Context(), reservation, 10); err != nil {
		t.Fatal(err)
	}
	if v := w.check(t, request("out", "host", "other", "tokens", "1")); !v.Allowed {
		t.Error("another key is paused too")
	}
	if v := w.check(t, call(1, 0)); v.Allowed || retryAfter(v) != 30*time.Second {
		t.Errorf("after a settlement: allowed %v, retry after %v; want a denial for 30s", v.Allowed, retryAfter(v))
	}
	w.book(t, call(1, time.Minute), 30*time.Second)
	w.giveBack(t, w.book(t, call(1, time.Minute), 30100*ms))
	pause("", 0, 30*time.Second)
	w.local.Time.Add(int64(30 * time.Second))
	pause("", 0, 0)

	if _, err := w.Pause(t.Context(), request("out", "payer", "p"), "budget", 2); err != nil {
		t.Fatal(err)
	}
	if v := w.check(t, call(1, time.Minute, "payer", "p")); v.Allowed || retryAfter(v) != 2*time.Second {
		t.Errorf("a paused window: allowed %v, retry after %v; want a denial for 2s", v.Allowed, retryAfter(v))
	}
}

func TestBadWaitsAndPauses(t *testing.T) {
	w := newWorld(t, provider)
	for _, c := range []struct {
		policy  string
		seconds float64
		want    string
	}{
		{"provider", 3601, "seconds"}, {"provider", -1, "seconds"}, {"provider", math.NaN(), "seconds"},
		{"", 1, "policy: is missing"}, {"none", 1, "no policy"}, {"budget", 1, "payer"}, {"strict", 1, "field block"},
	} {
		if _, err := w.Pause(t.Context(), call(1, 0, "user", "u"), c.policy, c.seconds); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Pause(%q, %v): %v, want an error with %q", c.policy, c.seconds, err, c.want)
		}
	}
	report, notANumber := call(1, time.Second), call(1, 0)
	report.Intent = bucket.Report
	notANumber.SetMaxWait(math.NaN())
	for _, r := range []limiter.Request{report, notANumber} {
		if v := w.check(t, r); v.Err == nil || v.Err.Field != "max_wait" {
			t.Errorf("%+v: error %v, want one of max_wait", r, v.Err)
		}
	}
}

func TestRenew(t *testing.T) {
	w := newWorld(t, provider)
	acquire := func() [][]byte {
		return [][]byte{w.book(t, request("out", "job", "j"), 0).Limits[0].AppendPermit(nil)}
	}
	renew := func(permits [][]byte, want time.Duration) {
		t.Helper()
		if ttl, err := w.Renew(t.Context(), permits); err != nil || ttl != want {
			t.Fatalf("Renew = %v, %v; want %v", ttl, err, want)
		}
	}
	kept := acquire()
	w.local.Time.Add(int64(ms))
	dead := acquire()
	for range 6 {
		w.local.Time.Add(int64(time.Second))
		renew(kept, 2*time.Second)
	}
	renew(dead, 0)
	renew(append(dead, kept...), 0)
	acquire()
	if v := w.check(t, request("out", "job", "j")); v.Allowed {
		t.Error("a third permit was given: the renewed one has expired")
	}
	if n, err := w.Release(t.Context(), kept); n != 1 || err != nil {
		t.Errorf("Release = %d, %v; want 1", n, err)
	}
	renew(kept, 0)
}

package client_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/testenv"
)

func inlineRequest(key, algorithm string, count uint64, period time.Duration) client.Request {
	return client.Request{Domain: "outage", Limit: &client.Limit{Name: "code", Key: []byte(key), Algorithm: algorithm, Count: count, Period: period}}
}

func (o *outage) check(t *testing.T, r client.Request) client.Verdict {
	t.Helper()
	v, err := o.local.Check(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// Two keys get the same checks before and during an outage. One of them also gets peeks under other numbers.
func TestPeeksChangeNoLocalVerdict(t *testing.T) { bubble.Run(t, testPeeksChangeNoLocalVerdict) }

func testPeeksChangeNoLocalVerdict(t *testing.T) {
	const year = 365 * 24 * time.Hour // no hit comes back during the test
	o, r := newOutage(t), testenv.Rand(t)
	algorithms := []string{"token_bucket", "fixed_window", "sliding_window", "sliding_log"}
	for step := range 16 {
		if step == 6 {
			o.cut(true)
		}
		for _, a := range algorithms {
			peeked, plain := inlineRequest(a+" peeked", a, 60, year), inlineRequest(a+" plain", a, 60, year)
			peeked.Hits = 3 + r.Uint32N(6)
			plain.Hits = peeked.Hits
			got, want := o.check(t, peeked), o.check(t, plain)
			if got.Allowed != want.Allowed || got.Remaining != want.Remaining || got.Local != (step >= 6) {
				t.Fatalf("%s, step %d: got %+v after peeks, want %+v", a, step, got, want)
			}
			peek := inlineRequest(a+" peeked", algorithms[r.IntN(len(algorithms))], 1+r.Uint64N(20), []time.Duration{time.Second, year}[r.IntN(2)])
			peek.Peek = true
			o.check(t, peek)
		}
		time.Sleep(time.Second)
	}
}

// A service may peek before its work, and report the cost afterwards. Only peeks are denied then.
func TestAPeekStaysDeniedInAnOutage(t *testing.T) { bubble.Run(t, testAPeekStaysDeniedInAnOutage) }

func testAPeekStaysDeniedInAnOutage(t *testing.T) {
	o := newOutage(t)
	r := inlineRequest("ann", "sliding_window", 1, time.Hour)
	if _, err := o.admin.Check(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	r.Peek = true
	before := o.check(t, r)
	o.cut(true)
	if during := o.check(t, r); before.Allowed || during.Allowed || !during.Local {
		t.Errorf("got %+v before the outage and %+v in it, want two denials", before, during)
	}
}

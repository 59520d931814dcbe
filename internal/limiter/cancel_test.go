package limiter_test

import (
	"testing"

	"github.com/weir-io/weir/bucket"
)

// Two calls with one id and different attributes each count, and a cancel finds both.
func TestCancelByIDFindsCallsWithOtherAttributes(t *testing.T) {
	w := newWorld(t, costs)
	call := func(intent bucket.Intent, path string) {
		r := request("costs", "user", "a", "job", path)
		r.Hits, r.Reserve, r.ReservationID, r.Intent = 30, true, "x", intent
		if v := w.check(t, r); !v.Allowed || v.Repeated {
			t.Errorf("%s: got %+v, want it allowed and not repeated", path, v)
		}
	}
	call(bucket.Ask, "first")
	call(bucket.Ask, "second")
	if got := left(t, w, "a"); got != 40 {
		t.Errorf("%d are left after two calls, want 40", got)
	}
	call(bucket.Return, "first")
	if got := left(t, w, "a"); got != 100 {
		t.Errorf("%d are left after the cancel", got)
	}
}

func TestCancelOfADeniedCallLeavesTheReservation(t *testing.T) {
	w := newWorld(t, costs)
	for i, step := range []struct {
		intent     bucket.Intent
		hits, left int64
	}{{bucket.Ask, 30, 70}, {bucket.Ask, 50, 70}, {bucket.Return, 50, 70}, {bucket.Return, 30, 100}} {
		r := request("costs", "user", "a")
		r.Hits, r.Reserve, r.ReservationID, r.Intent = step.hits, true, "x", step.intent
		if v := w.check(t, r); v.Err != nil || left(t, w, "a") != step.left {
			t.Errorf("step %d: %d are left, want %d; the error is %v", i, left(t, w, "a"), step.left, v.Err)
		}
	}
}

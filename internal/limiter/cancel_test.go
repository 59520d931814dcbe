package limiter_test

import (
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/limiter"
)

// Two calls with one id and different attributes each count, and a cancel finds both before and after an upgrade.
func TestCancelByIDAcrossAnUpgrade(t *testing.T) {
	const older, newer = format.Repeats - 1, format.Repeats
	for _, row := range []struct{ reserves, cancels uint32 }{{older, older}, {older, newer}, {newer, older}, {newer, newer}} {
		w := newWorld(t, costs)
		call := func(protocol uint32, intent bucket.Intent, path string) {
			w.Limiter = limiter.New(limiter.Config{
				Policies: w.snapshot.Load, Decider: w.local, Clock: w.local, GreetedProtocol: func() uint32 { return protocol },
			})
			r := request("costs", "user", "a", "job", path)
			r.Hits, r.Reserve, r.ReservationID, r.Intent = 30, true, "x", intent
			if v := w.check(t, r); !v.Allowed || v.Repeated {
				t.Errorf("%+v: got %+v, want it allowed and not repeated", row, v)
			}
		}
		call(row.reserves, bucket.Ask, "first")
		call(row.reserves, bucket.Ask, "second")
		if got := left(t, w, "a"); got != 40 {
			t.Errorf("%+v: %d are left after two calls, want 40", row, got)
		}
		call(row.cancels, bucket.Return, "first")
		if got := left(t, w, "a"); got != 100 {
			t.Errorf("%+v: %d are left after the cancel", row, got)
		}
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

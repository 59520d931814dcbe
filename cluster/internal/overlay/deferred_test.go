package overlay_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
)

func TestDeferredReachesTheOwner(t *testing.T) {
	noon := time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)
	now, r := noon.UnixNano(), ruleOf(bucket.TokenBucket, 100, time.Hour)
	r.Meter = bucket.Meter{Days: 62, Months: 13}
	metered := &bucket.Charge{Rule: r, Hits: 10, Day: bucket.DayOf(noon)}
	all := bucket.LedgerQuery{Domain: r.Domain, To: bucket.MaxDay, Match: func(string) bool { return true }}
	healed := func(memory int64, c *bucket.Charge, used int64) *bucket.Store {
		owner, o := newStore(), overlay.New(newStore(), memory)
		take(owner, now, metered)
		o.Defer(now, c, used, 0)
		deliver(t, o, owner, now)
		return owner
	}

	owner := healed(1<<20, &bucket.Charge{Rule: r, Hits: 490, Intent: bucket.Report, Extra: &bucket.Extra{Once: 1}}, 0)
	if got := take(owner, now, hits(r, 1)); got.RetryAfter < 4*time.Hour {
		t.Errorf("a report has lost its debt: %+v", got)
	}
	for age, remaining := range map[time.Duration]int64{time.Second: 0, 2 * time.Hour: 90} {
		late := &bucket.Charge{Rule: r, Hits: 490, Intent: bucket.Report, Extra: &bucket.Extra{Once: 1, Age: age}}
		if got := take(healed(1<<20, late, 0), now, hits(r, 0)); !got.Allowed || got.Remaining != remaining {
			t.Errorf("a report that is %v late leaves %+v, want %d remaining and no debt", age, got, remaining)
		}
	}
	if rows, _, _ := healed(1<<20, metered, -1000).Ledger(now, 0, all); len(rows) != 1 || rows[0].Used != 0 {
		t.Errorf("a refund of more than was used leaves %+v", rows)
	}
	if _, losses, _ := healed(1, metered, 5).Ledger(now, 0, all); len(losses) != 1 || losses[0].From > now {
		t.Errorf("a booking without room leaves the losses %+v", losses)
	}
}

func TestOnDeferFollowsTheBooking(t *testing.T) {
	o, calls := overlay.New(newStore(), 1<<20), 0
	o.OnDefer = func() {
		calls++
		if len(o.Close(1, 0)) != 1 {
			t.Errorf("call %d: the booking is not there yet", calls)
		}
	}
	c := &bucket.Charge{Rule: ruleOf(bucket.TokenBucket, 100, time.Hour), Day: 1, Extra: &bucket.Extra{Deferred: true, Reservation: 7}}
	o.Defer(1, c, 1, 0)
	o.DeferReservation(c, 1, false)
	if calls != 2 {
		t.Errorf("got %d calls, want 2", calls)
	}
}

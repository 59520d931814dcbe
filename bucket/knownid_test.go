package bucket

import (
	"fmt"
	"testing"
	"time"
)

// limitsThatTrack are limits of 1,000 hits, or of 60 for a window that is a log. None forgets a hit during a test.
var limitsThatTrack = map[string]Limit{
	"month":          {Algorithm: FixedWindow, Count: 1000, Calendar: Month, Zone: time.UTC},
	"first hit":      {Algorithm: FixedWindow, Count: 1000, Period: 24 * time.Hour, FirstHit: true},
	"balance":        {Algorithm: FixedWindow, Count: 1000, Calendar: Prepaid, Zone: time.UTC},
	"token bucket":   {Algorithm: TokenBucket, Count: 200, Period: 365 * 24 * time.Hour, Burst: 1000},
	"sliding window": {Algorithm: SlidingWindow, Count: 1000, Period: 24 * time.Hour},
	"small window":   {Algorithm: SlidingWindow, Count: 60, Period: 24 * time.Hour},
	"sliding log":    {Algorithm: SlidingLog, Count: 1000, Period: 24 * time.Hour},
}

// totals returns what the limit counts, and what the ledger has.
func (b *testBooks) totals() (counted, billed int64, marked bool) {
	billed, marked = b.billed()
	return b.rule.Limit.Most() - b.do(Ask, 0, nil).Remaining, billed, marked
}

// A key has used 10. Two calls reserve 40 with one id, and each may be withdrawn or settled for 30.
func TestARepeatedReservationCountsOnce(t *testing.T) {
	for name, l := range limitsThatTrack {
		for _, row := range []struct {
			steps []string
			want  int64
		}{
			{nil, 40},
			{[]string{"settle 0"}, 30},
			{[]string{"settle 1"}, 30},
			{[]string{"settle 1", "settle 0"}, 30},
			{[]string{"withdraw 0"}, 40},
			{[]string{"withdraw 1"}, 40},
			{[]string{"withdraw 0", "withdraw 1"}, 0},
			{[]string{"withdraw 1", "withdraw 0"}, 0},
			{[]string{"withdraw 0", "settle 1"}, 30},
			{[]string{"settle 1", "withdraw 0"}, 30},
			{[]string{"move", "withdraw 1", "move", "settle 0"}, 30},
			{[]string{"cancel"}, 0},
			{[]string{"cancel", "withdraw 1", "settle 0"}, 0},
		} {
			b := newBooks(t)
			b.rule = b.rule.With(l)
			b.do(Ask, 10, nil)
			opens := &Extra{Reservation: 5}
			calls := []Status{b.do(Ask, 40, opens), b.do(Ask, 40, opens)}
			if first, second := calls[0], calls[1]; first.Repeated || !second.Repeated || !second.Allowed || !second.Tracked {
				t.Errorf("%s: got %+v, want two tracked reservations of which the second is repeated", name, calls)
			}
			issued := b.now
			for _, step := range row.steps {
				var verb string
				var call int
				_, _ = fmt.Sscan(step, &verb, &call) // some steps name no call
				switch verb {
				case "settle":
					settles := &Extra{Once: uint64(100 + call), Reservation: 5, Issued: issued}
					b.Refund(b.now, b.chargeOf(Ask, 10, settles), calls[call].Receipt)
				case "withdraw":
					b.Refund(b.now, b.chargeOf(Ask, 40, opens), calls[call].Receipt)
				case "cancel":
					b.do(Return, 0, &Extra{Once: 5, Reservation: 5})
				case "move":
					b = b.successor()
					b.rule = b.rule.With(l)
				}
			}
			counted, billed, marked := b.totals()
			if counted != 10+row.want || billed != 10+row.want || marked {
				t.Errorf("%s, %v: %d counted, %d billed, marked %v; want %d and no mark", name, row.steps, counted, billed, marked, 10+row.want)
			}
		}
	}
}

func TestAKnownIDOrKeyIsRepeated(t *testing.T) {
	b := newBooks(t)
	opens, cancels := &Extra{Reservation: 5}, &Extra{Once: 5, Reservation: 5}
	for _, step := range []struct {
		call              string
		intent            Intent
		hits              int64
		extra             *Extra
		allowed, repeated bool
		ledger            string
	}{
		{"a reservation", Ask, 60, opens, true, false, "60/0"},
		{"the same, although the limit has no room for both", Ask, 60, opens, true, true, "60/0"},
		{"its id with other costs", Ask, 10, opens, false, true, "60/0"},
		{"another id", Ask, 10, &Extra{Reservation: 6}, true, false, "70/0"},
		{"a cancel", Return, 0, cancels, true, false, "10/0"},
		{"that cancel again", Return, 0, cancels, true, true, "10/0"},
		{"the cancelled id", Ask, 60, opens, false, true, "10/0"},
		{"a report", Report, 7, &Extra{Once: 1}, true, false, "17/0"},
		{"its key with other hits", Report, 9, &Extra{Once: 1}, true, true, "17/0"},
		{"a refund", Return, 2, &Extra{Once: 2}, true, false, "15/0"},
		{"that refund again", Return, 2, &Extra{Once: 2}, true, true, "15/0"},
	} {
		if got := b.do(step.intent, step.hits, step.extra); got.Allowed != step.allowed || got.Repeated != step.repeated {
			t.Errorf("%s: got %+v, want allowed %v and repeated %v", step.call, got, step.allowed, step.repeated)
		}
		b.want(step.call, step.ledger+" | "+step.ledger)
	}
}

// A refund takes the latest hits out of a log, which may be those of an open reservation.
func TestARefundLeavesAReservationItsHits(t *testing.T) {
	for name, l := range limitsThatTrack {
		for _, usedLater := range []int64{0, 2} {
			b := newBooks(t)
			b.rule = b.rule.With(l)
			b.do(Ask, 3, nil)
			reserved := b.do(Ask, 3, &Extra{Reservation: 5})
			b.do(Return, 3, nil)
			b.do(Ask, usedLater, nil)
			b.Refund(b.now, b.chargeOf(Ask, 3, &Extra{Once: 9, Reservation: 5, Issued: b.now}), reserved.Receipt)
			if counted, billed, _ := b.totals(); counted != usedLater || billed != usedLater {
				t.Errorf("%s: %d are counted and %d billed, want %d", name, counted, billed, usedLater)
			}
		}
	}
}

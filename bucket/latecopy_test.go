package bucket

import (
	"testing"
	"time"
)

// A partition that has lost all its copies stays cold, and its later owners inherit that.
func TestColdPartitionMarksKeyedCallsOnlyWhileACopyMayCome(t *testing.T) {
	move := func(b *testBooks) *testBooks {
		b.SetState(0, Cut)
		next := b.successor()
		next.SetHeader(0, b.Header(b.now, 0))
		return next
	}
	restart := func(b *testBooks) *testBooks {
		b.CloseLedger()
		next := newBooks(t)
		next.now = b.now + int64(time.Second)
		next.SetHeader(0, Header{Time: next.now, ColdSince: next.now})
		if _, err := next.Resume(next.now, 0, b.Store); err != nil {
			t.Fatal(err)
		}
		return next
	}
	for name, tt := range map[string]struct {
		after  time.Duration
		change func(*testBooks) *testBooks
		marked bool
	}{
		"a move soon after the loss":             {time.Minute, move, true},
		"a move long after the loss":             {2 * time.Hour, move, false},
		"a restart, which may bring a node back": {2 * time.Hour, restart, true},
	} {
		b := newBooks(t)
		b.SetHeader(0, Header{Time: b.now, ColdSince: b.now})
		b.do(Ask, 1, nil)
		b.now += int64(tt.after)
		b = tt.change(b)
		b.do(Report, 5, &Extra{Once: 1})
		b.want(name, "6/0 | 6/0")
		if entries, _ := b.read(false); entries[0].Degraded != tt.marked {
			t.Errorf("after %s: marked is %t, want %t", name, entries[0].Degraded, tt.marked)
		}
	}
}

// coldForHours returns a store that has served the partition for two hours without the records of b.
func (b *testBooks) coldForHours() *testBooks {
	b.CloseLedger()
	cold := newBooks(b.t)
	cold.now = b.now + int64(time.Minute)
	cold.SetHeader(0, Header{Time: cold.now, ColdSince: cold.now})
	cold.TendLedger(cold.now, true)
	cold.now += int64(2 * time.Hour)
	return cold
}

func TestCancelActsOnTheReservationThatALateCopyBrings(t *testing.T) {
	const id = 0xfedc_ba98_7654_3210 // it has more bits than the record of a reservation
	old := newBooks(t).named()
	old.do(Ask, 60, &Extra{Reservation: id})
	old.do(Ask, 7, &Extra{Reservation: 6})
	b := old.coldForHours()
	b.do(Return, 0, &Extra{Once: id, Reservation: id})
	if _, err := b.Merge(b.now, 0, Merge{From: old.Store}); err != nil {
		t.Fatal(err)
	}
	for _, after := range []string{"the merge", "a repeated cancel"} {
		b.want(after, "8/0 | 8/0")
		entries, _ := b.read(false)
		if left := b.do(Ask, 0, nil).Remaining; left != 92 || entries[0].Unsettled != 7 {
			t.Errorf("after %s: %d hits are left and %d unsettled, want 92 and 7", after, left, entries[0].Unsettled)
		}
		b.do(Return, 0, &Extra{Once: id, Reservation: id})
	}
}

func TestLateCopyKeepsItsUnitApart(t *testing.T) {
	old := newBooks(t).named()
	b := old.coldForHours()
	b.rule.Series, b.rule.Version = 77, 2
	b.do(Ask, 30, nil)
	if _, err := b.Merge(b.now, 0, Merge{From: old.Store}); err != nil {
		t.Fatal(err)
	}
	b.want("the merge", "1/0 30/0 | 1/0 30/0")
}

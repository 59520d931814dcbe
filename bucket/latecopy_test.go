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
	moveWithBase := func(b *testBooks) *testBooks { // each new owner merges the outdated copy that the counts rest on
		next := move(b)
		next.mergeCopy(Merge{From: newBooks(t).Store, Provisional: 1})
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
		"the same with an outdated copy":         {2 * time.Hour, moveWithBase, false},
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
	b.mergeCopy(Merge{From: old.Store})
	b.wantCounted("the merge", 8, 7)
	b.do(Return, 0, &Extra{Once: id, Reservation: id})
	b.wantCounted("a repeated cancel", 8, 7)
}

func TestLateCopyKeepsItsUnitApart(t *testing.T) {
	old := newBooks(t).named()
	b := old.coldForHours()
	b.rule.Series, b.rule.Version = 77, 2
	b.do(Ask, 30, nil)
	b.mergeCopy(Merge{From: old.Store})
	b.want("the merge", "1/0 30/0 | 1/0 30/0")
}

func (b *testBooks) mergeCopy(m Merge) {
	b.t.Helper()
	if _, err := b.Merge(b.now, 0, m); err != nil {
		b.t.Fatal(err)
	}
}

// wantCounted compares both the quota and the ledger with some hits.
func (b *testBooks) wantCounted(after string, hits, unsettled int64) {
	b.t.Helper()
	entries, _ := b.read(false)
	counted := b.rule.Limit.Count - b.do(Ask, 0, nil).Remaining
	if e := entries[0]; counted != hits || e.Used != hits || e.Unsettled != unsettled {
		b.t.Errorf("after %s: %d counted, %d billed and %d unsettled, want %d hits and %d unsettled",
			after, counted, e.Used, e.Unsettled, hits, unsettled)
	}
}

func TestCancelActsOnceWithTwoCopiesAndARestart(t *testing.T) {
	old := newBooks(t).named()
	old.do(Ask, 69, nil)
	old.do(Ask, 20, &Extra{Reservation: 5})
	base := old.successor()
	b := old.coldForHours()
	b.do(Return, 0, &Extra{Once: 5, Reservation: 5})
	b.mergeCopy(Merge{From: base.Store})
	b.mergeCopy(Merge{From: old.Store, Base: base.Store})
	b.wantCounted("the second copy", 70, 0)
	if entries, _ := b.read(false); !entries[0].Degraded {
		t.Error("the row has no mark, although a newer copy might have closed the reservation")
	}

	b.mergeCopy(Merge{From: old.Store}) // without its base, a copy brings the reservation again
	before, _ := b.read(false)
	restarted := b.coldForHours()
	restarted.mergeCopy(Merge{From: b.Store})
	if after, _ := restarted.read(false); after[0].Used != before[0].Used {
		t.Errorf("a restart has changed the row from %d to %d", before[0].Used, after[0].Used)
	}
}

func TestSettlementInAColdPartitionReachesTheQuotaOfALateCopy(t *testing.T) {
	for name, tt := range map[string]struct {
		usedMeanwhile       int64
		repeated, olderCopy bool
	}{
		"an idle key":                       {},
		"fewer new hits than the refund":    {usedMeanwhile: 10},
		"more new hits than the refund":     {usedMeanwhile: 35},
		"a repeat of a settlement":          {repeated: true},
		"a repeat after new hits":           {repeated: true, usedMeanwhile: 10},
		"an older copy before the last one": {olderCopy: true},
	} {
		old := newBooks(t).named()
		old.do(Ask, 39, nil)
		taken := old.do(Ask, 50, &Extra{Reservation: 5})
		settlement, base := old.chargeOf(Ask, 30, &Extra{Once: 9, Reservation: 5, Issued: old.now}), old.successor()
		if tt.repeated {
			old.Refund(old.now, settlement, taken.Receipt)
		}
		b := old.coldForHours()
		b.do(Ask, tt.usedMeanwhile, nil)
		b.Refund(b.now, settlement, taken.Receipt)
		last := Merge{From: old.Store}
		if tt.olderCopy {
			b.mergeCopy(Merge{From: base.Store, Provisional: old.now})
			last.Base = base.Store
		}
		b.mergeCopy(last)
		b.wantCounted(name, 60+tt.usedMeanwhile, 0)

		restarted := b.coldForHours()
		restarted.mergeCopy(Merge{From: b.Store})
		restarted.Refund(restarted.now, settlement, taken.Receipt)
		restarted.wantCounted(name+" and a restart", 60+tt.usedMeanwhile, 0)
	}
}

func TestOwedSettlementLeavesLaterHitsAlone(t *testing.T) {
	for name, forgetEstimate := range map[string]func(*testBooks){
		"a new month": func(b *testBooks) { b.now += dayLength },
		"a reset":     func(b *testBooks) { b.Reset(b.now, b.chargeOf(Ask, 0, nil)) },
	} {
		old := newBooks(t).named()
		taken := old.do(Ask, 50, &Extra{Reservation: 5})
		b := old.coldForHours()
		b.Refund(b.now, old.chargeOf(Ask, 30, &Extra{Once: 9, Reservation: 5, Issued: old.now}), taken.Receipt)
		forgetEstimate(b)
		b.do(Ask, 40, nil)
		b.mergeCopy(Merge{From: old.Store})
		if left := b.do(Ask, 0, nil).Remaining; left != 60 {
			t.Errorf("after %s: %d hits are left, want 60", name, left)
		}
	}
}

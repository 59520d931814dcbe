package bucket

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// takeOver returns a replica that has the present state of the partition, and has become its owner by force.
func (b *testBooks) takeOver() *testBooks {
	next := b.successor()
	next.TakeOverLedger(0, b.now)
	return next
}

func (b *testBooks) merge(m Merge) {
	b.t.Helper()
	if _, err := b.Merge(b.now, 0, m); err != nil {
		b.t.Fatal(err)
	}
}

// wantUsed checks the ledger and the bucket.
func (b *testBooks) wantUsed(after string, want int64) {
	b.t.Helper()
	b.want(after, fmt.Sprintf("%d/0 | %[1]d/0", want))
	if got := 100 - b.do(Ask, 0, nil).Remaining; got != want {
		b.t.Errorf("after %s the bucket has %d hits, want %d", after, got, want)
	}
}

// A key has reserved 30 hits. Both the former owner and the next one then admit 5 hits, and get the same call.
func TestMergeCountsARepeatedCallOnce(t *testing.T) {
	const number, reservation = 0xfedc_ba98_7654_3210, 77
	settlement := &Extra{Once: number, Reservation: reservation, Issued: newBooks(t).now}
	for name, tt := range map[string]struct {
		call func(*testBooks, Receipt)
		want int64
	}{
		"report":      {func(b *testBooks, _ Receipt) { b.do(Report, 11, &Extra{Once: number}) }, 51},
		"late report": {func(b *testBooks, _ Receipt) { b.do(Report, 11, &Extra{Once: number, Age: time.Second}) }, 51},
		"deferred report": {func(b *testBooks, _ Receipt) {
			c := b.chargeOf(Report, 11, nil)
			_, _ = b.Heal(b.now, "c", b.now, &Chunk{Number: 1, Tallies: []Tally{{
				Hash: c.Hash, Rule: c.Rule, Tally: limit.Tally{Cells: []limit.Cell{{At: b.now, Val: 11}}},
				Deferred: &Deferred{Day: c.Day, Intent: Report, Extra: Extra{Once: number}},
			}}})
		}, 51},
		"two reports":         {func(b *testBooks, _ Receipt) { b.do(Report, 11, &Extra{Once: uint64(b.now)}) }, 62},
		"refund":              {func(b *testBooks, _ Receipt) { b.do(Return, 11, &Extra{Once: number}) }, 29},
		"settlement for more": {func(b *testBooks, _ Receipt) { b.do(Report, 11, settlement) }, 51},
		"settlement for less": {func(b *testBooks, r Receipt) { b.Refund(b.now, b.chargeOf(Ask, 11, settlement), r) }, 29},
		"cancel":              {func(b *testBooks, _ Receipt) { b.do(Return, 30, &Extra{Once: reservation, Reservation: reservation}) }, 10},
	} {
		for _, next := range []string{"warm replica", "cold replica", "node without a copy"} {
			t.Run(name+" at a "+next, func(t *testing.T) {
				former := newBooks(t)
				receipt := former.do(Ask, 30, &Extra{Reservation: reservation}).Receipt
				live, m := former.takeOver(), Merge{From: former.Store, Base: former.successor().Store}
				if next == "node without a copy" {
					live.Store, m.Base = newBooks(t).Store, nil
				}
				if next != "warm replica" {
					live.SetHeader(0, Header{Time: live.now, ColdSince: live.now})
				}
				for _, b := range []*testBooks{former, live} {
					b.do(Ask, 5, nil)
					tt.call(b, receipt)
				}
				live.merge(m)
				live.wantUsed("the merge", tt.want)
				live.merge(Merge{From: former.Store, Base: former.Store})
				live.wantUsed("a second merge", tt.want)
			})
		}
	}
}

// Without a base each count keeps the higher number, which has the call once.
func TestMergeWithoutABaseKeepsARepeatedCall(t *testing.T) {
	former := newBooks(t)
	live := former.takeOver()
	former.do(Report, 11, &Extra{Once: 1})
	live.do(Report, 11, &Extra{Once: 1})
	live.do(Ask, 5, nil)
	live.merge(Merge{From: former.Store})
	live.wantUsed("the merge", 16)
}

// Each owner has taken the reservation, and has given back its own take.
func TestMergeKeepsTheCancelsOfTwoTakes(t *testing.T) {
	former := newBooks(t)
	former.do(Ask, 5, nil)
	base, live := former.successor(), former.takeOver()
	for _, b := range []*testBooks{former, live} {
		b.do(Ask, 30, &Extra{Reservation: 1})
		b.do(Return, 30, &Extra{Once: 1, Reservation: 1})
	}
	live.merge(Merge{From: former.Store, Base: base.Store})
	live.wantUsed("the merge", 5)
}

func TestMergeMovesARepeatedLateReportToTheNextBillOnce(t *testing.T) {
	former := newBooks(t)
	report := []Charge{*former.chargeOf(Report, 11, &Extra{Once: 1, Age: 24 * time.Hour})}
	former.now += dayLength
	base, live := former.successor(), former.takeOver()
	for _, b := range []*testBooks{former, live} {
		b.Take(b.now, report, make([]Status, 1))
	}
	live.merge(Merge{From: former.Store, Base: base.Store})
	query := LedgerQuery{Domain: 9, To: MaxDay, Late: true, Match: func(string) bool { return true }}
	got, _, _ := live.Ledger(live.now, 0, query)
	if len(got) != 2 || got[0].Used != 11 || got[1].Used != 11 {
		t.Errorf("got %+v, want 11 hits in the day's entry and in its late part", got)
	}
}

// A bill has shown an estimate of 30 hits as unsettled. Both owners close that reservation on the next day.
func TestMergeKeepsTheEstimateOfARepeatedLateSettlementOnce(t *testing.T) {
	const number, id = 77, 0xfedc_ba98_7654_3210
	settlement := &Extra{Once: number, Reservation: id, Issued: newBooks(t).now}
	for name, tt := range map[string]struct {
		intent   Intent // Ask stands for a refund by the receipt
		hits     int64
		extra    *Extra
		wantLate int64
	}{
		"settlement for more":     {Report, 11, settlement, 11},
		"settlement for the same": {Report, 0, settlement, 0},
		"settlement for less":     {Ask, 11, settlement, -11},
		"cancel":                  {Return, 30, &Extra{Once: id, Reservation: id}, -30},
	} {
		for _, next := range []string{"warm replica", "cold replica", "node that gets the base afterwards"} {
			t.Run(name+" at a "+next, func(t *testing.T) {
				former := newBooks(t)
				former.do(Ask, 5, nil)
				receipt := former.do(Ask, 30, &Extra{Reservation: id}).Receipt
				call := former.chargeOf(tt.intent, tt.hits, tt.extra)
				former.now += dayLength
				base, live := former.successor(), former.takeOver()
				lacksBase := next == "node that gets the base afterwards"
				if lacksBase {
					live.Store = newBooks(t).Store
				}
				if next != "warm replica" {
					live.SetHeader(0, Header{Time: live.now, ColdSince: live.now})
				}
				for _, b := range []*testBooks{former, live} {
					if tt.intent == Ask {
						b.Refund(b.now, call, receipt)
					} else {
						b.Take(b.now, []Charge{*call}, make([]Status, 1))
					}
				}
				if lacksBase {
					live.merge(Merge{From: base.Store, Provisional: 1})
				}
				query := LedgerQuery{Domain: 9, To: MaxDay, Late: true, Match: func(string) bool { return true }}
				for i, older := range []*Store{base.Store, former.Store} {
					live.merge(Merge{From: former.Store, Base: older})
					entries, _, _ := live.Ledger(live.now, 0, query)
					var late, unsettled int64
					for _, e := range entries {
						unsettled += e.Unsettled
						if e.LateDay != 0 {
							late += e.Used
						}
					}
					if late != tt.wantLate || unsettled != 30 {
						t.Errorf("after merge %d, %d hits are late and %d unsettled; want %d and 30", i+1, late, unsettled, tt.wantLate)
					}
				}
			})
		}
	}
}

// The former owner has counted a sender's first chunks. The sender repeats the second one if it got no acknowledgement.
func TestMergeCountsARepeatedChunkOnce(t *testing.T) {
	deliver := func(b *testBooks, number int64) {
		b.now += milli
		c, hits := b.chargeOf(Ask, 0, nil), limit.Tally{Cells: []limit.Cell{{At: b.now, Val: 10}}}
		if _, err := b.Heal(b.now, "c", b.now, &Chunk{Number: number, Tallies: []Tally{
			{Hash: c.Hash, Rule: c.Rule, Tally: hits},
			{Hash: c.Hash, Rule: c.Rule, Deferred: &Deferred{Day: c.Day, Used: 10}},
			{Hash: c.Hash, Rule: c.Rule, Tally: hits, Deferred: &Deferred{Day: c.Day, Intent: Report, Extra: Extra{Once: uint64(number)}}},
		}}); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct{ former, live []int64 }{
		{[]int64{1, 2}, []int64{2, 3}},
		{[]int64{1, 2}, []int64{3}},
		{[]int64{1}, []int64{2, 3}},
	} {
		former := newBooks(t)
		former.do(Ask, 5, nil)
		base, live := former.successor(), former.takeOver()
		for _, number := range tt.former {
			deliver(former, number)
		}
		for _, number := range tt.live {
			deliver(live, number)
		}
		for _, from := range []*Store{base.Store, former.Store} {
			live.merge(Merge{From: former.Store, Base: from})
			live.wantUsed(fmt.Sprintf("the chunks %+v", tt), 65)
		}
	}
}

// The former owner frees a counter that is back at 0, so its copy does not bring the first cancel.
func TestMergeKeepsARepeatedCancelOfAllHits(t *testing.T) {
	former := newBooks(t)
	former.do(Ask, 30, &Extra{Reservation: 1})
	base, live := former.successor(), former.takeOver()
	live.do(Ask, 5, nil)
	for _, b := range []*testBooks{former, live} {
		b.do(Return, 30, &Extra{Once: 1, Reservation: 1})
	}
	live.merge(Merge{From: former.successor().Store, Base: base.Store})
	live.wantUsed("the merge", 5)
}

// The numbers of the calls decide in which order the merge finds them.
func TestMergeUndoesAReportAndItsRefundInAnyOrder(t *testing.T) {
	for _, numbers := range [][2]uint64{{1, 2}, {2, 1}, {1 << 60, 77}, {77, 1 << 60}} {
		former, live := newBooks(t), newBooks(t)
		former.do(Ask, 30, nil)
		live.now += int64(time.Second)
		live.SetHeader(0, Header{Time: live.now, ColdSince: live.now})
		for _, b := range []*testBooks{former, live} {
			b.do(Report, 11, &Extra{Once: numbers[0]})
			b.do(Return, 11, &Extra{Once: numbers[1]})
		}
		live.merge(Merge{From: former.successor().Store})
		live.wantUsed(fmt.Sprint("the calls ", numbers), 30)
	}
}

func TestMergeKeepsACallWhoseKeyWasUsedAgainAfterADay(t *testing.T) {
	former := newBooks(t).takeOver()
	former.do(Report, 11, &Extra{Once: 1})
	live := former.takeOver()
	former.now += dayLength
	base := former.successor()
	former.do(Report, 7, &Extra{Once: 1})
	live.now = former.now
	live.merge(Merge{From: former.successor().Store, Base: base.Store})
	live.want("the merge", "11/0 7/0 | 11/0 7/0")
}

// deliver sends a chunk with one tally of 10 hits.
func (b *testBooks) deliver(number int64, t Tally) error {
	b.now += milli
	t.Hash, t.Rule, t.Cells = b.chargeOf(Ask, 0, nil).Hash, b.rule, []limit.Cell{{At: b.now, Val: 10}}
	_, err := b.Heal(b.now, "c", b.now, &Chunk{Number: number, Tallies: []Tally{t}})
	return err
}

func (b *testBooks) mustDeliver(number int64, t Tally) {
	b.t.Helper()
	if err := b.deliver(number, t); err != nil {
		b.t.Fatal(err)
	}
}

// A report has reached the former owner although it timed out, so the asked node has also deferred it.
func TestMergeKeepsHitsBesideAResentReportThatWasKnown(t *testing.T) {
	former := newBooks(t)
	former.do(Ask, 5, nil)
	base, live := former.successor(), former.takeOver()
	former.do(Ask, 7, nil)
	former.do(Report, 10, &Extra{Once: 1})
	for _, b := range []*testBooks{former, live} {
		b.mustDeliver(1, Tally{Deferred: &Deferred{Day: b.chargeOf(Ask, 0, nil).Day, Intent: Report, Extra: Extra{Once: 1}}})
	}
	live.merge(Merge{From: former.successor().Store, Base: base.Store})
	live.wantUsed("the merge", 22)
}

func TestMergeKeepsAResetThatMadeAResentChunkVoid(t *testing.T) {
	former := newBooks(t)
	former.do(Ask, 5, nil)
	base, live := former.successor(), former.takeOver()
	former.Reset(former.now, former.chargeOf(Ask, 0, nil))
	former.do(Ask, 40, nil)
	for _, b := range []*testBooks{former, live} {
		b.mustDeliver(1, Tally{Base: 1})
	}
	live.merge(Merge{From: former.successor().Store, Base: base.Store})
	if got := live.do(Ask, 0, nil).Remaining; got != 60 {
		t.Errorf("%d hits remain, want 60", got)
	}
}

func TestASecondMergeCountsARepeatedChunkOnce(t *testing.T) {
	former := newBooks(t)
	base, live := former.successor(), former.takeOver()
	former.do(Ask, 5, nil)
	older := former.successor()
	for _, b := range []*testBooks{former, live} {
		b.mustDeliver(1, Tally{})
	}
	live.merge(Merge{From: older.Store, Base: base.Store})
	live.merge(Merge{From: former.successor().Store, Base: older.Store})
	if got := live.do(Ask, 0, nil).Remaining; got != 85 {
		t.Errorf("%d hits remain, want 85", got)
	}
}

func TestAChunkThatIsRepeatedAfterTheMergeCountsOnce(t *testing.T) {
	former := newBooks(t)
	former.mustDeliver(1, Tally{})
	base, live := former.successor(), former.takeOver()
	former.mustDeliver(2, Tally{})
	live.merge(Merge{From: former.successor().Store, Base: base.Store})
	if err := live.deliver(2, Tally{}); !errors.Is(err, ErrCounted) {
		t.Errorf("the repeated chunk: %v, want %v", err, ErrCounted)
	}
	live.mustDeliver(3, Tally{})
	if got := live.do(Ask, 0, nil).Remaining; got != 70 {
		t.Errorf("%d hits remain, want 70", got)
	}
}

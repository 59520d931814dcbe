package bucket

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// A key uses 40 hits, and 30 more after a pause. Then 25 of the first are refunded.
func TestALateRefundFreesNothingInALaterWindow(t *testing.T) {
	for _, l := range []Limit{
		{Algorithm: FixedWindow}, {Algorithm: FixedWindow, FirstHit: true}, {Algorithm: SlidingWindow}, {Algorithm: SlidingLog},
		{Algorithm: TokenBucket, Burst: 100},
	} {
		for pause, want := range map[time.Duration]int64{time.Second: 45, 150 * time.Minute: 30} {
			for _, deferred := range []bool{false, true} {
				b := newBooks(t)
				l.Count, l.Period = 100, time.Hour
				b.rule.Limit = l
				b.do(Ask, 40, nil)
				used := b.now
				b.now += int64(pause)
				c := b.chargeOf(Ask, 30, nil)
				b.do(Ask, 30, nil)
				if deferred { // another node got it just after the use
					_, _ = b.Heal(b.now, "c", b.now, &Chunk{Number: 1, Tallies: []Tally{{
						Hash: c.Hash, Rule: c.Rule, Tally: limit.Tally{Cells: []limit.Cell{{At: used, Val: 25}}},
						Deferred: &Deferred{Day: c.Day, Intent: Return, Extra: Extra{Once: 1, Age: 1}},
					}}})
				} else {
					b.late(Return, 25, 1, used)
				}
				billed, _ := b.billed()
				if got := 100 - b.do(Ask, 0, nil).Remaining; got != want || billed != 45 {
					t.Errorf("%v after %v, deferred %t: %d counted and %d billed, want %d and 45", l.Algorithm, pause, deferred, got, billed, want)
				}
			}
		}
	}
}

func TestRefundsOfTwoMonthsGiveBackAtMostTheUse(t *testing.T) {
	b := newBooks(t)
	b.do(Ask, 40, nil)
	used := b.now
	b.now += dayLength
	b.do(Return, 30, nil)
	b.late(Return, 30, 1, used)
	b.want("both refunds", "30/0 -30/0 | 30/0 -30/0")
}

// The copy has 20 hits. The next owner gets a refund, and then admits 5.
func TestARefundReachesTheUseOfALateCopy(t *testing.T) {
	for refund, want := range map[int64]int64{3: 22, 1000: 5} {
		for _, extra := range []*Extra{nil, {Once: 1}} {
			for _, calendar := range []Calendar{Month, Prepaid} {
				former := newBooks(t)
				former.rule.Limit.Calendar = calendar
				former.do(Ask, 20, nil)
				b := former.coldForHours()
				b.rule = former.rule
				b.do(Return, refund, extra)
				b.do(Ask, 5, nil)
				b.successor() // fails the test if a replica cannot read the records
				b.merge(Merge{From: former.Store})
				b.wantUsed("the merge", want)
				b.merge(Merge{From: former.Store, Base: former.Store})
				b.wantUsed("a second merge", want)
			}
		}
	}
}

// The copy has 20 hits of a limit without a meter. The next owner gets a refund, and then admits 5.
func TestARefundReachesTheLateCopyOfEveryAlgorithm(t *testing.T) {
	for _, algorithm := range []Algorithm{FixedWindow, SlidingWindow, SlidingLog, TokenBucket, LeakyBucket} {
		for _, coldStart := range []ColdStart{ColdFresh, ColdHalf} {
			for refund, want := range map[int64]int64{3: 22, 1000: 5} {
				former := newBooks(t)
				former.rule.Limit = Limit{Algorithm: algorithm, Count: 100, Period: MaxPeriod}
				if former.rule.Limit.Drains() {
					former.rule.Limit.Burst, former.rule.Limit.MaxWait = 100, MaxPeriod
				}
				former.rule.ColdStart = coldStart
				take := func(b *testBooks, intent Intent, hits int64) (status [1]Status) {
					c := Charge{Hash: b.chargeOf(intent, hits, nil).Hash, Rule: former.rule, Intent: intent, Hits: hits}
					b.Take(b.now, []Charge{c}, status[:])
					return status
				}
				take(former, Ask, 20)
				b := former.coldForHours()
				take(b, Return, refund)
				take(b, Ask, 5)
				for _, m := range []Merge{{From: former.Store}, {From: former.Store, Base: former.Store}} {
					b.merge(m)
					if got := 100 - take(b, Ask, 0)[0].Remaining; got != want {
						t.Errorf("%v, cold start %v, refund of %d: %d hits count, want %d", algorithm, coldStart, refund, got, want)
					}
				}
			}
		}
	}
}

// The replica has 2 of 20 hits when it takes over. It gets a refund, and then admits 5.
func TestARefundReachesTheHitsThatAReplicaMissed(t *testing.T) {
	for _, algorithm := range []Algorithm{FixedWindow, SlidingWindow, SlidingLog, TokenBucket} {
		for refund, want := range map[int64]int64{1: 24, 3: 22, 1000: 5} {
			former := newBooks(t)
			former.rule.Limit = Limit{Algorithm: algorithm, Count: 100, Period: MaxPeriod}
			if algorithm == TokenBucket {
				former.rule.Limit.Burst = 100
			}
			former.do(Ask, 2, nil)
			base, b := former.successor(), former.successor()
			former.do(Ask, 18, nil)
			b.rule = former.rule
			b.TakeOverLedger(0, b.now)
			b.do(Return, refund, nil)
			b.do(Ask, 5, nil)
			b.merge(Merge{From: former.Store, Base: base.Store})
			if got := 100 - b.do(Ask, 0, nil).Remaining; got != want {
				t.Errorf("%v, refund of %d: %d hits count, want %d", algorithm, refund, got, want)
			}
		}
	}
}

// The key has used 41 hits, one of them for its name.
func TestARefundThatCannotReachItsUseMarksTheRow(t *testing.T) {
	for _, row := range []struct {
		days, billed int64
		marked       bool
	}{{1, 0, false}, {70, 41, true}} {
		b := newBooks(t).named()
		b.do(Ask, 40, nil)
		b.now += row.days * dayLength
		b.do(Return, 50, nil)
		if billed, marked := b.billed(); billed != row.billed || marked != row.marked {
			t.Errorf("%+v: billed %d, marked %t", row, billed, marked)
		}
	}
}

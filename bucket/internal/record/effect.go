package record

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// An Effect is what the charge of an [Applied] has changed.
//
// The record has the lower bits of Number in A. B has Booked and Day. C has Counted, Delay and the highest byte of Number.
// The generation has the account's series and Cancel.
type Effect struct {
	Account Account
	Number  uint64
	// Counted is what the bucket has gained, and Booked is what the account has gained on Day. A refund makes them negative.
	Counted, Booked int64
	// Delay is how many days after Day the hits were booked. It is 0 unless they are in a [Late].
	Day, Delay int32
	// Cancel is set if the charge has cancelled a reservation.
	Cancel bool
}

// maxEffect is the most hits that the record of an effect holds.
const maxEffect = 1<<(NumberBits-dayBits-1) - 1

// Applied returns the record as that of a charge.
func (a Any) Applied() (Applied, bool) { return Applied(a), a.kind == &kinds[appliedKind] }

// In returns the same record in another table.
func (a *Applied) In(t *slots.Table) Applied {
	other := *a
	other.table = t
	return other
}

// Time returns when the record was written.
func (a *Applied) Time() int64 { return a.read().Last }

// Effect returns what SetEffect has recorded. Without that, its amounts are 0.
func (a *Applied) Effect() Effect {
	s := a.read()
	number := uint64(s.State.C)<<NumberBits | uint64(s.State.A)
	return Effect{
		Account: Account{a.of.Xor(rules.Hash{Lo: number}), s.Resets() >> 1},
		Number:  number,
		Counted: counted(s.State.C >> (delayBits + 8)),
		Booked:  counted(s.State.B >> dayBits),
		Day:     int32(s.State.B % (1 << dayBits)),
		Delay:   int32(s.State.C >> 8 % (1 << delayBits)),
		Cancel:  s.Gen&1 != 0,
	}
}

// SetEffect records an effect, if the record exists.
func (a *Applied) SetEffect(e Effect) {
	encode := func(hits int64) (number int64) {
		count(&number, min(max(hits, -maxEffect), maxEffect))
		return number
	}
	a.edit(func(s *slots.Slot) {
		delay := int64(min(e.Delay, 1<<delayBits-1))
		s.State = limit.State{
			A: int64(e.Number % (1 << NumberBits)),
			B: encode(e.Booked)<<dayBits | int64(e.Day),
			C: (encode(e.Counted)<<delayBits|delay)<<8 | int64(e.Number>>NumberBits),
		}
		s.Gen = e.Account.Series << 1
		if e.Cancel {
			s.Gen |= 1
		}
	})
}

// Unbook subtracts what an effect has booked from its account, before the merge of the copy newer. If base is nil, it
// skips the records that have counts from before the partition's loss.
func (e *Effect) Unbook(t, base, newer *slots.Table) {
	subtract := func(r record, place int32) {
		emptied := base != nil && base.Has(r.name()) && !newer.Has(r.name())
		if emptied { // a copy lacks a counter that is back at 0, so the merge does not bring the first call
			return
		}
		r.edit(func(s *slots.Slot) {
			if base != nil || t.LacksCopy(s) {
				count(numbersOf(&s.State)[place], -e.Booked)
			}
		})
	}
	for _, p := range [...]Period{DayOf(e.Day), MonthOf(e.Day)} {
		subtract(CounterOf(t, e.Account, Used, p).record, p.Number%perRecord)
	}
	if e.Delay != 0 {
		subtract(LateOf(t, e.Account, e.Day, e.Day+e.Delay).record, 0)
	}
}

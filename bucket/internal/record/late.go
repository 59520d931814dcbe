package record

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
)

// A Late has what an account has booked for one day on a later one: the hits in A, and the estimates that were settled
// in B. The counters have those hits under the earlier day, and a bill moves them to the later one.
type Late struct{ record }

// delayBits is the width of the number of days between the two.
const delayBits = 12

// LateOf returns the record of what was booked for a day on a later one.
func LateOf(t *slots.Table, a Account, day, on int32) Late {
	return Late{a.record(t, &kinds[lateKind], uint32(day)<<delayBits|uint32(min(on-day, 1<<delayBits-1)))}
}

// Late returns the record as one of late bookings.
func (a Any) Late() (Late, bool) { return Late(a), a.kind == &kinds[lateKind] }

// Days returns the day for which the hits were booked, and the one on which that was done.
func (l *Late) Days() (day, on int32) {
	index := uint32(l.index)
	day = int32(index >> delayBits)
	return day, day + int32(index%(1<<delayBits))
}

// Numbers returns the hits and the estimates.
func (l *Late) Numbers() (hits, estimates int64) {
	s := l.read()
	return counted(s.State.A), counted(s.State.B)
}

// Add adds to the numbers, and reports whether memory has room.
func (l *Late) Add(rule *rules.Rule, now, hits, estimates int64) (room bool) {
	day, on := l.Days()
	needed := DayOf(on).Needed(rule.Meter)
	if MonthOf(on) != MonthOf(day) {
		needed = max(needed, MonthOf(on).Needed(rule.Meter))
	}
	return l.open(rule.Domain, now, needed) && l.edit(func(s *slots.Slot) {
		count(&s.State.A, hits)
		count(&s.State.B, estimates)
		s.Last = max(s.Last, now)
	})
}

// RemoveEstimate subtracts the hits of a settled estimate, if the record exists.
func (l *Late) RemoveEstimate(hits int64) { l.edit(func(s *slots.Slot) { count(&s.State.B, -hits) }) }

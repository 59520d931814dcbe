package record

import (
	"iter"
	"time"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Measure is what a counter counts.
type Measure uint8

// The measures.
const (
	Used     Measure = usedKind
	Denied   Measure = deniedKind
	Degraded Measure = degradedKind // the bookings that were made without the owner
)

// A Period is a day or a month, counted from January 1970.
type Period struct {
	Monthly bool
	Number  int32
}

// DayOf returns the period of a day.
func DayOf(day int32) Period { return Period{Number: day} }

// MonthOf returns the month of a day.
func MonthOf(day int32) Period {
	year, month, _ := time.Unix(0, int64(day)*Day).UTC().Date()
	return Period{true, int32(12*(year-1970) + int(month) - 1)}
}

// needed returns until when a meter keeps the last period of the counter that has p.
func (p Period) needed(m rules.Meter) int64 {
	next := int(p.Number/perRecord+1) * perRecord
	if !p.Monthly {
		return int64(next+int(m.Days)) * Day
	}
	return time.Date(1970, time.Month(1+next+int(m.Months)), 1, 0, 0, 0, 0, time.UTC).UnixNano()
}

// A Counter holds one measure of a bucket for three days, or for three months: one in each number.
type Counter struct{ record }

// named is the bit in the generation of a daily counter which says that its bucket's name was written since it began.
const named = 1

// CounterOf returns the counter that has a period.
func CounterOf(t *slots.Table, bucket rules.Hash, m Measure, p Period) Counter {
	place := int(m)
	if p.Monthly {
		place += monthlyUsedKind
	}
	return Counter{record{t, &kinds[place], bucket, uint64(p.Number / perRecord)}}
}

// Counter returns the record as a counter.
func (a Any) Counter() (Counter, bool) { return Counter(a), a.kind.tag-firstTag < nameKind }

// Measure returns what the counter counts.
func (c *Counter) Measure() Measure { return Measure((c.kind.tag - firstTag) % monthlyUsedKind) }

// Monthly reports whether the counter's periods are months.
func (c *Counter) Monthly() bool { return c.kind.tag-firstTag >= monthlyUsedKind }

// Span returns the numbers of the counter's first and last period.
func (c *Counter) Span() (first, last int32) {
	first = int32(c.index) * perRecord
	return first, first + perRecord - 1
}

// Count returns the count of one of the counter's periods.
func (c *Counter) Count(p Period) int64 {
	s := c.read()
	return counted(*numbersOf(&s.State)[p.Number%perRecord])
}

// Counts yields the number and the count of each period whose count is not 0.
func (c *Counter) Counts() iter.Seq2[int32, int64] {
	return func(yield func(int32, int64) bool) {
		s := c.read()
		first, _ := c.Span()
		for i, number := range numbersOf(&s.State) {
			if *number != 0 && !yield(first+int32(i), counted(*number)) {
				return
			}
		}
	}
}

// Add adds n to one of the counter's periods, which a rule meters. It reports whether the bucket's name was written since
// the counter began, and whether memory has room.
func (c *Counter) Add(rule *rules.Rule, p Period, now, n int64) (isNamed, room bool) {
	add := func(s *slots.Slot, _ *rules.Rule) bool {
		count(numbersOf(&s.State)[p.Number%perRecord], n)
		s.Last, isNamed = max(s.Last, now), s.Gen&named != 0
		return true
	}
	room = c.table.Change(c.name(), add) || c.open(rule.Domain, now, p.needed(rule.Meter)) && c.table.Change(c.name(), add)
	return isNamed, room
}

// SetNamed records that the bucket's name was written, if the counter exists.
func (c *Counter) SetNamed() { c.edit(func(s *slots.Slot) { s.Gen |= named }) }

func mergeCounter(r *record, other *slots.Slot, base *limit.State) {
	r.mergeNumbers(other, func(s *slots.Slot) {
		for i, own := range numbersOf(&s.State) {
			theirs := counted(*numbersOf(&other.State)[i])
			if base != nil {
				count(own, theirs-counted(*numbersOf(base)[i]))
			} else if theirs != 0 {
				count(own, max(theirs-counted(*own), 0))
			}
		}
	})
}

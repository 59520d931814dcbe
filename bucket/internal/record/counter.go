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
	Used   Measure = usedKind
	Denied Measure = deniedKind
	// Doubts counts the bookings that were made without the owner, and LostMark for each that may be missing.
	Doubts Measure = degradedKind
)

// What a counter of Doubts gains for other reasons. Release v0.4.0 reads either as degraded.
const (
	// LostMark says that the period may lack hits.
	LostMark = 1 << 40
	// KeyedMark says that the period has a call with an idempotency key, which another region may have applied too.
	KeyedMark = 1 << 50
)

// A Period is a day or a month, counted from January 1970.
type Period struct {
	Monthly bool
	Number  int32
}

// DayOf returns the period of a day.
func DayOf(day int32) Period { return Period{Number: day} }

// MonthOf returns the month of a day. Every metered charge needs that, so it is computed without package time. Its
// years begin in March, so that a leap day is their last, and it counts in quarters of days from the year 0.
func MonthOf(day int32) Period {
	const daysTo1970, daysIn400Years, daysIn4Years, daysIn5Months = 719_468, 146_097, 1461, 153
	quarters := 4*uint32(day+daysTo1970) + 3
	inCentury := quarters%daysIn400Years | 3
	year, dayOfYear := 100*(quarters/daysIn400Years)+inCentury/daysIn4Years, inCentury%daysIn4Years/4
	return Period{true, int32(12*(year-1970) + 2 + (5*dayOfYear+2)/daysIn5Months)}
}

// Needed returns until when a meter keeps the last period of the counter that has p.
func (p Period) Needed(m rules.Meter) int64 {
	next := int(p.Number/perRecord+1) * perRecord
	if !p.Monthly {
		return int64(next+int(m.Days)) * Day
	}
	return time.Date(1970, time.Month(1+next+int(m.Months)), 1, 0, 0, 0, 0, time.UTC).UnixNano()
}

// An Account is the counters and the name that a bucket has under one name of its policy, and in one unit.
type Account struct {
	Bucket rules.Hash
	// Series is 0 in the bucket's first account, and that of their rules in later ones. It is the upper half of the index
	// of their records.
	Series uint32
}

func (a Account) record(t *slots.Table, k *kind, index uint32) record {
	return record{t, k, a.Bucket, uint64(a.Series)<<32 | uint64(index)}
}

// Account returns the account of a counter or a name.
func (r *record) Account() Account { return Account{r.of, uint32(r.index >> 32)} }

// A Counter holds one measure of an account for three days, or for three months: one in each number. The generation of
// a daily one says whether the account's name was written since it began, and for which series.
type Counter struct{ record }

const named = 1

func namedFor(series uint32) uint32 { return series<<1 | named }

// kind returns the place of the kind of counter that has a measure for such a period.
func (p Period) kind(m Measure) uint64 {
	if p.Monthly {
		return uint64(m) + monthlyUsedKind
	}
	return uint64(m)
}

// CounterOf returns the counter that has a period.
func CounterOf(t *slots.Table, a Account, m Measure, p Period) Counter {
	return Counter{a.record(t, &kinds[p.kind(m)], uint32(p.Number)/perRecord)}
}

// counter returns the name of that counter. Unlike a Counter, it fits into registers.
func (a Account) counter(m Measure, p Period) rules.Hash {
	return a.Bucket.Xor(rules.Hash{Hi: firstTag + p.kind(m), Lo: uint64(a.Series)<<32 | uint64(uint32(p.Number)/perRecord)})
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

// An Addition adds to one period of a counter.
type Addition struct {
	Period Period
	N      int64
	// Needed is until when the counter is needed at least.
	Needed int64
}

// apply frees a counter that is back at 0 and has no name, as that of a stranger whose hits were given back.
func (a *Addition) apply(s *slots.Slot, now int64) {
	count(numbersOf(&s.State)[uint32(a.Period.Number)%perRecord], a.N)
	s.Last, s.Until = max(s.Last, now), max(s.Until, a.Needed+counterOutlasts)
	if a.N < 0 && s.State == (limit.State{}) && s.Gen&named == 0 {
		s.Discard()
	}
}

// Make makes the addition to a counter of a domain, which may not exist yet. It reports whether memory has room.
func (a *Addition) Make(t *slots.Table, to Account, m Measure, domain uint64, now int64) (room bool) {
	name := to.counter(m, a.Period)
	s := t.Numbers(name)
	if s == nil {
		counter := CounterOf(t, to, m, a.Period)
		if room := counter.open(domain, now, a.Needed); !room {
			return false
		}
		s = t.Numbers(name)
	}
	a.apply(s, now)
	return true
}

// MakeIfNamed makes the addition if the account's name was written for a series since the counter began, and reports
// whether it was. Series 0 stands for any.
func (a *Addition) MakeIfNamed(t *slots.Table, to Account, m Measure, series uint32, now int64) (isNamed bool) {
	name := to.counter(m, a.Period)
	if a.N == 0 { // copies need not hear of this
		s, _ := t.Get(name)
		return namedIn(&s, series)
	}
	s := t.Numbers(name)
	if s == nil || !namedIn(s, series) {
		return false
	}
	a.apply(s, now)
	return true
}

func namedIn(s *slots.Slot, series uint32) bool {
	return s.Resets() == namedFor(series) || series == 0 && s.Gen&named != 0
}

// TouchUsed adds to some touches what a bucket's first account has used on a day and in its month.
func TouchUsed(ts *slots.Touches, t *slots.Table, bucket rules.Hash, day int32) {
	ts.Add(t, Account{Bucket: bucket}.counter(Used, DayOf(day)))
	ts.Add(t, Account{Bucket: bucket}.counter(Used, MonthOf(day)))
}

// SetNamed records that the account's name was written for a series, if the counter exists.
func (c *Counter) SetNamed(series uint32) {
	c.edit(func(s *slots.Slot) { s.Gen = s.Gen&slots.StartedCold | namedFor(series) })
}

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

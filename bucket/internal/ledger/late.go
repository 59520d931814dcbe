package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/billing/terms"
)

// UnknownTime is the [Booking.Admitted] of hits whose time is not known.
const UnknownTime = 1

// bookLate records that hits were booked, or estimates settled, after the day of their booking was over. A bill moves
// them to today, so that a period that has closed stays as it is. It reports whether memory has room.
func (b *Books) bookLate(now int64, k *Booking, a record.Account, hits, estimates int64) (room bool) {
	delay := b.delay(now, k, a)
	if delay == 0 {
		return true
	}
	late := record.LateOf(b.table, a, k.Day, k.Day+delay)
	return late.Add(k.Rule, now, hits, estimates)
}

// delay returns by how many days a booking is late.
func (b *Books) delay(now int64, k *Booking, a record.Account) int32 {
	if now-k.Admitted < int64(terms.SettleTime) {
		return 0
	}
	zone := cmp.Or(k.Rule.Limit.Zone, time.UTC)
	if name := b.nameOf(a); name != "" {
		head, _ := rowname.CutHead(name)
		zone = terms.Month{Zone: head.Zone}.In(time.UTC)
	}
	today := terms.DateOf(time.Unix(0, now).Add(-terms.SettleTime), zone)
	return max(today-k.Day, 0)
}

// settledLate keeps the estimate of a reservation that was closed, if a bill may have shown it as unsettled.
func (b *Books) settledLate(now int64, k *Booking, r *record.Reservation, e *record.Estimate) {
	if e.Day == 0 || e.Hits == 0 {
		return
	}
	reserved := Booking{Bucket: k.Bucket, Rule: k.Rule, Day: e.Day, Admitted: e.At}
	room := b.bookLate(now, &reserved, e.Account, 0, e.Hits) // without room, only the column unsettled changes
	if !room || !b.MayLackCalls(now) {
		return
	}
	if delay := b.delay(now, &reserved, e.Account); delay != 0 {
		reserved.Once = closedLate(r)
		b.apply(now, &reserved, reserved.Once)
		b.editEffect(now, &reserved, func(effect *record.Effect) { effect.Delay = delay })
	}
}

func (b *Books) appendLate(parts []LedgerEntry, l *record.Late, q *LedgerQuery) []LedgerEntry {
	day, on := l.Days()
	if q.periodOf(day) > q.To || q.periodOf(on) < q.From || l.Domain() != q.Domain {
		return parts
	}
	e := LedgerEntry{Bucket: l.Bucket(), Name: b.nameOf(l.Account()), Period: q.periodOf(day), LateDay: on, series: l.Account().Series}
	if !q.Match(e.Name) {
		return parts
	}
	e.Used, e.Unsettled = l.Numbers()
	return append(parts, e)
}

// UsedInSpan returns what a bucket has used under two rules since the beginning of the second one's span.
func (b *Books) UsedInSpan(bucket rules.Hash, was, rule *rules.Rule, now int64) (used int64) {
	l := &rule.Limit
	first, last := terms.DateOf(time.Unix(0, l.Span.From), l.Zone), terms.DateOf(time.Unix(0, now), l.Zone)+1 // in any zone
	series := []uint32{0, was.Series, rule.Series}
	slices.Sort(series)
	for _, s := range slices.Compact(series) {
		for day := first; day <= last; day++ {
			counter := record.CounterOf(b.table, record.Account{Bucket: bucket, Series: s}, record.Used, record.DayOf(day))
			used += counter.Count(record.DayOf(day))
		}
	}
	return max(used, 0)
}

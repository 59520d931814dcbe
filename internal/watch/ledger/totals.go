package ledger

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/terms"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Words of requests.
const (
	// Total asks for one row for each key and limit in the whole period.
	Total = "total"
	// Closed is the period that each customer has last completed, and current is its present one.
	Closed  = "closed"
	current = "current"
)

// longestMonth is in days.
const longestMonth = 31

// setOwnPeriod selects the days in which the billing periods of all customers lie, unless their day was moved.
func (q *query) setOwnPeriod(period, by string) error {
	if by != "" && by != Total {
		return watch.Invalid("by", "a billing period has one row for each key: leave it out, or write the period as a range of days")
	}
	today := bucket.DayOf(q.now.UTC())
	q.total, q.own, q.From, q.To = true, period, today-2*longestMonth+1, today+1
	if period == current {
		q.From += longestMonth
	}
	return q.checkKept()
}

// firstRead returns the first day or month that owners read. A period in which a customer's day was moved begins earlier.
func (q *query) firstRead() int32 {
	if q.own != "" {
		return q.From - 2*longestMonth
	}
	return q.From
}

// oldest returns the first day or month that a meter keeps for certain.
func (q *query) oldest(m bucket.Meter, zone *time.Location) int32 {
	today := bucket.DayOf(q.now.In(zone))
	if q.Monthly {
		return bucket.MonthOf(today) - int32(m.Months)
	}
	return today - int32(m.Days)
}

// checkKept refuses a total if no metered policy keeps its beginning, since whole keys would be missing then.
func (q *query) checkKept() error {
	oldest := int32(bucket.MaxDay)
	for _, l := range q.policies.limits {
		if l.Zone != nil {
			oldest = min(oldest, q.oldest(l.Rule.Meter, l.Zone))
		}
	}
	if q.total && oldest != bucket.MaxDay && q.From < oldest {
		return watch.Invalid("period", "may begin before %s, which is the oldest that the ledger keeps: ask for whole months, "+
			"or raise days and months of the meter", q.text(oldest))
	}
	return nil
}

// periodFor returns the first and the last day or month of the total of the bucket that has a name.
func (q *query) periodFor(n *name) (first, last int32) {
	if q.own == "" {
		return q.From, q.To
	}
	var calendar terms.Calendar
	zone := q.zone(n.Zone)
	if p := q.policies.of(n); p != nil {
		for _, l := range p.Limits {
			if l.Rule.Limit.Calendar == bucket.Month && (calendar.Usual == 0 || l.Name == n.Limit) {
				calendar.Usual = int(l.Rule.Limit.Anchor) + 1
			}
			zone = cmp.Or(l.Zone, zone)
		}
	}
	if c := q.clients.Find(n.key[q.clients.Attribute]); c != nil {
		calendar.Day, calendar.Moves, zone = c.Month.Day, c.Moves, c.Month.In(zone)
	}
	from, to := calendar.Period(q.start(bucket.DayOf(q.now.In(zone)), time.UTC))
	if q.own == Closed {
		from, to = calendar.Period(from.AddDate(0, 0, -1))
	}
	return bucket.DayOf(from), bucket.DayOf(to)
}

// totals adds up the entries of one bucket that lie in its period, to one for each name, if the query asks for that. It
// also returns what completes their rows.
func (q *query) totals(entries []bucket.LedgerEntry, losses []bucket.Loss) (sums []bucket.LedgerEntry, finish func(*weirv1.LedgerRow)) {
	if !q.total {
		return entries, func(*weirv1.LedgerRow) {}
	}
	n := parseName(entries[max(slices.IndexFunc(entries, func(e bucket.LedgerEntry) bool { return e.Name != "" }), 0)].Name)
	first, last := q.periodFor(&n)
	for _, e := range entries {
		if e.Period < first || e.Period > last {
			continue
		}
		at := slices.IndexFunc(sums, func(sum bucket.LedgerEntry) bool { return sum.Name == e.Name })
		if at < 0 {
			at, sums = len(sums), append(sums, bucket.LedgerEntry{Bucket: e.Bucket, Name: e.Name, Period: first})
		}
		sum := &sums[at]
		sum.Used, sum.Denied, sum.Unsettled = sum.Used+e.Used, sum.Denied+e.Denied, sum.Unsettled+e.Unsettled
		sum.Lost, sum.Degraded = sum.Lost || e.Lost, sum.Degraded || e.Degraded
	}
	return sums, func(row *weirv1.LedgerRow) {
		row.Period = q.text(first) + ".." + q.text(last)
		zone := q.zone(n.Zone)
		if c := q.clients.Find(row.GetClientId()); c != nil {
			zone = c.Month.In(zone)
		}
		q.markTotal(row, entries, losses, first, last, zone)
		if l := q.policies.limit(&n); l != nil && l.Zone != nil && first < max(q.oldest(l.Rule.Meter, zone), q.firstRead()) {
			mark(row, Expired)
		}
	}
}

// ends returns the first and the last day or month of a row's period.
func ends(period string) (first, last string) {
	first, last, _ = strings.Cut(period, "..")
	return first, cmp.Or(last, first)
}

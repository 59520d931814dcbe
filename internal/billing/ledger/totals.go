package ledger

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/records"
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
	if times, between := strings.CutPrefix(period, closedPrefix); between {
		return q.setClosedBetween(times)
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

// checkKept refuses a total if no metered policy keeps its beginning, since whole keys would be missing then.
func (q *query) checkKept() error {
	if oldest := q.oldestKept(); q.total && q.From < oldest {
		return watch.Invalid("period", "may begin before %s, which is the oldest that the ledger keeps: ask for whole months, "+
			"or raise days and months of the meter", q.text(oldest))
	}
	return nil
}

// A total is what one bucket has used in one period.
type total struct {
	// sums has an entry for each name.
	sums []bucket.LedgerEntry
	// first and last are the days or months that the row shows.
	first, last int32
	// period has the times. Its Began is the first day or month that has hits of the total.
	period terms.Period
	// adjusted has the part of each unit that corrects earlier periods.
	adjusted map[string]int64
	// corrected is set if a later period corrects this one.
	corrected bool
	// earlier is set if the period closed before the one that was asked for.
	earlier bool
}

func (t *total) add(e bucket.LedgerEntry) {
	at := slices.IndexFunc(t.sums, func(sum bucket.LedgerEntry) bool { return sum.Name == e.Name })
	if at < 0 {
		at, t.sums = len(t.sums), append(t.sums, bucket.LedgerEntry{Bucket: e.Bucket, Name: e.Name, Period: t.period.Began})
	}
	sum := &t.sums[at]
	sum.Used, sum.Denied, sum.Unsettled = sum.Used+e.Used, sum.Denied+e.Denied, sum.Unsettled+e.Unsettled
	sum.Lost, sum.Degraded = sum.Lost || e.Lost, sum.Degraded || e.Degraded
}

// bookIn adds an entry to the total of its period. Late bookings move from there to the total of the period in which
// they came, with the marks of their day among all entries. Either total may be nil.
func bookIn(own, later *total, e *bucket.LedgerEntry, all []bucket.LedgerEntry) {
	switch {
	case e.LateDay == 0 && own != nil:
		own.add(*e)
	case e.LateDay == 0 || own == later:
	default:
		if own != nil {
			own.add(bucket.LedgerEntry{Bucket: e.Bucket, Name: e.Name, Used: -e.Used, Unsettled: e.Unsettled})
			own.corrected = true
		}
		if later != nil && e.Used != 0 {
			degraded := slices.ContainsFunc(all, func(o bucket.LedgerEntry) bool { return o.Period == e.Period && o.Degraded })
			later.add(bucket.LedgerEntry{Bucket: e.Bucket, Name: e.Name, Used: e.Used, Degraded: degraded})
			head, _ := rowname.CutHead(e.Name)
			later.adjusted[cmp.Or(head.Unit, hitsUnit)] += e.Used
		}
	}
}

func newTotal(p *terms.Period) *total {
	return &total{first: p.First, last: p.Last, period: *p, adjusted: map[string]int64{}}
}

// rangeTotal adds up the entries of one bucket that lie in the query's range.
func (q *query) rangeTotal(entries []bucket.LedgerEntry, calendar terms.Calendar) *total {
	end := q.start(q.To+1, time.UTC)
	zone := calendar.At(end.Add(-furthestZone)).Zone
	p := terms.Period{First: q.From, Last: q.To, Began: q.From, Zone: zone, Start: q.start(q.From, zone), End: q.start(q.To+1, zone)}
	p.Closes = p.End.Add(terms.CloseTime)
	t := newTotal(&p)
	having := func(period int32) *total {
		if period < q.From || period > q.To {
			return nil
		}
		return t
	}
	for i := range entries {
		bookIn(having(entries[i].Period), having(q.periodOf(entries[i].LateDay)), &entries[i], entries)
	}
	return t
}

// ownTotals adds up the entries of one bucket by the billing periods that the query asks for.
func (q *query) ownTotals(entries []bucket.LedgerEntry, calendar terms.Calendar) []*total {
	periods := q.periodsOf(calendar)
	totals, wanted := make([]*total, len(periods)), q.wanted(periods)
	for i := range periods {
		p := &periods[i]
		// Another key of the account may still have this period as its last closed one, however long ago it began.
		asked, ofOtherKeys := wanted(p), q.withEarlier && !p.Closes.After(q.now) && p.Last >= q.From
		if asked || ofOtherKeys {
			totals[i] = newTotal(p)
			totals[i].earlier = !asked
		}
	}
	type dayOfPeriod struct {
		place int
		day   int32
	}
	billed := map[dayOfPeriod]int64{}
	for i := range entries {
		e := &entries[i]
		head, _ := rowname.CutHead(e.Name)
		own := placeOf(periods, e.Period, head.Tag)
		if own < 0 {
			continue
		}
		later := own
		if e.LateDay != 0 {
			later += firstOpen(periods[own:], e.LateDay, q.zone(head.Zone))
		}
		bookIn(totals[own], totals[later], e, entries)
		switch at := (dayOfPeriod{own, e.Period}); {
		case e.LateDay == 0:
			billed[at] += e.Used
		case later != own:
			billed[at] -= e.Used
		}
	}
	for at, used := range billed {
		if used != 0 {
			showDay(totals[at.place:], at.day)
		}
	}
	return slices.DeleteFunc(totals, func(t *total) bool { return t == nil })
}

// showDay corrects the dates of some totals, any of which may be nil, if the first one bills a day. A period that a
// subscription has ended reaches into that day, and a later one does not claim a day that was billed before it began.
func showDay(totals []*total, day int32) {
	if t := totals[0]; t != nil {
		endsOn := terms.DateOf(t.period.End.Add(-time.Nanosecond), t.period.Zone)
		t.last = max(t.last, min(day, endsOn, t.period.Last+1))
	}
	for _, t := range totals[1:] {
		if t != nil && day >= t.period.First {
			t.first = t.period.Began
		}
	}
}

// totalRows returns the rows of one bucket for a query that asks for totals.
func (q *query) totalRows(entries []bucket.LedgerEntry, losses []bucket.Loss) (rows []*weirv1.LedgerRow) {
	n := parseName(entries[max(slices.IndexFunc(entries, func(e bucket.LedgerEntry) bool { return e.Name != "" }), 0)].Name)
	record := q.recordOf(&n)
	history := record.HistoryAt(q.now.UnixNano())
	calendar := terms.Calendar{Own: history, Usual: q.usualMonths(&n)}
	var totals []*total
	if q.own == "" {
		totals = []*total{q.rangeTotal(entries, calendar)}
	} else {
		totals = q.ownTotals(entries, calendar)
	}
	for _, t := range totals {
		merged := q.merge(t.sums, losses, func(row *weirv1.LedgerRow) {
			q.finish(row, t, &n, entries, losses)
			if q.billed && q.own != "" && calendar.MayOverlap(&t.period) {
				mark(row, Overlap)
			}
			if q.billed {
				q.bill(row, t, history, record != nil && len(n.key) > 0)
				row.Billed.Forgotten = q.forgotten(&n, row)
			}
		})
		onlyCorrected := func(row *weirv1.LedgerRow) bool {
			return t.corrected && row.GetUsed() == 0 && row.GetDenied() == 0 && row.GetUnsettled() == 0 && row.GetBilled().GetAdjusted() == 0
		}
		rows = append(rows, slices.DeleteFunc(merged, onlyCorrected)...)
	}
	return rows
}

// finish gives the row of a total its period and its marks.
func (q *query) finish(row *weirv1.LedgerRow, t *total, n *name, entries []bucket.LedgerEntry, losses []bucket.Loss) {
	row.Period = q.text(t.first) + ".." + q.text(t.last)
	first, last, zone := t.period.Began, t.last, t.period.Zone
	q.markTotal(row, entries, losses, first, last, zone)
	limit, meter := q.meterOf(n)
	// A period may have hits of the day before it, whose counter is dropped by the date in UTC.
	if t.first < max(q.oldestWhole(limit, meter, zone), q.oldestWhole(limit, meter, time.UTC), q.firstRead()) {
		mark(row, Expired)
	}
}

// bill gives the row of a total what only a bill has. If the client is named, it gets the tier and the labels of its time.
func (q *query) bill(row *weirv1.LedgerRow, t *total, history terms.History, named bool) {
	p := &t.period
	row.Billed = &weirv1.BilledPeriod{Name: row.GetPeriod(), Adjusted: t.adjusted[row.GetUnit()], Earlier: t.earlier}
	closes := p.Closes.UTC().Format(time.RFC3339)
	if q.own != "" { // ClosingTime reads the time in this name
		row.Billed.Name = q.text(p.First) + " " + closes
	}
	if !p.Closes.After(q.now) || q.own == closedPrefix {
		row.Billed.ClosedAt = closes
	}
	if !named {
		return
	}
	until := p.End
	if until.After(q.now) {
		until = q.now.Add(time.Second) // the leader's clock may be ahead
	}
	tiers, last := history.During(p.Start, until)
	row.Client = q.clients.Labels(&records.Client{Tier: last.Tier, Labels: last.Labels})
	for _, span := range tiers {
		if span.Until.Equal(until) {
			span.Until = p.End
		}
		if span.Tier != "" {
			row.Billed.Tiers = append(row.Billed.Tiers, &weirv1.TierDays{
				Tier: q.clients.Show(tier, span.Tier),
				From: terms.Format(terms.DateOf(span.From, p.Zone)), To: terms.Format(terms.DateOf(span.Until.Add(-1), p.Zone)),
			})
		}
	}
}

// ends returns the first and the last day or month of a row's period.
func ends(period string) (first, last string) {
	first, last, _ = strings.Cut(period, "..")
	return first, cmp.Or(last, first)
}

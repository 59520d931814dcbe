package ledger

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/metermonth"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/since"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// closedPrefix begins a period that asks for all billing periods that closed between two times.
const closedPrefix = Closed + ":"

// ClosedSince returns the period of a request for all billing periods that have closed after a time. from is a time, a
// date or an age such as 7d.
func ClosedSince(from string) string { return closedPrefix + from + ".." }

// Continue makes a request ask for the periods that one of its pages has. Further pages and other regions then have the
// same ones, also if more close meanwhile.
func Continue(in *weirv1.GetLedgerRequest, page *weirv1.GetLedgerResponse) {
	if strings.HasPrefix(in.GetPeriod(), closedPrefix) && strings.HasSuffix(in.GetPeriod(), "..") {
		in.Period += page.GetClosedUntil()
	}
}

// setClosedBetween selects the billing periods that closed between two times. The second one is now if it is left out.
func (q *query) setClosedBetween(times string) (err error) {
	from, until, _ := strings.Cut(times, "..")
	q.until = q.now.UTC().Truncate(time.Second)
	if until != "" {
		if q.until, err = filetext.DateOrTime(until); err != nil || q.until.After(q.now.Add(terms.CloseTime-terms.SettleTime)) {
			return watch.Invalid("period", "%.48q is not a time that has passed: leave it out, or compare the clocks of the nodes", until)
		}
	}
	if q.since, err = since.Parse(from, q.until); err != nil || q.since.Year() < 1971 || q.since.After(q.until) {
		return watch.Invalid("since", "%.48q is not a time that has passed: write next_since of the last export, a date, or an age such as 7d", from)
	}
	later, _ := since.Parse(from, q.until.Add(time.Second))
	q.total, q.own, q.sinceIsAge = true, closedPrefix, !later.Equal(q.since)
	q.From, q.To = bucket.DayOf(q.since)-longestMonth, bucket.DayOf(q.now.UTC())+1
	return nil
}

// clientAttribute returns the attribute that names the client of a key. That may be one that named clients earlier.
func (q *query) clientAttribute(n *name) string {
	inKey := func(attribute string) bool { return n.key[attribute] != "" }
	if at := slices.IndexFunc(q.calendars.Attributes, inKey); at >= 0 && !inKey(q.clients.Attribute) {
		return q.calendars.Attributes[at]
	}
	return q.clients.Attribute
}

// recordOf returns the record that the client of a key has or had last, or nil.
func (q *query) recordOf(n *name) *records.Client {
	if n.link == "" {
		attribute := q.clientAttribute(n)
		return q.clients.By(attribute).Known(n.key[attribute])
	}
	if q.linked == nil {
		q.linked = map[string]*records.Client{}
		for record := range q.clients.All {
			q.linked[q.clients.Link(record)] = record
		}
	}
	return q.linked[n.link]
}

// usualMonths returns the history of the month of a key's limit.
func (q *query) usualMonths(n *name) terms.History {
	id, usual := cmp.Or(n.id, n.Policy), terms.Month{Day: 1, Zone: n.Zone}
	if p := q.policies.of(n); p != nil {
		id, usual = p.Spec().ID, metermonth.Of(p.Spec(), n.Limit)
	}
	limit := metermonth.Name(id, n.Limit)
	if l := q.policies.limit(n); l == nil || (l.Zone == nil && l.Rule.Limit.Calendar != bucket.Month) {
		if removed := q.calendars.Removed(limit); removed != nil {
			return removed
		}
	}
	return q.calendars.Of(limit, usual)
}

// periodsOf returns the periods of a calendar that the query may have read days of, up to the one after the present one.
func (q *query) periodsOf(calendar terms.Calendar) (periods []terms.Period) {
	for p := range calendar.Periods(terms.Midnight(max(q.firstRead()-1, 1), time.UTC)) {
		if periods = append(periods, p); p.Start.After(q.now) {
			break
		}
	}
	return periods
}

// wanted returns a test for the periods that the query asks for.
func (q *query) wanted(periods []terms.Period) func(*terms.Period) bool {
	switch q.own {
	case current:
		return func(p *terms.Period) bool { return !p.Start.After(q.now) && p.End.After(q.now) }
	case closedPrefix:
		return func(p *terms.Period) bool { return p.Closes.After(q.since) && !p.Closes.After(q.until) }
	}
	// A reader of the ledger gets a period as soon as it has ended. A bill gets it once its last day is over too, which is
	// shortly before it closes. An export just after midnight would otherwise repeat the period before.
	over := func(p *terms.Period) time.Time {
		if q.billed {
			return p.Closes.Add(-terms.CloseTime)
		}
		return p.End
	}
	var latest time.Time
	for i := range periods {
		if at := over(&periods[i]); !at.After(q.now) && at.After(latest) {
			latest = at
		}
	}
	return func(p *terms.Period) bool { return over(p).Equal(latest) }
}

// placeOf returns the place among some periods of the one that has the hits of a day with a tag.
func placeOf(periods []terms.Period, day int32, tag terms.Tag) int {
	after := slices.IndexFunc(periods, func(p terms.Period) bool { return !p.Reached(day, tag) })
	if after < 0 {
		return len(periods) - 1
	}
	return after - 1
}

// firstOpen returns the place of the first of some periods that is still open when a day ends in a zone.
func firstOpen(periods []terms.Period, day int32, zone *time.Location) int {
	closes := terms.Midnight(day+1, zone).Add(terms.CloseTime)
	if at := slices.IndexFunc(periods, func(p terms.Period) bool { return !p.Closes.Before(closes) }); at >= 0 {
		return at
	}
	return len(periods) - 1
}

package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/losscause"
	"github.com/weir-io/weir/internal/billing/rowname"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The marks of rows. docs/billing.md explains them.
const (
	// Lost is the mark of a row that may lack hits, settlements or refunds.
	Lost = "lost"
	// Expired is the mark of a total whose period begins before the oldest one that the ledger keeps.
	Expired = "expired"
	// Overlap is the mark of a bill of which release v0.5.0 may have exported days in another row.
	Overlap = "overlap"
	// Pending is the mark of a row for which a member may still have hits.
	Pending = "pending"
	// Unnamed is the mark of a row whose name never reached the key's owner.
	Unnamed = "unnamed"
	// Partial is the mark of a row whose key may have further rows, from other regions. Its value is hashed by each
	// cluster's own secret, or is missing.
	Partial = "partial"
	// Regional is the mark of one region's part of a global policy.
	Regional = "regional"
	// Degraded is the mark of a row in which a request may count twice.
	Degraded = "degraded"
	// Keyed is the mark of a sum to which several regions have added calls with idempotency keys. They may be the same calls.
	Keyed = "keyed"
)

// byGravity has all marks, the gravest first.
var byGravity = []string{Lost, Expired, Overlap, Pending, Unnamed, Partial, Regional, Degraded, Keyed}

// mark adds marks to a row.
func mark(row *weirv1.LedgerRow, more ...string) { setMarks(row, slices.Concat(row.GetMarks(), more)) }

func setMarks(row *weirv1.LedgerRow, marks []string) {
	slices.SortFunc(marks, func(a, b string) int { return cmp.Compare(slices.Index(byGravity, a), slices.Index(byGravity, b)) })
	row.Marks, row.Mark = slices.Compact(marks), ""
	if len(marks) > 0 {
		row.Mark = marks[0]
	}
}

const (
	// settleTime is for how long after a period a loss is assumed to hit settlements that belong to it. The row of a later
	// one that is lost shows its estimate as unsettled.
	settleTime = 10 * time.Minute
	// furthestZone is the most that a zone differs from UTC.
	furthestZone = 14 * time.Hour
)

// lacks reports whether a loss may have taken hits from the periods first to last in a zone.
func (q *query) lacks(l bucket.Loss, first, last int32, zone *time.Location) bool {
	if l.Day != 0 {
		return !l.Strangers && q.periodOf(l.Day) >= first && q.periodOf(l.Day) <= last
	}
	return l.From < q.start(last+1, zone).Add(settleTime).UnixNano() && l.To >= q.start(first, zone).UnixNano()
}

// markLosses marks a row of the periods first to last for each loss that may have taken hits from it. wasStranger reports
// whether the row's key may have had no records during a period.
func (q *query) markLosses(row *weirv1.LedgerRow, losses []bucket.Loss, first, last int32, zone *time.Location, wasStranger func(period int32) bool) {
	for _, l := range losses {
		period := q.periodOf(l.Day)
		asStranger := l.Strangers && l.Cause == losscause.Memory && period >= first && period <= last && wasStranger(period)
		if asStranger || q.lacks(l, first, last, zone) {
			markLost(row, describe(l))
		}
	}
}

// markTotal is markLosses for the sum of a bucket's entries, which are in the order of their periods. A key has no entry for
// a period in which all its hits found no memory, so it counts as an unknown key until its first entry.
func (q *query) markTotal(row *weirv1.LedgerRow, entries []bucket.LedgerEntry, losses []bucket.Loss, first, last int32, zone *time.Location) {
	q.markLosses(row, losses, first, last, zone, func(period int32) bool {
		return period < entries[0].Period ||
			slices.ContainsFunc(entries, func(e bucket.LedgerEntry) bool { return e.Period == period && e.Lost })
	})
}

// markLost marks a row for a loss.
func markLost(row *weirv1.LedgerRow, l *weirv1.Loss) {
	mark(row, Lost)
	row.Losses = joinLosses(row.GetLosses(), &weirv1.Loss{Cause: l.GetCause(), From: l.GetFrom(), To: l.GetTo(), Seconds: l.GetSeconds()})
}

// pageLosses returns the losses for which keys may be missing in the periods of the query, in some zone.
func (q *query) pageLosses(losses []bucket.Loss) (found []*weirv1.Loss) {
	for _, l := range losses {
		first, last := l.Day, l.Day
		if l.Day == 0 {
			first, last = bucket.DayOf(time.Unix(0, l.From).UTC().Add(-furthestZone)), bucket.DayOf(time.Unix(0, l.To).UTC().Add(furthestZone))
		}
		if periods := q.periods(q.periodOf(first), q.periodOf(last)); periods != nil {
			loss := describe(l)
			loss.Periods, loss.Accepted = periods, new(l.Accepted)
			found = append(found, loss)
		}
	}
	return found
}

// lossyPeriods returns a range that covers the periods of some losses, or nil for none.
func lossyPeriods(losses []*weirv1.Loss) (periods *weirv1.PeriodRange) {
	for _, l := range losses {
		periods = widen(periods, l.GetPeriods())
	}
	return periods
}

// periods returns the part of the query's periods that lies in a range, or nil if none does.
func (q *query) periods(first, last int32) *weirv1.PeriodRange {
	first, last = max(first, q.From), min(last, q.To)
	if first > last {
		return nil
	}
	return &weirv1.PeriodRange{First: q.text(first), Last: q.text(last)}
}

// widen returns a range that covers two, either of which may be nil.
func widen(a, b *weirv1.PeriodRange) *weirv1.PeriodRange {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return &weirv1.PeriodRange{First: min(a.GetFirst(), b.GetFirst()), Last: max(a.GetLast(), b.GetLast())}
}

// markIncomplete marks a sum of several keys for each loss of a page that may have taken a whole key from its period.
func markIncomplete(sum *weirv1.LedgerRow, page *weirv1.GetLedgerResponse) {
	first, last := ends(sum.GetPeriod())
	for _, l := range page.GetLosses() {
		switch {
		case last < l.GetPeriods().GetFirst() || first > l.GetPeriods().GetLast():
		case l.GetCause() == Regional: // the rows of global policies have that mark already
		case l.GetCause() == losscause.Pending.String():
			mark(sum, Pending)
		case l.GetCause() == Expired:
			mark(sum, Expired)
		default:
			markLost(sum, l)
		}
	}
}

// AddLosses makes a page say that keys may be missing wherever another one says so.
func AddLosses(page, other *weirv1.GetLedgerResponse) { addLosses(page, other.GetLosses()) }

func addLosses(page *weirv1.GetLedgerResponse, losses []*weirv1.Loss) {
	if len(losses) > 0 {
		page.Losses = joinLosses(page.GetLosses(), losses...)
		page.Lossy, page.LossyPeriods = true, lossyPeriods(page.GetLosses())
	}
}

// markPending marks the rows for which members may have hits since a time.
func (q *query) markPending(page *weirv1.GetLedgerResponse, since, now int64) {
	addLosses(page, q.pageLosses([]bucket.Loss{{From: since, To: now, Cause: losscause.Pending}}))
	for _, row := range page.GetRows() {
		zone := time.UTC
		if l := q.policies.limit(&name{Head: rowname.Head{Policy: row.GetPolicy(), Limit: row.GetLimitName()}}); l != nil {
			zone = cmp.Or(l.Zone, zone)
		}
		if c := q.clients.Find(row.GetClientId()); c != nil {
			zone = c.Month.In(zone)
		}
		if _, last := ends(row.GetPeriod()); last >= q.text(q.periodOf(bucket.DayOf(time.Unix(0, since).Add(-settleTime).In(zone)))) {
			mark(row, Pending)
		}
	}
}

package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/rowname"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The marks of rows. docs/quotas.md explains them.
const (
	// Lost is the mark of a row that may lack hits.
	Lost = "lost"
	// Expired is the mark of a total whose period begins before the oldest one that the ledger keeps.
	Expired = "expired"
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
var byGravity = []string{Lost, Expired, Pending, Unnamed, Partial, Regional, Degraded, Keyed}

// Marks returns the marks of a row, which a node of release v0.4.0 may have written.
func Marks(row *weirv1.LedgerRow) []string {
	if len(row.GetMarks()) == 0 && row.GetMark() != "" {
		return []string{row.GetMark()}
	}
	return row.GetMarks()
}

// mark adds marks to a row.
func mark(row *weirv1.LedgerRow, more ...string) { setMarks(row, slices.Concat(Marks(row), more)) }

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

// lossyPeriods returns the periods of the query of which keys may be missing, in some zone. It returns nil for none.
func (q *query) lossyPeriods(losses []bucket.Loss) (periods *weirv1.PeriodRange) {
	for _, l := range losses {
		first, last := l.Day, l.Day
		if l.Day == 0 {
			first, last = bucket.DayOf(time.Unix(0, l.From).UTC().Add(-furthestZone)), bucket.DayOf(time.Unix(0, l.To).UTC().Add(furthestZone))
		}
		periods = widen(periods, q.periods(q.periodOf(first), q.periodOf(last)))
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

// allPeriods stands for the lossy periods of a node of release v0.4.0, which does not name them.
func allPeriods() *weirv1.PeriodRange { return &weirv1.PeriodRange{First: "0", Last: "9"} }

// mayLack reports whether a page says that keys may be missing in some part of a period.
func mayLack(page *weirv1.GetLedgerResponse, period string) bool {
	first, last := ends(period)
	lossy := cmp.Or(page.GetLossyPeriods(), allPeriods())
	return page.GetLossy() && last >= lossy.GetFirst() && first <= lossy.GetLast()
}

// AddLosses makes a page say that keys may be missing wherever another one says so.
func AddLosses(page *weirv1.GetLedgerResponse, lossy bool, periods *weirv1.PeriodRange) {
	if lossy {
		page.Lossy, page.LossyPeriods = true, widen(page.GetLossyPeriods(), cmp.Or(periods, allPeriods()))
	}
}

// markPending marks the rows for which members may have hits since a time.
func (q *query) markPending(page *weirv1.GetLedgerResponse, since, now int64) {
	periods := q.lossyPeriods([]bucket.Loss{{From: since, To: now}})
	AddLosses(page, periods != nil, periods)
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

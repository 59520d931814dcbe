package ledger

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/bounds"
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A query is a request that was validated.
type query struct {
	bucket.LedgerQuery
	rows      int
	partition int    // is where the page begins
	after     string // is the id of the last row that was read there
	zones     map[string]*time.Location
	suffixes  map[[2]string]string // see suffixesOf
}

func cursor(partition int, after string) string { return strconv.Itoa(partition) + "-" + after }

func (l *Ledger) parse(in *weirv1.GetLedgerRequest) (q *query, err error) {
	q = &query{zones: map[string]*time.Location{}, suffixes: suffixesOf(l.cfg.Policies(), in.GetDomain())}
	if d := in.GetDomain(); d != "*" && !bounds.IsName(d) {
		return nil, watch.Invalid("domain", "%.80q is not a domain: name the one whose policies are metered", d)
	}
	if len(in.GetKey()) > bounds.MaxName+1+bounds.MaxValue {
		return nil, watch.Invalid("key", "has %d bytes: a value has at most %d", len(in.GetKey()), bounds.MaxValue)
	}
	if in.GetCursor() != "" {
		digits, after, ok := strings.Cut(in.GetCursor(), "-")
		n, err := strconv.Atoi(digits)
		if !ok || err != nil || n >= bucket.Partitions {
			return nil, watch.Invalid("cursor", "%.48q is not the next_cursor of an answer", in.GetCursor())
		}
		q.partition, q.after = n, after
	}
	if q.rows, err = watch.Limit(in.GetLimit(), usualRows, MaxRows); err != nil {
		return nil, err
	}
	q.Domain, q.Match = bucket.DomainID(in.GetDomain()), l.matcher(in.GetPolicy(), in.GetKey())
	return q, q.setPeriod(in.GetPeriod(), strings.ToLower(in.GetBy()))
}

const (
	dayLayout   = time.DateOnly
	monthLayout = "2006-01"
)

func (q *query) setPeriod(period, by string) error {
	if by != "" && by != "day" && by != "month" {
		return watch.Invalid("by", "%.32q is not day or month", by)
	}
	q.From, q.To, q.Monthly = 1, bucket.MaxDay, by != "day"
	if period != "" && period != "all" {
		first, last, isRange := strings.Cut(period, "..")
		if !isRange {
			last = first
		}
		layout := monthLayout
		if len(first) == len(dayLayout) {
			layout, q.Monthly = dayLayout, false
		}
		from, errFrom := time.Parse(layout, first)
		to, errTo := time.Parse(layout, last)
		switch {
		case errFrom != nil || errTo != nil || to.Before(from):
			return watch.Invalid("period", "%.48q is not a period: write 2027-01, 2027-01-31, a range such as 2027-01..2027-03, or all", period)
		case layout == monthLayout:
			to = to.AddDate(0, 1, -1)
		case by == "month":
			return watch.Invalid("period", "is written in days, but the rows are to be months: write a month, such as %s", from.Format(monthLayout))
		}
		q.From, q.To = bucket.DayOf(from), bucket.DayOf(to)
	}
	if q.Monthly {
		q.From, q.To = bucket.MonthOf(q.From), bucket.MonthOf(q.To)
	}
	return nil
}

// start returns when a day or month begins in a zone.
func (q *query) start(period int32, zone *time.Location) time.Time {
	if q.Monthly {
		return time.Date(1970, time.Month(1+period), 1, 0, 0, 0, 0, zone)
	}
	return time.Date(1970, 1, int(1+period), 0, 0, 0, 0, zone)
}

func overlaps(losses []bucket.Loss, from, until time.Time) bool {
	return slices.ContainsFunc(losses, func(l bucket.Loss) bool { return l.From < until.UnixNano() && l.To >= from.UnixNano() })
}

// lossy reports whether a loss falls into the query's periods in some zone.
func (q *query) lossy(losses []bucket.Loss) bool {
	const furthestZone = 14 * time.Hour
	return overlaps(losses, q.start(q.From, time.UTC).Add(-furthestZone), q.start(q.To+1, time.UTC).Add(furthestZone))
}

// settleTime is for how long after a period a loss is assumed to hit settlements that belong to it.
const settleTime = 10 * time.Minute

func (q *query) row(id string, e *bucket.LedgerEntry, losses []bucket.Loss) *weirv1.LedgerRow {
	n := parseName(e.Name)
	row := &weirv1.LedgerRow{
		Period: q.start(e.Period, time.UTC).Format(dayLayout), Policy: n.policy, LimitName: n.limit, Key: n.key, Client: n.client,
		Used: e.Used, Unit: cmp.Or(n.unit, "hits"), Denied: uint64(max(e.Denied, 0)), Id: id,
		Global: n.suffix != "", Superseded: n.suffix != q.suffixes[[2]string{n.policy, n.limit}],
	}
	if q.Monthly {
		row.Period = row.Period[:len(monthLayout)]
	}
	if e.Name == "" {
		row.Unit = ""
	}
	if zone := q.zone(n.zone); overlaps(losses, q.start(e.Period, zone), q.start(e.Period+1, zone).Add(settleTime)) {
		row.Mark = "lost"
	} else if e.Degraded {
		row.Mark = "degraded"
	}
	return row
}

func (q *query) zone(name string) *time.Location {
	if q.zones[name] == nil {
		zone, _ := time.LoadLocation(name) // it was valid in a document
		q.zones[name] = cmp.Or(zone, time.UTC)
	}
	return q.zones[name]
}

// matcher returns a test of names for a policy and a key, either of which may be empty. A key matches a value of the
// bucket's key or of its client's record, alone or as attribute=value.
func (l *Ledger) matcher(policy, key string) func(name string) bool {
	if policy == "" && key == "" {
		return func(string) bool { return true }
	}
	labels := map[string][]string{} // has the ways in which each attribute would show the key
	return func(name string) bool {
		if own, _ := cutText(name); policy != "" && own != policy {
			return false
		}
		for tagged, label := range pairsOf(name) {
			attribute := tagged[1:]
			if labels[attribute] == nil {
				value := strings.TrimPrefix(key, attribute+"=")
				labels[attribute] = []string{value, l.cfg.Namer.Value(l.cfg.Policies(), attribute, value)}
			}
			if slices.Contains(labels[attribute], label) {
				return true
			}
		}
		return key == ""
	}
}

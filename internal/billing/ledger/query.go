package ledger

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/directory"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A query is a request that was validated.
type query struct {
	bucket.LedgerQuery
	rows int
	// partition is where the page begins, and after is the id of the last row that was read there.
	partition int
	after     string
	policy    string
	customer  *customer
	policies  policies
	clients   *directory.Clients
	zones     map[string]*time.Location
	now       time.Time
	// total is set if each key has one row for the whole period, and own is closed or current if that is its billing period.
	total bool
	own   string
	// since and until bound when the billing periods have closed, if own is closedPrefix.
	since, until time.Time
	// sinceIsAge is set if since was given as an age, such as 7d.
	sinceIsAge bool
	// billed is set if totals are to be as a bill has them.
	billed bool
	// withEarlier is set if the periods before the last closed one are wanted too.
	withEarlier bool
	calendars   terms.Calendars
	// linked has the records by the links that forgotten keys keep. It is nil until one is needed.
	linked map[string]*records.Client
}

// cursorAttribute precedes the attribute that a bare value of the first page was found under, at the end of a cursor.
const cursorAttribute = "@"

func cursor(partition int, after string) string { return strconv.Itoa(partition) + "-" + after }

func (l *Ledger) parse(in *weirv1.GetLedgerRequest) (q *query, err error) {
	snapshot := l.cfg.Policies()
	q = &query{zones: map[string]*time.Location{}, policy: in.GetPolicy(), policies: policiesOf(snapshot, in.GetDomain())}
	q.clients = l.cfg.Customers.Of(snapshot, l.cfg.Records(), in.GetDomain(), l.cfg.Clock.Now())
	q.now, q.calendars = time.Unix(0, l.cfg.Clock.Now()), l.cfg.Calendars(in.GetDomain())
	q.customer = newCustomer(in.GetKey(), q.policies, q.clients)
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
			return nil, watch.Invalid("cursor", "%.48q is not the next_cursor of a response", in.GetCursor())
		}
		q.partition, q.after = n, after
	}
	if q.rows, err = watch.Limit(in.GetLimit(), usualRows, MaxRows); err != nil {
		return nil, err
	}
	q.Domain, q.Match = bucket.DomainID(in.GetDomain()), q.customer.mayHave
	err = q.setPeriod(in.GetPeriod(), strings.ToLower(in.GetBy()))
	q.billed = q.total && in.GetAsBilled()
	q.Late, q.withEarlier = q.billed, q.billed && q.own == Closed && in.GetWithEarlier()
	return q, err
}

const (
	dayLayout   = time.DateOnly
	monthLayout = "2006-01"
)

func (q *query) setPeriod(period, by string) error {
	if by != "" && by != "day" && by != "month" && by != Total {
		return watch.Invalid("by", "%.32q is not day, month or total", by)
	}
	if period == Closed || period == current || strings.HasPrefix(period, closedPrefix) {
		return q.setOwnPeriod(period, by)
	}
	q.total = by == Total
	if q.total && (period == "" || period == "all") {
		return watch.Invalid("period", "a total needs a period: write closed, current, 2027-01, or a range such as 2027-01-17..2027-02-16")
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
			return watch.Invalid("period", "%.48q is not a period: write 2027-01, 2027-01-31, a range such as 2027-01..2027-03, "+
				"closed, current or all", period)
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
	return q.checkKept()
}

// start returns when a day or month begins in a zone.
func (q *query) start(period int32, zone *time.Location) time.Time {
	if q.Monthly {
		return time.Date(1970, time.Month(1+period), 1, 0, 0, 0, 0, zone)
	}
	return time.Date(1970, 1, int(1+period), 0, 0, 0, 0, zone)
}

// periodOf returns the query's period that has a day.
func (q *query) periodOf(day int32) int32 {
	if q.Monthly {
		return bucket.MonthOf(day)
	}
	return day
}

// text returns a period as rows show it.
func (q *query) text(period int32) string {
	if q.Monthly {
		return q.start(period, time.UTC).Format(monthLayout)
	}
	return q.start(period, time.UTC).Format(dayLayout)
}

func (q *query) zone(name string) *time.Location {
	if q.zones[name] == nil {
		zone, _ := time.LoadLocation(name) // it was valid in a document
		q.zones[name] = cmp.Or(zone, time.UTC)
	}
	return q.zones[name]
}

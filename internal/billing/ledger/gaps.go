package ledger

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/losscause"
	"github.com/weir-io/weir/internal/billing/metermonth"
	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// EmptySince says why an empty since is refused. A caller that has lost its cursor would get only the last periods.
const EmptySince = "is empty: give the time that the last export named, or an age such as 30d"

// gaps returns the reasons for which an export of the periods that closed since a time may lack whole bills. A missing
// row cannot have a mark, so they are losses of the page. joined is set if the cluster has other regions.
func (q *query) gaps(joined bool) (gaps []*weirv1.Loss) {
	var dropped *weirv1.PeriodRange
	global := false
	for _, l := range q.billedLimits() {
		first := q.From
		// An age is meant to overlap earlier exports, which have had the long periods while they were whole.
		if !q.sinceIsAge && bucket.DayOf(q.since)-terms.LongestPeriod-2 < l.oldest { // it closes up to two dates after its last
			first = q.firstDayClosed(l.months)
		}
		if first < l.oldest {
			dropped = widen(dropped, &weirv1.PeriodRange{First: q.text(first), Last: q.text(l.oldest - 1)})
		}
		global = global || l.global
	}
	if dropped != nil {
		gaps = append(gaps, &weirv1.Loss{Cause: Expired, Periods: dropped})
	}
	if global && joined {
		gaps = append(gaps, &weirv1.Loss{Cause: Regional, Periods: q.periods(q.From, q.To)})
	}
	return gaps
}

// A billedLimit is a limit that the rows of a query may be of.
type billedLimit struct {
	// oldest is the first day that its meter keeps for certain.
	oldest int32
	months terms.History
	global bool
}

// billedLimits returns the metered limits that the query selects, and those that were removed during its periods.
func (q *query) billedLimits() (all []billedLimit) {
	for at, l := range q.policies.limits {
		if l.Zone != nil && q.selects(q.policies.byID[at[0]]) {
			n := &name{Head: rowname.Head{Limit: at[1]}, id: at[0]}
			oldest := q.oldestWhole(metermonth.Name(at[0], at[1]), l.Rule.Meter, l.Zone)
			all = append(all, billedLimit{oldest, q.usualMonths(n), l.Rule.Global})
		}
	}
	for limit, past := range q.calendars.Limits {
		id, name, _ := strings.Cut(limit, "/")
		removedLately := q.policies.limits[[2]string{id, name}] == nil && bucket.DayOf(past[len(past)-1].Until) >= q.From
		if removedLately && (q.policy == "" || q.policy == id) {
			oldest := q.oldestWhole(limit, q.removedMeter(limit), time.UTC)
			all = append(all, billedLimit{oldest: oldest, months: q.calendars.Removed(limit)})
		}
	}
	return all
}

// selects reports whether the query asks for the rows of a policy.
func (q *query) selects(p *policy.CompiledPolicy) bool {
	return q.policy == "" || q.policies.sameCount(p, q.policy)
}

// firstDayClosed returns the first day of the earliest period that the query asks for, among the calendars of all clients.
func (q *query) firstDayClosed(usual terms.History) int32 {
	first, wanted := int32(bucket.MaxDay), q.wanted(nil)
	visit := func(own terms.History) {
		for p := range (terms.Calendar{Own: own, Usual: usual}).Periods(q.since.Add(-48 * time.Hour)) {
			if p.Start.After(q.since) {
				return
			}
			if wanted(&p) {
				first = min(first, p.Began)
			}
		}
	}
	visit(nil)
	for record := range q.clients.All {
		if own := record.HistoryAt(q.now.UnixNano()); own.ChangesCalendar() || usual.ChangesCalendar() || record.Month != (terms.Month{}) {
			visit(own)
		}
	}
	return first
}

// LossOf returns the first of some losses that has a cause, or nil.
func LossOf(losses []*weirv1.Loss, cause string) *weirv1.Loss {
	if at := slices.IndexFunc(losses, func(l *weirv1.Loss) bool { return l.GetCause() == cause }); at >= 0 {
		return losses[at]
	}
	return nil
}

// CheckKept returns an error if the ledger has dropped days of the periods that the bill is to have.
func (b *Bill) CheckKept() error {
	dropped := LossOf(b.losses.GetLosses(), Expired)
	if dropped == nil {
		return nil
	}
	last, _ := time.Parse(dayLayout, dropped.GetPeriods().GetLast())
	return fmt.Errorf("periods that have closed since then may begin before %s, which is the oldest that the ledger keeps, "+
		"so bills may be missing or too low", last.AddDate(0, 0, 1).Format(dayLayout))
}

// CheckCopies returns an error if the bill is one of the periods since a time, and partitions of the ledger are missing. They
// may come back with their nodes, so the next export must begin at the same time.
func (b *Bill) CheckCopies() error {
	if b.nextSince == "" || LossOf(Unaccepted(b.losses.GetLosses()), losscause.NoCopy.String()) == nil {
		return nil
	}
	return errors.New("a part of the ledger is missing with its replica, so bills would be skipped: start the nodes that are " +
		"down and export again with the same since, or run weir losses accept if their data is gone")
}

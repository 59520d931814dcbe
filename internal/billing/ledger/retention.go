package ledger

import (
	"cmp"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/metermonth"
	"github.com/weir-io/weir/internal/billing/terms"
)

// meterOf returns the name of a key's limit in the calendars, and what its meter keeps.
func (q *query) meterOf(n *name) (limit string, kept bucket.Meter) {
	id := cmp.Or(n.id, n.Policy)
	if p := q.policies.of(n); p != nil {
		id = p.Spec().ID
	}
	limit = metermonth.Name(id, n.Limit)
	if l := q.policies.limit(n); l != nil && l.Zone != nil {
		return limit, l.Rule.Meter
	}
	return limit, q.removedMeter(limit)
}

// removedMeter returns what a limit kept when its meter was removed. If an earlier release has removed it, that release's
// default is assumed.
func (q *query) removedMeter(limit string) bucket.Meter {
	if past := q.calendars.Meters.Of(limit); len(past) > 0 {
		return bucket.Meter{Days: past[len(past)-1].Days, Months: past[len(past)-1].Months}
	}
	return bucket.Meter{Days: terms.EarlierDefaultDays, Months: 13}
}

// oldest returns the first day or month that the meter of a limit keeps for certain. What was booked before an edit has
// the retention of that time.
func (q *query) oldest(limit string, m bucket.Meter, zone *time.Location) int32 {
	periodAt := func(t time.Time) int32 { return q.periodOf(bucket.DayOf(t.In(zone))) }
	keptFrom := func(days, months uint16) int32 {
		if q.Monthly {
			return periodAt(q.now) - int32(months)
		}
		return periodAt(q.now) - int32(days)
	}
	oldest := keptFrom(m.Days, m.Months)
	for _, earlier := range q.calendars.Meters.Of(limit) {
		firstAfter := periodAt(earlier.Until.Add(furthestZone)) + 1 // in the zone of any client
		oldest = max(oldest, min(keptFrom(earlier.Days, earlier.Months), firstAfter))
	}
	return oldest
}

// oldestWhole is oldest, but returns 0 if the domain was not metered yet on the days that are not kept.
func (q *query) oldestWhole(limit string, m bucket.Meter, zone *time.Location) int32 {
	oldest, meters := q.oldest(limit, m, zone), q.calendars.Meters
	if meters == nil || meters.Since.IsZero() {
		return oldest
	}
	if firstBooked := bucket.DayOf(meters.Since.Add(-longestBackdating)); q.periodOf(firstBooked) >= oldest {
		return 0
	}
	return oldest
}

// longestBackdating is how long before its arrival a hit can be dated: by the age of a late report, and by its zone.
const longestBackdating = 8 * 24 * time.Hour

// oldestKept returns the first day or month that some metered policy keeps, or 0 if there is no such policy.
func (q *query) oldestKept() int32 {
	oldest := int32(bucket.MaxDay)
	for at, l := range q.policies.limits {
		if l.Zone != nil {
			oldest = min(oldest, q.oldest(metermonth.Name(at[0], at[1]), l.Rule.Meter, l.Zone))
		}
	}
	return oldest % bucket.MaxDay
}

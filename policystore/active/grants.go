package active

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
)

// addedUp begins the id of the grant that is the sum of a prepaid balance's old ones.
const addedUp = "earlier:"

// keepGrants adds the grants that a client has to the record that replaces its own, which may have been read before a
// payment. was is nil for a new client.
func keepGrants(c, was *records.Client) {
	if was == nil || len(was.Grants) == 0 {
		return
	}
	all := maps.Clone(was.Grants)
	maps.Copy(all, c.Grants)
	c.Grants = all
}

// dropCounted removes the grants of an older copy of the record that its sums have by now, and puts back those sums.
func dropCounted(grants, before map[string]terms.Grant) {
	for id, g := range grants {
		sum, addsUp := before[addedUp+g.Limit]
		_, known := before[id]
		switch {
		case !addsUp || g.Given.IsZero():
		case id == addedUp+g.Limit:
			grants[id] = sum
		case !known && !g.Given.After(sum.Given):
			delete(grants, id)
		}
	}
}

// withdrawRemoved puts back each grant that a patch has removed, together with a withdrawal of it. The grant would
// otherwise be given again when its payment is reported again. was may be nil.
func (w *clientWriter) withdrawRemoved(c, was *records.Client, p patch.Patch) error {
	if was == nil {
		return nil
	}
	all := maps.Collect(maps.All(was.Grants))
	maps.Copy(all, c.Grants)
	for _, id := range slices.Sorted(maps.Keys(was.Grants)) {
		g := was.Grants[id]
		_, kept := c.Grants[id]
		_, withdrawn := all[terms.Withdrawn+id]
		switch {
		case kept || withdrawn || g.Ended(w.now, w.lead):
		case g.Amount < 0 && p.Value("grants") != nil:
			return fmt.Errorf("grants.%.64s: a withdrawal cannot be removed: give a grant of %d instead", id, -g.Amount)
		case g.Amount > 0 && w.hasOwnWithdrawals(all, g.Limit):
			return fmt.Errorf("grants.%.64s: a part of it may have been withdrawn already: withdraw the rest under an id of its own", id)
		case g.Amount > 0:
			g.Amount, g.Given = -g.Amount, w.now.Truncate(time.Second)
			all[terms.Withdrawn+id] = g
		}
	}
	if len(all) > 0 {
		c.Grants = all
	}
	return nil
}

// hasOwnWithdrawals reports whether a limit has a withdrawal that does not say which grant it takes back.
func (w *clientWriter) hasOwnWithdrawals(grants map[string]terms.Grant, limit string) bool {
	for id, g := range grants {
		if g.Limit == limit && g.Amount < 0 && !g.Ended(w.now, w.lead) && !strings.HasPrefix(id, terms.Withdrawn) {
			return true
		}
	}
	return false
}

// sumsOf returns what the grants and withdrawals of each limit add up to now.
func (w *clientWriter) sumsOf(grants map[string]terms.Grant) map[string]int64 {
	sums := map[string]int64{}
	for _, g := range grants {
		if !g.Ended(w.now, w.lead) {
			sums[g.Limit] += g.Amount
		}
	}
	return sums
}

// completeGrants gives the new grants of a record their times, and leaves those that it had before as they were.
func (w *clientWriter) completeGrants(c, was *records.Client) error {
	var before map[string]terms.Grant
	if was != nil {
		before = w.policies.MovedGrants(was.Domain, was.Compiled(w.nanos), was.Grants)
	}
	withoutGrants := *c // there may be too many until the old ones are dropped
	withoutGrants.Grants = nil
	next, err := w.succeeding(&withoutGrants, was)
	if err != nil {
		return err
	}
	compiled := next.Compiled(w.nanos)
	period, hasPeriod := w.policies.Period(c.Domain, compiled, w.nanos)
	dropCounted(c.Grants, before)
	previous := map[string]terms.Grant{} // those of a period that this change ends
	periodBegins := hasPeriod && period.Start.Equal(w.now)
	var carriedSince time.Time
	if hasPeriod {
		carriedSince = terms.Midnight(period.Began, period.Zone)
	}
	if periodBegins && beginsSubscription(next) {
		carriedSince = terms.Midnight(min(terms.DateOf(*next.Start, period.Zone), period.Began), period.Zone)
	}
	live := maps.Collect(maps.All(before)) // and the new withdrawals so far
	for _, id := range slices.Sorted(maps.Keys(c.Grants)) {
		g := c.Grants[id]
		limit, ends, err := w.policies.Quota(c.Domain, g.Limit, compiled, w.nanos)
		old, repeated := before[id]
		switch {
		case repeated && (g.Amount != old.Amount || g.Limit != old.Limit && limit != old.Limit):
			return fmt.Errorf("grants.%.64s: that id was used for %d of %s: give another grant another id", id, old.Amount, old.Limit)
		case repeated:
			g = old
		case !g.Given.IsZero(): // it comes from a file of records
		case err != nil:
			return fmt.Errorf("grants.%.64s.limit: %w", id, err)
		case ends.IsZero() && !g.Until.IsZero():
			return fmt.Errorf("grants.%.64s.until: a prepaid balance does not expire: leave it out", id)
		case g.Ended(w.now, w.lead):
			return fmt.Errorf("grants.%.64s.until: that time has passed: give a later one, or none for the end of the period", id)
		default:
			g.Limit, g.Given = limit, w.now.Truncate(time.Second)
			if g.Amount < 0 && g.Until.IsZero() && !ends.IsZero() {
				g.Until = w.endOfRefunded(live, &g)
			}
			g.OfPeriod = g.Until.IsZero() && !ends.IsZero()
			if g.Amount < 0 {
				live[id] = g
			}
		}
		monthly := hasPeriod && !ends.Before(period.End) && ends.Sub(period.End) < terms.LongestDay
		movesAlong := periodBegins && monthly
		if g.OfPeriod && repeated && monthly && !periodBegins && outlastedPeriod(&g, &period) && !g.Ended(w.now, w.lead) {
			g.Until = w.now.Truncate(time.Second) // the end for which it was prolonged is cancelled
		}
		// The old period may have ended between the date of a late start and its arrival.
		paidForStart := movesAlong && beginsSubscription(next) && !g.Given.Before(carriedSince)
		if g.OfPeriod && !ends.IsZero() && (!g.Ended(w.now, w.lead) || paidForStart) {
			g.Until = ends
			_, withdrawsEarlier := before[wholeGrantOf(id)]
			if movesAlong && (repeated || withdrawsEarlier) {
				previous[id] = g
			}
		}
		c.Grants[id] = g
	}
	if hasPeriod {
		w.separatePeriods(c.Grants, previous, next, carriedSince)
	}
	c.Grants = w.recentGrants(c.Grants)
	sums := w.sumsOf(c.Grants)
	for _, g := range c.Grants {
		if err := w.checkSum(&g, sums[g.Limit]); err != nil && !g.Ended(w.now, w.lead) {
			return err
		}
	}
	return nil
}

// endOfRefunded returns the end of the grants that a new withdrawal takes back. That is the zero time unless all live grants
// of its limit have the same end of their own, and what is left of them covers it.
func (w *clientWriter) endOfRefunded(grants map[string]terms.Grant, withdrawal *terms.Grant) (end time.Time) {
	for id, g := range grants {
		_, withdrawn := grants[terms.Withdrawn+id]
		if g.Limit != withdrawal.Limit || g.Amount < 0 || withdrawn || g.Ended(w.now, w.lead) {
			continue
		}
		if g.OfPeriod || (!end.IsZero() && !end.Equal(g.Until)) {
			return time.Time{}
		}
		end = g.Until
	}
	if w.sumsOf(grants)[withdrawal.Limit]+withdrawal.Amount < 0 {
		return time.Time{}
	}
	return end
}

// checkSum refuses a sum of grants that the limit of one of them cannot have.
func (w *clientWriter) checkSum(g *terms.Grant, sum int64) error {
	switch ofBalance := g.Until.IsZero(); {
	case sum <= bucket.MaxCount:
		return nil
	case !ofBalance:
		return fmt.Errorf("grants: those of %s add up to more than 10^12: count in a larger unit", g.Limit)
	case sum > limit.MaxBalance:
		return fmt.Errorf("grants: those of %s add up to more than 10^15: count in a larger unit", g.Limit)
	}
	return nil
}

// recentGrants drops the old grants that have ended, and adds up the old ones of each prepaid balance. Withdrawals, and
// the grants that they name, stay apart while the record is less than half full. It returns nil if none is left.
func (w *clientWriter) recentGrants(all map[string]terms.Grant) map[string]terms.Grant {
	kept := map[string]terms.Grant{}
	for id, g := range all {
		_, withdrawn := all[terms.Withdrawn+id]
		isSum := strings.HasPrefix(id, addedUp)
		staysApart := (withdrawn || g.Amount < 0) && !isSum && len(all) < terms.MaxGrants/2
		old := w.now.Sub(g.Given) > terms.Remembered && !staysApart
		if old && g.Ended(w.now, w.lead) {
			continue
		}
		if (old || isSum) && g.Until.IsZero() {
			id = addedUp + g.Limit
			g.Amount, g.Given = g.Amount+kept[id].Amount, slices.MaxFunc([]time.Time{g.Given, kept[id].Given}, time.Time.Compare)
		}
		kept[id] = g
	}
	maps.DeleteFunc(kept, func(_ string, g terms.Grant) bool { return g.Amount == 0 })
	if len(kept) == 0 {
		return nil
	}
	return kept
}

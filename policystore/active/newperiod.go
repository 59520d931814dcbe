package active

import (
	"maps"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/records"
)

// separatePeriods ends the grants of a client that stay in its previous period, and sees that the others last. previous
// has the grants of the period that the record c ends, if it ends one. The first day of the open period, or the date of the
// start that begins it, began at midnight.
func (w *clientWriter) separatePeriods(grants, previous map[string]terms.Grant, c *records.Client, midnight time.Time) {
	now := w.now.Truncate(time.Second)
	carried := w.carriedGrants(previous, midnight, now)
	for id, g := range previous {
		if _, found := carried[id]; !found {
			g.Until = now
			grants[id] = g
		}
	}
	// Every node ends a grant with the period in which the policy's month was first edited after the grant was given. If that
	// is the previous period, a grant of the open one must count as given after the edit.
	for id, moved := range w.policies.MovedGrants(c.Domain, c.Compiled(w.nanos), grants) {
		g := grants[id]
		ofOpenPeriod := !g.Ended(w.now, w.lead) && !g.Given.Before(midnight)
		if ofOpenPeriod && moved.Ended(w.now, w.lead) {
			g.Given = now.Add(time.Second)
			grants[id] = g
		}
	}
}

// beginsSubscription reports whether the last change of a record had a new start.
func beginsSubscription(c *records.Client) bool {
	past := c.Past()
	return len(past) > 0 && past[len(past)-1].Then == terms.Begin
}

// wholeGrantOf returns the id of the grant that a withdrawal takes back as a whole. It returns any other id as it is.
func wholeGrantOf(id string) string { return strings.TrimPrefix(id, terms.Withdrawn) }

// carriedGrants returns the grants of the previous period that a client keeps when a start or a move of its day begins
// a period. It keeps those that were given since midnight, because a payment may be recorded before that change.
func (w *clientWriter) carriedGrants(previous map[string]terms.Grant, midnight, now time.Time) map[string]terms.Grant {
	carried := map[string]terms.Grant{}
	earlier, paidToday := map[string]int64{}, map[string]int64{} // by limit
	for id, g := range previous {
		given := g.Given
		if whole, found := previous[wholeGrantOf(id)]; found {
			given = whole.Given // a withdrawal of a whole grant stays with that grant
		}
		if given.Before(midnight) {
			earlier[g.Limit] += g.Amount
			continue
		}
		carried[id] = g
		paidToday[g.Limit] += max(g.Amount, 0)
	}
	// A withdrawal does not say which grant it refunds. It counts against today's, unless only the earlier ones cover it.
	maps.DeleteFunc(carried, func(_ string, g terms.Grant) bool {
		return -g.Amount > paidToday[g.Limit] && -g.Amount <= earlier[g.Limit]
	})
	// Withdrawals never lower the plan's allowance in the new period.
	sums := w.sumsOf(carried)
	maps.DeleteFunc(carried, func(_ string, g terms.Grant) bool { return sums[g.Limit] < 0 })
	return carried
}

// outlastedPeriod reports whether a grant of the previous period was prolonged into the first day of the open one, because
// a subscription was to end then.
func outlastedPeriod(g *terms.Grant, open *terms.Period) bool {
	return g.Given.Before(open.Start) && terms.DateOf(g.Until, open.Zone) == open.Began
}

package active

import (
	"fmt"
	"maps"
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
)

// The leader decides what the start in a change means. The first row that matches applies.
//
//	start                                      period and day   tier, access and end
//	not later than that of the record          stay             stay; a whole record replaces them
//	now, within 24 hours, nothing else is new  stay             stay
//	dated on the open period's first day       stay             apply; an end up to the start is cancelled
//	more than seven days ago                   the day moves    apply
//	any other                                  a period begins  apply; an end is cancelled

const (
	// clockSkew is how far a payment provider's clock may be ahead of the leader's.
	clockSkew = 5 * time.Minute
	// repetitionTime is for how long after a start the word now can repeat it.
	repetitionTime = 24 * time.Hour
)

// repeatsNow reports whether a patch has the start now, and is a repetition of a recent sign-up. was may be nil.
func (w *clientWriter) repeatsNow(p patch.Patch, was *records.Client) bool {
	if !p.StartsNow() || w.present(was) == nil || was.Start == nil || w.now.Sub(*was.Start) >= repetitionTime {
		return false
	}
	rest := maps.Clone(p)
	delete(rest, "start")
	delete(rest, "note") // it may name the delivery
	c, err := rest.Apply(was, w.date())
	if err != nil {
		return false
	}
	if rest.EndsWithPeriod() && w.endWithPeriod(c, was) != nil {
		return false
	}
	for id := range c.Grants {
		if old, repeated := was.Grants[id]; repeated {
			c.Grants[id] = old
		}
	}
	unchanged := *was
	unchanged.Overrides = was.OverridesAt(w.date())
	return len(patch.Changes(&unchanged, c)) == 0
}

// onFirstDay reports whether a time is dated on the first day of a client's open period. The client must have a billing
// day of its own, because a sign-up on the first day of the policy's month has to leave the free use behind.
func (w *clientWriter) onFirstDay(start time.Time, was *records.Client) bool {
	if w.present(was) == nil || was.Month.Day == 0 {
		return false
	}
	period, ok := w.policies.Period(was.Domain, was.Compiled(w.nanos), w.nanos)
	return ok && terms.DateOf(start, period.Zone) == period.First
}

// completeStart applies the table above to a record. p is the patch that has made it, and nil if it was sent whole.
func (w *clientWriter) completeStart(c, was *records.Client, p patch.Patch) error {
	namesDay := p.Value("month", "day") != nil || (p == nil && c.Month.Day != 0)
	hadStart := was != nil && was.Start != nil
	switch {
	case c.Start == nil && hadStart:
		c.Start = was.Start
	case c.Start == nil:
	case hadStart && !c.Start.After(*was.Start):
		c.Start = was.Start
		if p == nil && !namesDay {
			c.Month.Day = was.Month.Day
		}
	case c.Start.After(w.now.Add(clockSkew)):
		return fmt.Errorf("start: %s is in the future: send it when the subscription begins, or write now", c.Start.Format(time.RFC3339))
	case !p.StartsNow() && w.onFirstDay(*c.Start, was):
		if !namesDay {
			c.Month.Day = was.Month.Day
		}
		if c.TierUntil != nil && !c.TierUntil.After(*c.Start) {
			cancelEnd(c, p)
		}
		// The record keeps the start, so that a repetition is recognised.
		w.knownStart = true
	default:
		if !namesDay {
			c.Month.Day = c.Start.In(w.zoneOf(c)).Day()
		}
		if w.now.Sub(*c.Start) < terms.RecentStart {
			cancelEnd(c, p)
		}
	}
	return nil
}

// zoneOf returns the time zone of a client's coming periods.
func (w *clientWriter) zoneOf(c *records.Client) *time.Location {
	nextYear := w.nanos + 12*int64(longestMonth) // the open period may still have the policy's earlier zone
	if usual, ok := w.policies.Period(c.Domain, nil, nextYear); ok {
		return c.Month.In(usual.Zone)
	}
	return c.Month.In(time.UTC)
}

// cancelEnd removes the end that a record has kept from before the start in a patch. If another tier had taken over by the
// time of the start, the client keeps that one.
func cancelEnd(c *records.Client, p patch.Patch) {
	if p == nil || p.Has("tier_until") || c.TierUntil == nil {
		return
	}
	tookOver := c.TierUntil.Before(*c.Start) && (c.NextAccess == "" || c.NextTier != "")
	if tookOver {
		c.Tier = c.NextTier
	}
	c.TierUntil, c.NextTier, c.NextAccess = nil, "", ""
}

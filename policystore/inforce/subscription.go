package inforce

import (
	"errors"
	"fmt"
	"time"

	"github.com/weir-io/weir/internal/source/patch"
	"github.com/weir-io/weir/policy/records"
)

// errNoHistory refuses a record that nodes of release v0.5.0 cannot read.
var errNoHistory = errors.New("a member is of release v0.5.0 or earlier, or has not answered since the leader started, " +
	"and such a node does not know start, tier_until or withdrawals: finish the upgrade first")

// clockSkew is how far a payment provider's clock may be ahead of the leader's.
const clockSkew = 5 * time.Minute

// needsHistory reports whether a record has something that release v0.5.0 does not know.
func needsHistory(c *records.Client) bool {
	for _, g := range c.Grants {
		if g.Amount < 0 {
			return true
		}
	}
	return c.Start != nil || c.TierUntil != nil
}

// completeStart keeps the latest start of a client's subscription, so that a request that is repeated or delayed begins
// no further period. A new start gives the month its day, unless the change names one.
func (w *clientWriter) completeStart(c, was *records.Client, namesDay bool) error {
	switch known := was != nil && was.Start != nil; {
	case c.Start == nil && known:
		c.Start = was.Start
	case c.Start == nil:
	case known && !c.Start.After(*was.Start):
		c.Start = was.Start
	case c.Start.After(w.now.Add(clockSkew)):
		return fmt.Errorf("start: %s is in the future: send it when the subscription begins, or write now", c.Start.Format(time.RFC3339))
	case !namesDay:
		zone := c.Month.In(time.UTC)
		nextYear := w.nanos + 12*int64(longestMonth) // the open period may still have the policy's earlier zone
		if usual, ok := w.policies.Period(c.Domain, nil, nextYear); ok {
			zone = c.Month.In(usual.Zone)
		}
		c.Month.Day = c.Start.In(zone).Day()
	}
	return nil
}

// endWithPeriod lets the tier of a record end with the period that the record gives its client.
func (w *clientWriter) endWithPeriod(c, was *records.Client) error {
	next, err := w.succeeding(c, was)
	if err != nil {
		return err
	}
	period, ok := w.policies.Period(c.Domain, next.Compiled(w.nanos), w.nanos)
	if !ok {
		return fmt.Errorf("tier_until: no policy of domain %s counts each client by the month: give a time", c.Domain)
	}
	c.TierUntil = new(period.End.UTC())
	return nil
}

// succeeding returns a record as it will be in force when it has replaced another, which may be nil.
func (w *clientWriter) succeeding(c, was *records.Client) (*records.Client, error) {
	next, err := records.ParseClient(patch.Encode(c))
	if err != nil || !w.history {
		return next, err
	}
	return next.After(was, w.now, time.Time{}), nil
}

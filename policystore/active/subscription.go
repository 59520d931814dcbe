package active

import (
	"errors"
	"fmt"

	"github.com/weir-io/weir/internal/billing/succession"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
)

// errNoHistory refuses a record that nodes of release v0.5.0 cannot read.
var errNoHistory = errors.New("a member is of release v0.5.0 or earlier, or has not responded since the leader started, " +
	"and such a node does not know start, tier_until or withdrawals: finish the upgrade first")

// errNoImports refuses a record that nodes of release v0.6.0 cannot read.
var errNoImports = errors.New("a member is of release v0.6.0 or earlier, or has not responded since the leader started, " +
	"and such a node does not know imported: finish the upgrade first")

// needsHistory reports whether a record has something that release v0.5.0 does not know.
func needsHistory(c *records.Client) bool {
	for _, g := range c.Grants {
		if g.Amount < 0 {
			return true
		}
	}
	return c.Start != nil || c.TierUntil != nil || c.Imported != nil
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
	return succession.Apply(next, was, succession.Change{At: w.now, KnownStart: w.knownStart, Ends: w.subscriptions}), nil
}

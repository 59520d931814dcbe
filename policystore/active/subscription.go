package active

import (
	"fmt"

	"github.com/weir-io/weir/internal/billing/succession"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
)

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
	if err != nil {
		return nil, err
	}
	return succession.Apply(next, was, succession.Change{At: w.now, KnownStart: w.knownStart, Ends: true}), nil
}

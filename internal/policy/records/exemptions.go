package records

import (
	"slices"
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
)

// Exemptions returns when the client's earlier records had the access allow. It is stored beside the record.
func (c *Client) Exemptions() terms.Exemptions { return c.get().exemptions }

// WithExemptions returns the record with other exemptions. c stays as it is.
func (c *Client) WithExemptions(past terms.Exemptions) *Client {
	if len(past)+len(c.Exemptions()) == 0 {
		return c
	}
	next := *c
	next.set().exemptions = past
	return &next
}

// ExemptionsUntil returns the exemptions for the record next, which replaces c at a time. c may be nil.
func (c *Client) ExemptionsUntil(at time.Time, next *Client) terms.Exemptions {
	var past terms.Exemptions
	if c != nil {
		past = c.get().exemptions
		if c.Access == "allow" {
			past = past.Append(c.exemptUntil(at), true)
		}
	}
	if next.Access == "allow" {
		past = past.Append(at, false)
	}
	return past.Recent(at)
}

// exemptUntil returns when the access allow of a record ends, or an earlier time.
func (c *Client) exemptUntil(latest time.Time) time.Time {
	ends := []*time.Time{&latest, c.AccessUntil, c.Expires}
	if c.NextAccess != "" {
		ends = append(ends, c.TierUntil)
	}
	ends = slices.DeleteFunc(ends, func(t *time.Time) bool { return t == nil })
	return *slices.MinFunc(ends, func(a, b *time.Time) int { return a.Compare(*b) })
}

// WasExempt reports whether a client had the access allow at a recent time, in nanoseconds since the Unix epoch.
func (t *Table) WasExempt(domain, id string, at int64) bool {
	c, then := t.KnownClient(domain, id), time.Unix(0, at)
	if c == nil {
		return false
	}
	for _, e := range c.get().exemptions {
		if e.Until.After(then) {
			return e.Exempt
		}
	}
	return c.Access == "allow" && c.exemptUntil(then.Add(time.Nanosecond)).After(then)
}

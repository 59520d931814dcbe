// Package metermonth reads from a policy document when the month of a metered limit or a monthly quota begins for a client
// that has no month of its own, and how long its meter keeps the days. It is pure.
package metermonth

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/document"
)

// Name returns the name of a limit in [terms.Calendars].
func Name(policyID, limit string) string { return policyID + "/" + limit }

// Of returns the month of a policy's limit. Its day is the limit's anchor, or else that of the policy's first monthly
// limit. Its zone is that of the meter.
func Of(p *document.Policy, limit string) terms.Month {
	day, zone := 0, time.UTC
	for i := range p.Limits {
		l := &p.Limits[i]
		if l.Numbers.Calendar == bucket.Month && (day == 0 || l.Name == limit) {
			day, zone = int(l.Numbers.Anchor)+1, l.Numbers.Zone
		}
	}
	if p.Meter != nil {
		zone = p.Meter.Zone
	}
	return terms.Month{Day: max(day, 1), Zone: zone.String()}
}

// Has reports whether a limit has a month, which it has if it is metered or a monthly quota.
func Has(p *document.Policy, l *document.Limit) bool {
	return p.Meter != nil || l.Numbers.Calendar == bucket.Month
}

// All returns the months of a document's limits by their names. doc may be nil.
func All(doc *document.Document) map[string]terms.Month {
	all := map[string]terms.Month{}
	if doc == nil {
		return all
	}
	for i := range doc.Policies {
		p := &doc.Policies[i]
		for j := range p.Limits {
			if Has(p, &p.Limits[j]) {
				all[Name(p.ID, p.Limits[j].Name)] = Of(p, p.Limits[j].Name)
			}
		}
	}
	return all
}

// Meter returns what the ledger keeps for a metered policy of a document that was stored with some calendars.
func Meter(p *document.Policy, stored terms.Calendars) bucket.Meter {
	meter := p.Meter.Meter
	if p.Meter.DefaultDays && stored.Meters == nil {
		meter.Days = terms.EarlierDefaultDays
	}
	return meter
}

// Retentions returns those of a document's metered limits by their names. Of policies that share a limit, the shortest
// counts. doc may be nil.
func Retentions(doc *document.Document, stored terms.Calendars) map[string]terms.Retention {
	all := map[string]terms.Retention{}
	if doc == nil {
		return all
	}
	for i := range doc.Policies {
		p := &doc.Policies[i]
		if p.Meter == nil {
			continue
		}
		meter := Meter(p, stored)
		for j := range p.Limits {
			name := Name(p.ID, p.Limits[j].Name)
			kept := terms.Retention{Days: meter.Days, Months: meter.Months}
			if other, shared := all[name]; shared {
				kept = terms.Retention{Days: min(kept.Days, other.Days), Months: min(kept.Months, other.Months)}
			}
			all[name] = kept
		}
	}
	return all
}

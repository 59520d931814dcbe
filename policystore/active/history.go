package active

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/billing/metermonth"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// leastMonthsKept covers the days that any meter keeps, and the period that begins before them.
	leastMonthsKept = 16
	longestMonth    = 31 * 24 * time.Hour
)

// historyFor returns what a change of the records of some domains is to keep: as much as any meter does.
func historyFor(policies *policy.Snapshot, st *state.State, domains []string, now int64) *weirv1.KeepHistory {
	months, metered := leastMonthsKept, map[string]bool{}
	for _, p := range policies.Policies {
		if meter := p.Spec().Meter; meter != nil {
			months, metered[p.Domain] = max(months, int(meter.Months)+1), true
		}
	}
	unbilled := func(domain string) bool { return !metered[domain] && len(st.Calendars(domain).Limits) == 0 }
	return &weirv1.KeepHistory{SinceNanos: now - int64(months)*int64(longestMonth), MeteredDomains: slices.DeleteFunc(domains, unbilled)}
}

// nextCalendars returns the calendars of a document that replaces another at now. before is nil for an empty domain.
func nextCalendars(st *state.State, before, doc *document.Document, now int64) string {
	past := st.Calendars(doc.Domain)
	was := metermonth.All(before)
	next := past.Next(was, metermonth.All(doc), time.Unix(0, now).UTC())
	if len(was) > 0 && (before.ClientAttribute != doc.ClientAttribute || len(doc.Policies) == 0) {
		next = next.WithAttribute(cmp.Or(before.ClientAttribute, document.DefaultClientAttribute))
	}
	next.Meters = nextMeters(past, before, doc, time.Unix(0, now).UTC())
	return next.Encode()
}

// nextMeters is nextCalendars for the retention of meters. It returns nil if the domain has never had one.
func nextMeters(past terms.Calendars, before, doc *document.Document, now time.Time) *terms.Meters {
	meters := cmp.Or(past.Meters, new(terms.Meters))
	was, is := metermonth.Retentions(before, past), metermonth.Retentions(doc, terms.Calendars{Meters: meters})
	if past.Meters == nil && len(was)+len(is) == 0 {
		return nil
	}
	// A monthly quota, present or removed, may have had a meter under an earlier release.
	neverMetered := past.Meters == nil && len(metermonth.All(before))+len(past.Limits) == 0
	if neverMetered {
		meters.Since = now
	}
	return meters.Next(was, is, now)
}

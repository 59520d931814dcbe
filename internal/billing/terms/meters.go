package terms

import (
	"maps"
	"slices"
	"time"
)

// EarlierDefaultDays is how many days a meter keeps by default in a domain without [Meters], as in release v0.6.0.
const EarlierDefaultDays = 62

const (
	// maxRetentions is how many earlier retentions one limit remembers. Older ones are merged.
	maxRetentions = 8
	// retentionsKept is longer than any meter keeps its months.
	retentionsKept = 11 * 365 * 24 * time.Hour
)

// A Retention is how many past days and months a meter keeps.
type Retention struct {
	Days   uint16 `json:"days"`
	Months uint16 `json:"months"`
	// Until is when it was replaced, or zero.
	Until time.Time `json:"until,omitzero"`
}

// Meters is what a domain remembers of its earlier meters. A counter gets its expiry when it is written, so a longer
// retention applies only to later days.
type Meters struct {
	// Since is when the domain got its first meter. It is zero if that is not known.
	Since time.Time `json:"since,omitzero"`
	// Earlier has the retentions that were replaced or removed, by POLICY-ID/LIMIT, the oldest first.
	Earlier map[string][]Retention `json:"earlier,omitempty"`
}

// Of returns the earlier retentions of a limit. m may be nil.
func (m *Meters) Of(limit string) []Retention {
	if m == nil {
		return nil
	}
	return m.Earlier[limit]
}

// Next returns the meters after an edit at a time. before and after have the retentions of all metered limits.
func (m Meters) Next(before, after map[string]Retention, now time.Time) *Meters {
	earlier := maps.Collect(maps.All(m.Earlier))
	for limit, was := range before {
		if after[limit] == was {
			continue
		}
		was.Until = now
		past := append(slices.Clone(earlier[limit]), was)
		if len(past) > maxRetentions {
			past[1].Days = min(past[0].Days, past[1].Days)
			past[1].Months = min(past[0].Months, past[1].Months)
			past = past[1:]
		}
		earlier[limit] = past
	}
	latest := func(limit string) time.Time { return earlier[limit][len(earlier[limit])-1].Until }
	names := slices.Sorted(maps.Keys(earlier))
	slices.SortStableFunc(names, func(a, b string) int { return latest(b).Compare(latest(a)) })
	for i, limit := range names {
		if i >= maxCalendars || now.Sub(latest(limit)) > retentionsKept {
			delete(earlier, limit)
		}
	}
	m.Earlier = earlier
	return &m
}

// postpone is [Calendars.Postpone] for the meters. Either may be nil.
func (m *Meters) postpone(other *Meters, now time.Time) *Meters {
	if m == nil {
		return other
	}
	postponed := Meters{Since: m.Since, Earlier: map[string][]Retention{}}
	for limit, past := range m.Earlier {
		past, known := slices.Clone(past), other.Of(limit)
		if n := len(past); n > 0 && (len(known) == 0 || past[n-1].Until.After(known[len(known)-1].Until)) {
			past[n-1].Until = now
		}
		postponed.Earlier[limit] = past
	}
	return &postponed
}

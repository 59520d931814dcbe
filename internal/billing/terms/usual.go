package terms

import (
	"encoding/json"
	"maps"
	"slices"
	"time"
)

// Calendars is what a domain remembers of its earlier documents, so that an edit changes no period that has ended. It is
// stored with each document.
type Calendars struct {
	// Limits has the earlier months of the limits whose month has changed or that were removed, by POLICY-ID/LIMIT.
	Limits map[string]History `json:"limits,omitempty"`
	// Attributes are those that have named the domain's clients before, the latest first.
	Attributes []string `json:"attributes,omitempty"`
	// Meters is nil until a document with a meter is stored by members that all know it.
	Meters *Meters `json:"meters,omitempty"`
}

const (
	// calendarsKept is longer than a meter can keep the days of a period.
	calendarsKept = 500 * 24 * time.Hour
	// maxCalendars is how many limits, and maxAttributes how many attributes, a domain remembers.
	maxCalendars  = 20_000
	maxAttributes = 4
)

// ReadCalendars reads what [Calendars.Encode] wrote. Any other text has no calendars.
func ReadCalendars(text string) (c Calendars) {
	if text != "" && json.Unmarshal([]byte(text), &c) != nil {
		return Calendars{}
	}
	return c
}

// Encode returns the calendars as JSON, or "" if there are none.
func (c Calendars) Encode() string {
	if len(c.Limits)+len(c.Attributes) == 0 && c.Meters == nil {
		return ""
	}
	text, _ := json.Marshal(c) // its times are those of a clock
	return string(text)
}

// Of returns the whole history of a limit that has a month now.
func (c Calendars) Of(limit string, now Month) History {
	return c.Limits[limit].Append(Entry{Month: now})
}

// Removed returns the whole history of a limit that was removed, or nil if it is not known.
func (c Calendars) Removed(limit string) History {
	past := c.Limits[limit]
	if len(past) == 0 {
		return nil
	}
	return c.Of(limit, past[len(past)-1].Month)
}

// Next returns the calendars after an edit at a time. before and after have the months of all limits that have one.
func (c Calendars) Next(before, after map[string]Month, now time.Time) Calendars {
	next := map[string]History{}
	maps.Copy(next, c.Limits)
	for limit, month := range before {
		if present, kept := after[limit]; !kept || present != month {
			next[limit] = next[limit].Append(Entry{Until: now, Month: month})
		}
	}
	for limit, past := range next {
		_, was := before[limit]
		if _, is := after[limit]; is && !was && len(past) > 0 { // its keys have kept the last month until now
			past = past.Append(Entry{Until: now, Month: past[len(past)-1].Month})
		}
		if next[limit] = past.Since(now.Add(-calendarsKept)); len(next[limit]) == 0 {
			delete(next, limit)
		}
	}
	if len(next) > maxCalendars {
		latest := func(limit string) time.Time { return next[limit][len(next[limit])-1].Until }
		names := slices.Sorted(maps.Keys(next))
		slices.SortStableFunc(names, func(a, b string) int { return latest(b).Compare(latest(a)) })
		for _, limit := range names[maxCalendars:] {
			delete(next, limit)
		}
	}
	return Calendars{Limits: next, Attributes: c.Attributes, Meters: c.Meters}
}

// WithAttribute returns the calendars with an attribute that has stopped naming clients.
func (c Calendars) WithAttribute(name string) Calendars {
	others := slices.DeleteFunc(slices.Clone(c.Attributes), func(a string) bool { return a == name })
	c.Attributes = append([]string{name}, others[:min(len(others), maxAttributes-1)]...)
	return c
}

// Postpone returns the calendars of a document that was written after those of another, but comes into force only now.
func (c Calendars) Postpone(other Calendars, now time.Time) Calendars {
	limits := map[string]History{}
	for _, limit := range slices.Sorted(maps.Keys(c.Limits)) {
		past, known := slices.Clone(c.Limits[limit]), other.Limits[limit]
		if n := len(past); n > 0 && (len(known) == 0 || past[n-1].Until.After(known[len(known)-1].Until)) {
			past[n-1].Until = now
		}
		limits[limit] = past
	}
	c.Limits = limits
	c.Meters = c.Meters.postpone(other.Meters, now)
	return c
}

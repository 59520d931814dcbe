// Package terms has what a client's record says of its subscription: when its month begins, and which credit it was
// granted. It is pure.
package terms

import (
	"cmp"
	"fmt"
	"sync"
	"time"
)

// A Month says when a client's month begins. A field that is zero leaves the policy's value.
type Month struct {
	// Day is from 1 to 31. A month that lacks the day begins on its last one.
	Day int `json:"day,omitempty"`
	// Zone is the IANA name of a time zone.
	Zone string `json:"zone,omitempty"`
}

// Check returns an error that begins with the name of a wrong field.
func (m Month) Check() error {
	switch {
	case m.Day < 0 || m.Day > 31:
		return fmt.Errorf("day: %d is not a day of the month: give 1 to 31", m.Day)
	case m.Zone != "" && m.In(nil) == nil:
		return fmt.Errorf("zone: unknown time zone %.64q: write an IANA name, as Europe/Berlin", m.Zone)
	}
	return nil
}

// zones has the time zones that records have named, since loading one reads a file.
var zones sync.Map

// In returns the zone of the month, or usual if it has none.
func (m Month) In(usual *time.Location) *time.Location {
	if m.Zone == "" || m.Zone == "Local" { // that differs from node to node
		return usual
	}
	zone, known := zones.Load(m.Zone)
	if !known {
		loaded, err := time.LoadLocation(m.Zone)
		if err != nil {
			return usual
		}
		zone, _ = zones.LoadOrStore(m.Zone, loaded)
	}
	return zone.(*time.Location)
}

// Moves has the dates on which the day of a client's month was moved, each with the day that it had until then.
type Moves map[string]int

// A Calendar divides dates into the billing periods of one client. The period in which its day is moved keeps its
// beginning and ends before the new day, so every date is in exactly one period.
type Calendar struct {
	// Day is the client's own day, and Usual is that of the policy, which applies if Day is 0.
	Day, Usual int
	Moves      Moves
}

// Period returns the first and the last date of the period that has a date. Dates are midnights of UTC.
func (c Calendar) Period(date time.Time) (first, last time.Time) {
	first, last = date, date
	for !c.begins(first) {
		first = first.AddDate(0, 0, -1)
	}
	for !c.begins(last.AddDate(0, 0, 1)) {
		last = last.AddDate(0, 0, 1)
	}
	return first, last
}

// begins reports whether a period begins on a date, by the day that was in force at its midnight.
func (c Calendar) begins(date time.Time) bool {
	day, next := c.Day, ""
	for moved, before := range c.Moves {
		if moved >= date.Format(time.DateOnly) && (next == "" || moved < next) {
			day, next = before, moved
		}
	}
	day = cmp.Or(day, c.Usual, 1)
	return date.Day() == day || date.Day() < day && date.AddDate(0, 0, 1).Day() == 1
}

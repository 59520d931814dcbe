// Package terms has what a client's record says of its subscription: when its month begins, which credit it was
// granted, and which terms it had before. It divides time into billing periods by those. It is pure.
package terms

import (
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

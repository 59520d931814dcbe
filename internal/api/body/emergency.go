package body

import (
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Emergencies are those that have not ended.
type Emergencies struct {
	Emergencies []Emergency `json:"emergencies"`
	NextCursor  string      `json:"next_cursor,omitempty"`
}

// An Emergency is policies on top of those in force, or some that count as off, for a time.
type Emergency struct {
	Name         string    `json:"name"`
	Until        time.Time `json:"until"`
	Domains      []string  `json:"domains"`
	Bypass       []string  `json:"bypass,omitempty"`
	Version      uint64    `json:"version"`
	Actor        string    `json:"actor"`
	ChangeReason string    `json:"change_reason"`
}

// OfEmergencies returns the body of a list of emergencies.
func OfEmergencies(r *weirv1.ListEmergenciesResponse) Emergencies {
	all := Emergencies{Emergencies: []Emergency{}}
	for _, e := range r.GetEmergencies() {
		all.Emergencies = append(all.Emergencies, Emergency{
			Name: e.GetName(), Until: timeOf(e.GetUntilNanos()), Domains: append([]string{}, e.GetDomains()...), Bypass: e.GetBypass(),
			Version: e.GetVersion(), Actor: e.GetActor(), ChangeReason: e.GetChangeReason(),
		})
	}
	return all
}

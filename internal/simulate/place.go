package simulate

import (
	"slices"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// Locate has the simulation derive geo.country, geo.continent and geo.asn from client_ip, as a node
// with these databases does. It is called before the first step.
func (s *Simulation) Locate(g policy.Geography) { s.geography = g }

// derived returns the attributes of a request with those of its place and agent, by which reports name keys and
// find what a request lacks. The result is valid until the next call.
func (s *Simulation) derived(r Request) []policy.Attribute {
	if !s.byAgent {
		return s.placed(r)
	}
	all := append(s.attributes[:0], s.placed(r)...)
	all = slices.DeleteFunc(all, func(a policy.Attribute) bool { return reserved.OfAgent(a.Key) })
	s.reader.Load(s.snapshot, policy.Facts{Now: r.Time, Records: s.records}, r.Domain, r.Attributes)
	defer s.reader.Drop()
	for _, name := range agentAttributes {
		if value := s.reader.Value(name); value != "" {
			all = append(all, policy.Attribute{Key: name, Value: value})
		}
	}
	s.attributes = all
	return all
}

var agentAttributes = []string{reserved.AgentClass, reserved.AgentBot, reserved.AgentVerified}

// placed is derived for the place alone.
func (s *Simulation) placed(r Request) []policy.Attribute {
	if s.geography == nil {
		return r.Attributes
	}
	var place policy.Place
	if ip, ok := pattern.ParseAddr(valueOf(document.ClientIP, r.Domain, r.Attributes)); ok {
		s.geography.Find(ip, &place)
	}
	all := append(s.attributes[:0], r.Attributes...)
	for _, derived := range [...]policy.Attribute{
		{Key: "geo.country", Value: place.Country},
		{Key: "geo.continent", Value: place.Continent},
		{Key: "geo.asn", Value: place.ASN},
	} {
		all = slices.DeleteFunc(all, func(a policy.Attribute) bool { return a.Key == derived.Key })
		if derived.Value != "" {
			all = append(all, derived)
		}
	}
	s.attributes = all
	return all
}

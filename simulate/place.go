package simulate

import (
	"slices"

	"github.com/weir-io/weir/policy"
	"github.com/weir-io/weir/policy/document"
	"github.com/weir-io/weir/policy/pattern"
)

// Locate has the simulation derive geo.country, geo.continent and geo.asn from client_ip, as a node
// with these databases does. It is called before the first step.
func (s *Simulation) Locate(g policy.Geography) { s.geography = g }

// placed returns the attributes of a request with those of its place, by which reports name keys and
// find what a request lacks. The result is valid until the next call.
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

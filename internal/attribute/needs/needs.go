// Package needs says which attributes the policies of a domain look at, so that a node can warn if one has no source.
//
// All functions are pure and safe for concurrent use.
package needs

import (
	"slices"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// A Need is an attribute that a policy of a domain has in its match, key or conditions.
type Need struct{ Domain, Attribute string }

// Of returns the needs of a snapshot's policies among some attributes.
func Of(s *policy.Snapshot, attributes ...string) map[Need]bool {
	all := map[Need]bool{}
	for _, p := range s.Policies {
		for _, name := range attributes {
			if Names(p.Spec(), name) {
				all[Need{p.Domain, name}] = true
			}
		}
	}
	return all
}

// Names reports whether a policy has an attribute in its routes, match, key or when.
func Names(p *document.Policy, attribute string) bool {
	return p.RoutesName(attribute) ||
		slices.ContainsFunc(p.Match, func(c document.Condition) bool { return c.Attribute == attribute }) ||
		slices.ContainsFunc(p.Key, func(k document.KeyPart) bool { return k.Attribute == attribute }) ||
		p.When != nil && slices.Contains(p.When.Names(), attribute) ||
		p.LeaveFree != nil && slices.Contains(p.LeaveFree.When.Names(), attribute)
}

package simulate

import (
	"slices"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// Bounds of what is looked at for attributes that are missing. Requests of a log mostly
// have one of few sets of attributes.
const (
	maxLackingPolicies = 1000 // in the order of the documents
	maxShapes          = 64
)

// lacking finds the policies that do not apply to a request only since it lacks an
// attribute of their key.
type lacking struct {
	policies []*policy.CompiledPolicy
	shapes   []shape
}

// A shape is the names of a request's attributes, and what policies miss among them.
type shape struct {
	names  []string
	misses []miss
}

type miss struct {
	policy *policy.CompiledPolicy
	key    int // place in the policy's key
}

func newLacking(s *policy.Snapshot) lacking {
	var l lacking
	for _, p := range s.Policies {
		if len(p.Spec().Key) > 0 && p.Mode != document.Off && len(l.policies) < maxLackingPolicies {
			l.policies = append(l.policies, p)
		}
	}
	return l
}

// count adds a request to the tallies of the policies whose key it lacks.
func (l *lacking) count(tallies []tally, domain string, attributes []policy.Attribute) {
	for _, m := range l.shapeOf(attributes).misses {
		if m.policy.Domain != domain && m.policy.Domain != document.Global {
			continue
		}
		if fits(m.policy.Spec(), domain, attributes) {
			tallies[m.policy.Ordinal].lacks[m.key]++
		}
	}
}

func (l *lacking) shapeOf(attributes []policy.Attribute) *shape {
	for i := range l.shapes {
		if l.shapes[i].has(attributes) {
			return &l.shapes[i]
		}
	}
	var s shape
	for _, a := range attributes {
		s.names = append(s.names, a.Key)
	}
	for _, p := range l.policies {
		for i := range p.Spec().Key {
			if name := p.Spec().Key[i].Attribute; name != document.DomainAttribute && !slices.Contains(s.names, name) {
				s.misses = append(s.misses, miss{p, i})
			}
		}
	}
	if len(l.shapes) == maxShapes {
		l.shapes = l.shapes[:0]
	}
	l.shapes = append(l.shapes, s)
	return &l.shapes[len(l.shapes)-1]
}

func (s *shape) has(attributes []policy.Attribute) bool {
	if len(s.names) != len(attributes) {
		return false
	}
	for i := range attributes {
		if attributes[i].Key != s.names[i] {
			return false
		}
	}
	return true
}

// fits reports whether a request has what a policy's routes and match name.
func fits(p *document.Policy, domain string, attributes []policy.Attribute) bool {
	method, path := valueOf(httpattr.NameMethod, domain, attributes), valueOf(httpattr.NamePath, domain, attributes)
	if p.Routes != nil && !slices.ContainsFunc(p.Routes, func(r route.Route) bool { return r.MayMatch(method, path) }) {
		return false
	}
	for i := range p.Match {
		c := &p.Match[i]
		value := valueOf(c.Attribute, domain, attributes)
		if value == "" || !c.Matches(value, new(pattern.Address)) {
			return false
		}
	}
	return true
}

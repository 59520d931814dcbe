package policy

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A specificity says how specific a policy's match is. It is the same for every
// request.
type specificity struct {
	attributes int // named by match or key
	values     int // plain ones
	lists      int
	literal    int // literal characters of globs and bits of networks
	conditions int // 1 with a condition in when
	scheduled  int // 1 with a schedule
}

func specificityOf(p *document.Policy) (s specificity) {
	s.attributes = len(p.Match)
	for _, k := range p.Key {
		if !slices.ContainsFunc(p.Match, func(c document.Condition) bool { return c.Attribute == k.Attribute }) {
			s.attributes++
		}
	}
	for i := range p.Match {
		switch c := p.Match[i].Written(); c.Kind {
		case pattern.Value:
			s.values++
		case pattern.List, pattern.Named:
			s.lists++
		case pattern.Wild:
			s.literal += c.Globs[0].Chars
		case pattern.CIDR:
			s.literal += c.Nets[0].Bits()
		}
	}
	if p.When != nil {
		s.conditions = 1
	}
	if len(p.Schedules) > 0 {
		s.scheduled = 1
	}
	return s
}

// addRoute makes a rank that of a match with the method and path of a route.
func (a *rank) addRoute(r *route.Route) {
	name := func(attribute string) {
		if !slices.ContainsFunc(a.policy.Key, func(k document.KeyPart) bool { return k.Attribute == attribute }) {
			a.attributes++
		}
	}
	name(httpattr.NamePath)
	a.widened = a.widened || r.HasParameters()
	if r.Path.Kind == pattern.Wild {
		a.literal += r.Path.Globs[0].Chars
	} else {
		a.values++
	}
	if r.Method != "" {
		name(httpattr.NameMethod)
		a.values++
	}
}

func (s specificity) compare(o specificity) int {
	return cmp.Or(cmp.Compare(s.attributes, o.attributes), cmp.Compare(s.values, o.values),
		cmp.Compare(s.lists, o.lists), cmp.Compare(s.literal, o.literal),
		cmp.Compare(s.conditions, o.conditions), cmp.Compare(s.scheduled, o.scheduled))
}

// A rank orders the policies of a group: if two match, the first wins.
type rank struct {
	policy *document.Policy
	specificity
	// widened is set for a parameter in a path, and for a method or host in another letter case. A stored document may
	// have a tie with such an entry, which the other one then wins.
	widened bool
}

func (a rank) compare(b rank) int {
	return cmp.Or(cmp.Compare(b.policy.Priority, a.policy.Priority), b.specificity.compare(a.specificity),
		cmp.Compare(b.mode(), a.mode()), // shadow first
		falseFirst(a.widened, b.widened), cmp.Compare(a.policy.Name, b.policy.Name))
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// bypassed reports whether an emergency has put a metered policy in shadow mode.
func (a rank) bypassed() bool {
	return a.policy.Mode == document.Shadow && a.policy.Meter != nil && a.policy.By != ""
}

// mode returns the mode by which a policy is ranked. A bypass does not change its rank.
func (a rank) mode() document.Mode {
	if a.bypassed() {
		return document.Enforce
	}
	return a.policy.Mode
}

// metersFor reports whether a bypassed policy keeps a request from a later one of its group, which would bill it again.
func (a rank) metersFor(later rank) bool { return a.bypassed() && later.policy.Meter != nil }

// ties reports whether only names or spellings tell two policies apart.
func (a rank) ties(b rank) bool {
	return a.policy.Priority == b.policy.Priority && a.specificity == b.specificity && a.mode() == b.mode()
}

package policy

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/applied"
	"github.com/weir-io/weir/internal/policy/document"
)

// A described is the part of a policy's description that is the same for all requests. It is made at its first use.
type described struct {
	rank uint32
	// These are the entries of the policy's group, from its own best-ranked one on.
	entries []entry
	once    sync.Once
	policy  applied.Policy
}

// prepareDescriptions gives each policy its rank, and room for its description.
func (d *domainPolicies) prepareDescriptions() {
	all := make([]described, len(d.policies))
	for i := range d.policies {
		best := d.place[i]
		all[i].rank, all[i].entries = uint32(best), d.entries[best:d.entries[best].groupEnd]
		d.policies[i].described = &all[i]
	}
}

// Describe returns what a client needs in order to apply the last choice of c to further requests of a domain. The
// place of a limit is its position among the limits of all winners.
func (s *Snapshot) Describe(domain string, attributes []Attribute, c *Choice) *applied.Description {
	client, now := s.domains[domain].clientAttribute(), c.scratch.facts.Now
	out := &applied.Description{Policies: []applied.Policy{}}
	if c.Access != NoAccess {
		out.Policies = append(out.Policies, applied.Policy{
			Name: c.By, Access: c.Access.String(), Partial: true, DependsOn: withSources([]string{c.scratch.accessBy}, client),
		})
	}
	for _, p := range c.Unlimited {
		out.Policies = append(out.Policies, p.describe(client, attributes))
	}
	place := 0
	for i := range c.Winners {
		if w := &c.Winners[i]; !w.Shadow && !w.hasOtherSegments() {
			p := w.Policy.describe(client, attributes)
			for j := range w.Limits { // an import has only some of the policy's limits
				stated := slices.IndexFunc(w.Policy.Limits, func(l CompiledLimit) bool { return l.Name == w.Limits[j].Name })
				p.Limits = append(p.Limits, w.Policy.Limits[stated].describe(place+j, now))
			}
			out.Policies = append(out.Policies, p)
		}
		place += len(c.Winners[i].Limits)
	}
	return out
}

// hasOtherSegments reports whether a winner's key has segments of another reading than the attribute path. A client knows
// only that reading, and would keep the count under the wrong key.
func (w *Winner) hasOtherSegments() bool {
	return w.reading > 0 && slices.ContainsFunc(w.Policy.spec.Key, func(k document.KeyPart) bool { return k.Segment > 0 })
}

// describe returns the description of a policy without its limits. client is the attribute that names the client.
func (p *CompiledPolicy) describe(client string, attributes []Attribute) applied.Policy {
	d := p.described
	d.once.Do(func() {
		d.policy = describeSpec(p.spec)
		d.policy.Group, d.policy.Rank = p.Domain+"/"+p.spec.Group, d.rank
		if p.spec.Routes != nil {
			describeRoutes(&d.policy, d.entries)
		}
	})
	out := d.policy
	out.Key, out.DependsOn = nil, withSources(out.DependsOn, client)
	if !p.Unlimited && p.spec.RoutesName(httpattr.NameMethod) && valueOf(attributes, httpattr.NameMethod) == "" {
		out = withoutMethod(out)
	}
	for _, name := range d.policy.Key {
		if valueOf(attributes, name) == "" {
			name = sourceOf(name, client)
		}
		out.Key = addName(out.Key, name)
	}
	return out
}

// KeySources returns the attributes of a request from which the key of a policy comes. Bit i stands for attributes[i].
func (s *Snapshot) KeySources(domain string, p *CompiledPolicy, attributes []Attribute) (sources uint32) {
	if p.spec == nil {
		return 0
	}
	for i := range p.spec.Key {
		name := p.spec.Key[i].Source()
		if valueOf(attributes, name) == "" {
			name = sourceOf(name, s.domains[domain].clientAttribute())
		}
		if place := slices.IndexFunc(attributes, func(a Attribute) bool { return a.Key == name }); place >= 0 {
			sources |= 1 << place
		}
	}
	return sources
}

// describeSpec describes the key and the conditions of a policy. Derived attributes keep their names.
func describeSpec(spec *document.Policy) applied.Policy {
	p := applied.Policy{Name: spec.Name, Match: map[string]string{}, Steps: map[string]string{}}
	var segments []string
	for _, part := range spec.Key {
		if part.Segment > 0 {
			p.Normalized, segments = true, append(segments, "segment/"+strconv.Itoa(part.Segment))
			continue
		}
		derived := reserved.Name(part.Attribute) && part.Attribute != document.DomainAttribute
		p.Key, p.Normalized = append(p.Key, part.Attribute), p.Normalized || derived || !part.Canon.None()
		if !part.Canon.None() {
			p.Steps[part.Attribute] = part.Canon.String()
		}
		if part.Folded && part.Canon.None() {
			p.Normalized, p.Steps[part.Attribute] = true, "lower"
		}
		if derived { // the policy applies only if the attribute has a value
			p.DependsOn = append(p.DependsOn, part.Attribute)
		}
	}
	if segments != nil && !slices.Contains(p.Key, httpattr.NamePath) { // the whole path has its segments
		p.Key, p.Steps[httpattr.NamePath] = append(p.Key, httpattr.NamePath), "lower, "+strings.Join(segments, ", ")
	}
	for i := range spec.Match {
		c := &spec.Match[i]
		if expr, ok := c.Regexp(); ok && !reserved.Name(c.Attribute) {
			p.Match[c.Attribute] = expr
		} else {
			p.DependsOn = append(p.DependsOn, c.Attribute)
		}
	}
	if spec.When != nil {
		p.DependsOn = append(p.DependsOn, spec.When.Names()...)
	}
	p.Partial = len(p.DependsOn) > 0 || spec.When != nil || len(spec.Schedules) > 0
	switch spec.FailMode { // partition_mode: strict implies closed
	case bucket.FailOpen:
		p.FailMode = "open"
	case bucket.FailClosed:
		p.FailMode = "closed"
	}
	return p
}

// sourceOf returns the attribute from which nodes derive one, or that one itself if it is not derived.
func sourceOf(name, client string) string {
	switch {
	case reserved.OfClient(name):
		return client
	case reserved.OfPlace(name):
		return document.ClientIP
	case reserved.OfAgent(name):
		return httpattr.NameUserAgent
	}
	return name
}

// withSources returns attributes and their sources. A request may send a derived attribute itself.
func withSources(names []string, client string) (all []string) {
	for _, name := range names {
		all = addName(addName(all, name), sourceOf(name, client))
	}
	return all
}

// addName appends the name of an attribute once. It leaves out the domain, which is the same for all requests.
func addName(names []string, name string) []string {
	if name == document.DomainAttribute || slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

func (l *CompiledLimit) describe(place int, now int64) applied.Limit {
	numbers := &l.Rule.Limit
	out := applied.Limit{
		Place: uint32(place), Limit: uint64(numbers.Most()), Window: numbers.Window(now).Seconds(), Prepaid: numbers.IsBalance(),
		Metered: l.Rule.Meter.Days != 0,
	}
	switch {
	case l.Cost.Fixed:
		out.FixedCost = new(uint64(l.Cost.Hits))
	case l.Cost.Weights != nil:
		out.Weights = map[string]float64{}
		for _, w := range *l.Cost.Weights {
			out.Weights[w.Attribute] = float64(w.Price) / float64(document.One)
		}
	case l.Cost.Attribute != "":
		out.Weights = map[string]float64{l.Cost.Attribute: 1}
	}
	return out
}

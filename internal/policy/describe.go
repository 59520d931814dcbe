package policy

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/applied"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A described holds a policy's description without its limits. It is made at its first use.
type described struct {
	rank uint32
	// place is the policy's position in its document.
	place int
	// These are the entries of the policy's group, from its own best-ranked one on.
	entries []entry
	once    sync.Once
	// scope is the part that is the same for all requests.
	scope *applied.Scope
	// last is the variant that the last request had. Most requests have the same one.
	last atomic.Pointer[variant]
}

// A variant is a policy's scope as it is described to some requests. It depends on Key and on the other fields here.
type variant struct {
	applied.Shared
	client      string // the attribute that names the client
	lacksMethod bool
}

// prepareDescriptions gives each policy its rank, and room for its description.
func (d *domainPolicies) prepareDescriptions() {
	all := make([]described, len(d.policies))
	for i := range d.policies {
		best := d.place[i]
		all[i].rank, all[i].place, all[i].entries = uint32(best), i, d.entries[best:d.entries[best].groupEnd]
		d.policies[i].described = &all[i]
	}
	d.cachedRules = new(rulesCache)
}

// Describe returns what a client needs in order to apply the last choice of c to further requests of a domain. tags are those
// of the rules that the client has. It returns nil if those leave nothing to describe. The place of a limit is its position
// among the limits of all winners. The result is valid until buffer is reset.
func (s *Snapshot) Describe(buffer *applied.Buffer, domain string, attributes []Attribute, c *Choice, tags ...uint64) *applied.Description {
	facts, d := &c.scratch.facts, s.own(domain, &c.scratch.memo[0])
	client, own, global := d.clientAttribute(), d.rules(facts), s.global.rules(facts)
	tag := s.rulesTag(facts, domain, own, global)
	current := slices.Contains(tags, tag)
	byNames := current && len(c.Trials) == 0 && !c.PathReadings
	policies := make([]applied.Policy, 0, 8) // on the stack
	if c.Access != NoAccess {
		policies = append(policies, applied.Policy{Shared: &applied.Shared{Scope: applied.Scope{
			Name: c.By, Access: c.Access.String(), Partial: true, DependsOn: withSources([]string{c.scratch.accessBy}, client),
		}}})
	}
	for _, p := range c.Unlimited {
		policies = append(policies, applied.Policy{Shared: p.describe(client, attributes, facts.Secrets)})
	}
	place := 0
	for i := range c.Winners {
		w := &c.Winners[i]
		isInRules := byNames && d.findsByName(w.Policy, own, global)
		if !w.Shadow && !isInRules && !w.hasOtherSegments() {
			limits := w.describeLimits(buffer, place, facts.Now)
			policies = append(policies, applied.Policy{Shared: w.Policy.describe(client, attributes, facts.Secrets), Limits: limits})
		}
		place += len(w.Limits)
	}
	hasTiers := own.hasTiers || global.hasTiers
	tellsTier := hasTiers && c.client != nil && (c.client.tier != "" || c.client.tierEnded)
	if current && len(policies) == 0 && !tellsTier {
		return nil
	}
	description := buffer.Add(policies)
	description.Rules = tag
	if hasTiers {
		description.ClientAttribute = client
	}
	if tellsTier {
		description.Tier = &c.client.tier
	}
	return description
}

// findsByName reports whether the name of a policy leads a client to it in the rules of a domain. d may be nil.
func (d *domainPolicies) findsByName(p *CompiledPolicy, own, global *documentRules) bool {
	if p.Domain != document.Global {
		return own.included[p.described.place]
	}
	if d != nil {
		if _, taken := d.named[p.Name]; taken {
			return false
		}
	}
	return global.included[p.described.place]
}

// describeLimits describes a winner's limits with the numbers that its policy states. first is the place of the first one.
func (w *Winner) describeLimits(buffer *applied.Buffer, first int, now int64) []applied.Limit {
	limits := buffer.Limits(len(w.Limits))
	for i := range w.Limits {
		l := &w.Limits[i]
		// An import has only some of the policy's limits, and a rollout may give it those of the other arm.
		if at := slices.IndexFunc(w.Policy.Limits, func(stated CompiledLimit) bool { return stated.Name == l.Name }); at >= 0 {
			l = &w.Policy.Limits[at]
		}
		limits[i] = describeLimit(&l.Rule.Limit, &l.Cost, now)
		limits[i].Place, limits[i].Metered = uint32(first+i), l.Rule.Meter.Days != 0
	}
	return limits
}

// hasOtherSegments reports whether a winner's key has segments of another reading than the attribute path. A client knows
// only that reading, and would keep the count under the wrong key.
func (w *Winner) hasOtherSegments() bool {
	return w.reading > 0 && slices.ContainsFunc(w.Policy.spec.Key, func(k document.KeyPart) bool { return k.Segment > 0 })
}

// describe returns the description of a policy without its limits. client is the attribute that names the client.
func (p *CompiledPolicy) describe(client string, attributes []Attribute, secrets credential.Words) *applied.Shared {
	d := p.described
	d.once.Do(func() {
		d.scope = new(describeSpec(p.spec, secrets))
		d.scope.Group, d.scope.Rank = p.Domain+"/"+p.spec.Group, d.rank
		if p.spec.Routes != nil {
			describeRoutes(d.scope, d.entries)
		}
	})
	key := make([]string, 0, 8) // on the stack
	for _, name := range d.scope.Key {
		if valueOf(attributes, name) == "" {
			name = sourceOf(name, client)
		}
		key = addName(key, name)
	}
	lacksMethod := !p.Unlimited && valueOf(attributes, httpattr.NameMethod) == "" && p.spec.RoutesName(httpattr.NameMethod)
	if v := d.last.Load(); v != nil && v.client == client && v.lacksMethod == lacksMethod && slices.Equal(v.Key, key) {
		return &v.Shared
	}
	scope := *d.scope
	scope.Key, scope.DependsOn = append([]string(nil), key...), withSources(scope.DependsOn, client)
	if lacksMethod {
		scope = withoutMethod(scope)
	}
	v := &variant{Shared: applied.Shared{Scope: scope}, client: client, lacksMethod: lacksMethod}
	d.last.Store(v)
	return &v.Shared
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
func describeSpec(spec *document.Policy, secrets credential.Words) applied.Scope {
	p := describeKey(spec)
	for _, part := range spec.Key {
		if part.Canon.Templates() != nil { // the policy applies only if a template fits
			p.DependsOn = append(p.DependsOn, part.Attribute)
		}
	}
	for i := range spec.Match {
		c := &spec.Match[i]
		if expr, ok := publicRegexp(c, secrets); ok && !reserved.Name(c.Attribute) {
			p.Match[c.Attribute] = expr
		} else {
			p.DependsOn = append(p.DependsOn, c.Attribute)
		}
	}
	if spec.When != nil {
		p.DependsOn = append(p.DependsOn, spec.When.Names()...)
	}
	p.Partial = len(p.DependsOn) > 0 || spec.When != nil || len(spec.Schedules) > 0
	return p
}

// maxKindChars is the most literal characters of a glob that names a kind of credentials, such as sk_test_*, and not one of them.
const maxKindChars = 10

// publicRegexp returns the expression for a condition, unless it has none or would show a credential.
func publicRegexp(c *document.Condition, secrets credential.Words) (expr string, ok bool) {
	namesValues := len(c.Plain) > 0 || slices.ContainsFunc(c.Globs, func(g *pattern.Glob) bool { return g.Chars > maxKindChars })
	if namesValues && (credential.KnownByName(c.Attribute) || secrets.Match(c.Attribute)) {
		return "", false
	}
	expr, ok = c.Regexp()
	return expr, ok && utf8.ValidString(expr)
}

// describeKey describes a policy without its conditions. DependsOn has the derived attributes of its key.
func describeKey(spec *document.Policy) applied.Scope {
	p := applied.Scope{Name: spec.Name, Match: map[string]string{}, Steps: map[string]string{}}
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

// describeLimit describes the numbers of a limit as they are at a time, and its cost.
func describeLimit(numbers *bucket.Limit, cost *document.Cost, now int64) applied.Limit {
	out := applied.Limit{Limit: uint64(numbers.Most()), Window: numbers.Window(now).Seconds(), Prepaid: numbers.IsBalance()}
	switch {
	case cost.Fixed:
		out.FixedCost = new(uint64(cost.Hits))
	case cost.Weights != nil:
		out.Weights = map[string]float64{}
		for _, w := range *cost.Weights {
			out.Weights[w.Attribute] = float64(w.Price) / float64(document.One)
		}
	case cost.Attribute != "":
		out.Weights = map[string]float64{cost.Attribute: 1}
	}
	return out
}

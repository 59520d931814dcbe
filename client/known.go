package client

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// inlinePolicy is the policy's name in verdicts on a [Limit].
const inlinePolicy = "_inline"

// A knownPolicy is a policy as a verdict has described it. It may also be the record or list that allowed or blocked a
// request, or a [Limit].
type knownPolicy struct {
	*weirv1.AppliedPolicy
	// id tells it from all others, and begins the ids of its keys.
	id      string
	match   map[string]*regexp.Regexp
	paths   []*regexp.Regexp // of its routes
	limits  []knownLimit
	version uint64
	seenAt  float64
	// steps are those of the key's attributes that the client follows.
	steps map[string]keySteps
	// undescribed is set if the verdict had no description, so that the key is taken to be all attributes.
	undescribed bool
	// optional is set once a verdict on a request that fits it has had no policy of its group.
	optional bool
	// callers counts those that have had the policy, and planless those that fitted it and had neither a plan nor a
	// policy of its group.
	callers, planless int
	response          *Response // of its last denial
}

// A knownLimit is a limit with the numbers that it has for a key without overrides.
type knownLimit struct {
	*weirv1.AppliedLimit
	name, algorithm string
	// ttl is the longest time for which verdicts have shown a permit to last, in seconds.
	ttl float64
}

// statusAt returns the status that a place of a description stands for.
func (v *Verdict) statusAt(place uint32) *LimitStatus {
	if place == 0 || int(place) > len(v.Others) {
		return &v.LimitStatus
	}
	return &v.Others[place-1]
}

func policyID(domain string, p *weirv1.AppliedPolicy) string {
	return domain + " " + p.GetGroup() + " " + p.GetName() + " " + p.GetAccess() + " "
}

// newKnownPolicy returns a policy of a verdict. earlier is what was known of it, or nil.
func newKnownPolicy(id string, described *weirv1.AppliedPolicy, v *Verdict, earlier *knownPolicy) *knownPolicy {
	p := &knownPolicy{AppliedPolicy: described, id: id, version: v.PolicyVersion}
	if earlier == nil {
		earlier = &knownPolicy{}
	}
	p.response, p.optional = earlier.response, earlier.optional
	p.callers, p.planless = earlier.callers, earlier.planless
	p.steps = parseSteps(described.GetSteps())
	p.match = compileAll(described.GetMatch(), earlier.GetMatch(), earlier.match)
	if slices.EqualFunc(described.GetRoutes(), earlier.GetRoutes(), sameRoute) {
		p.paths = earlier.paths
	} else {
		for _, route := range described.GetRoutes() {
			p.paths = append(p.paths, compileWhole(route.GetPath()))
		}
	}
	for _, l := range described.GetLimits() {
		s := v.statusAt(l.GetPlace())
		p.limits = append(p.limits, knownLimit{l, s.LimitName, s.Algorithm, 0})
	}
	return p
}

// compileAll compiles expressions for whole values. It reuses the compiled form of those that equal the earlier ones.
func compileAll(exprs, earlier map[string]string, compiled map[string]*regexp.Regexp) map[string]*regexp.Regexp {
	all := make(map[string]*regexp.Regexp, len(exprs))
	for name, expr := range exprs {
		if earlier[name] == expr {
			all[name] = compiled[name]
		} else {
			all[name] = compileWhole(expr)
		}
	}
	return all
}

// compileWhole compiles an expression for whole values. It returns nil for an invalid one, which matches nothing.
func compileWhole(expr string) *regexp.Regexp {
	compiled, _ := regexp.Compile(`(?s)^(?:` + expr + `)$`)
	return compiled
}

func sameRoute(a, b *weirv1.AppliedRoute) bool {
	return a.GetMethod() == b.GetMethod() && a.GetPath() == b.GetPath() && a.GetRank() == b.GetRank()
}

// isPartial reports whether the policy has conditions that this client cannot evaluate.
func (p *knownPolicy) isPartial() bool { return p.GetPartial() && !p.GetExact() }

// isCurrent reports whether a verdict describes the policy as it is known. An equal version does not show that, because
// a stateless cluster that starts over numbers its versions from 1 again. It does not allocate, unlike proto.Equal.
func (p *knownPolicy) isCurrent(d *weirv1.AppliedPolicy, v *Verdict) bool {
	sameLimit := func(known knownLimit, l *weirv1.AppliedLimit) bool {
		return known.isCurrent(l, v.statusAt(l.GetPlace()))
	}
	return p.version == v.PolicyVersion && p.GetRank() == d.GetRank() && p.GetFailMode() == d.GetFailMode() &&
		slices.Equal(p.GetKey(), d.GetKey()) && p.GetNormalized() == d.GetNormalized() && maps.Equal(p.GetSteps(), d.GetSteps()) &&
		maps.Equal(p.GetMatch(), d.GetMatch()) && p.GetPartial() == d.GetPartial() && slices.Equal(p.GetDependsOn(), d.GetDependsOn()) &&
		slices.EqualFunc(p.GetRoutes(), d.GetRoutes(), sameRoute) && p.GetExact() == d.GetExact() &&
		slices.EqualFunc(p.limits, d.GetLimits(), sameLimit)
}

// isCurrent reports whether a description and its status have the limit as it is known. Its place differs among verdicts.
func (l *knownLimit) isCurrent(d *weirv1.AppliedLimit, s *LimitStatus) bool {
	return l.name == s.LimitName && l.algorithm == s.Algorithm &&
		l.GetLimit() == d.GetLimit() && l.GetWindow() == d.GetWindow() &&
		l.GetPrepaid() == d.GetPrepaid() && l.GetMetered() == d.GetMetered() &&
		(l.FixedCost == nil) == (d.FixedCost == nil) && l.GetFixedCost() == d.GetFixedCost() &&
		maps.Equal(l.GetWeights(), d.GetWeights())
}

// policyOfLimit returns the policy that a request's own limit amounts to.
func policyOfLimit(r *Request) *knownPolicy {
	l := r.Limit
	numbers, known := &weirv1.AppliedLimit{Limit: l.Count, Window: l.Period.Seconds()}, count{algorithm: l.Algorithm}
	switch {
	case l.Algorithm == "concurrency":
		numbers.Window = 0
	case known.isBucket() && l.Count > 0:
		numbers.Limit = cmp.Or(l.Burst, l.Count)
		numbers.Window *= float64(numbers.GetLimit()) / float64(l.Count)
	}
	return &knownPolicy{
		AppliedPolicy: &weirv1.AppliedPolicy{Name: inlinePolicy, Limits: []*weirv1.AppliedLimit{numbers}},
		id:            r.Domain + " " + l.Name + " " + string(l.Key),
		limits:        []knownLimit{{numbers, l.Name, l.Algorithm, l.Period.Seconds()}},
	}
}

// describeByItself stands in for a description that the node has omitted. Each limit is a policy that holds for
// exactly the request's attributes.
func describeByItself(r *Request, v *Verdict) (policies []*weirv1.AppliedPolicy) {
	var names []string
	for _, a := range r.Attributes {
		if a.Value != "" {
			names = append(names, a.Key)
		}
	}
	for place := range uint32(len(v.Others) + 1) {
		if s := v.statusAt(place); s.Policy != "" && !s.Shadow {
			prepaid := s.Algorithm == "fixed_window" && s.Window == 0 && s.Limit > 0
			policies = append(policies, &weirv1.AppliedPolicy{
				Name: s.Policy, Group: s.Policy + "/" + s.LimitName, Key: names, Partial: true, DependsOn: names,
				Limits: []*weirv1.AppliedLimit{{Place: place, Limit: s.Limit, Window: s.Window.Seconds(), Prepaid: prepaid}},
			})
		}
	}
	return policies
}

// value returns the value of an attribute, "" if it is absent.
func (r *Request) value(name string) string {
	for _, a := range r.Attributes {
		if a.Key == name && a.Value != "" {
			return a.Value
		}
	}
	return ""
}

// fits reports whether a request has the policy's key and meets the conditions that the client can evaluate.
func (p *knownPolicy) fits(r *Request) bool {
	for name, expr := range p.match {
		if value := r.value(name); value == "" || expr == nil || !p.matches(expr, name, value) {
			return false
		}
	}
	hasRoute := len(p.paths) == 0 || p.routeOf(r) != nil
	return hasRoute && !slices.ContainsFunc(p.GetKey(), func(name string) bool { return r.value(name) == "" })
}

// routeOf returns the first of the described routes that a request matches, or nil.
func (p *knownPolicy) routeOf(r *Request) *weirv1.AppliedRoute {
	for i, route := range p.GetRoutes() {
		method := r.value(httpattr.NameMethod)
		hasMethod := route.GetMethod() == "" || strings.EqualFold(route.GetMethod(), method) || (method == "" && len(p.limits) > 0)
		if hasMethod && p.paths[i] != nil && p.matches(p.paths[i], httpattr.NamePath, r.value(httpattr.NamePath)) {
			return route
		}
	}
	return nil
}

// rankFor returns the policy's rank in its group for a request.
func (p *knownPolicy) rankFor(r *Request) uint32 {
	if route := p.routeOf(r); route != nil {
		return route.GetRank()
	}
	return p.GetRank()
}

// matches reports whether the value of an attribute meets a condition. As on a node, a path may do so as sent or without
// its parameters. For an unlimited policy it must do both, unless the condition names the semicolon. A method may also
// meet it in upper case, and a host in lower case.
func (p *knownPolicy) matches(expr *regexp.Regexp, name, value string) bool {
	asSent := expr.MatchString(value)
	switch {
	case name == httpattr.NameMethod:
		return asSent || expr.MatchString(strings.ToUpper(value))
	case name == httpattr.NameHost:
		return asSent || expr.MatchString(strings.ToLower(value))
	case name != httpattr.NamePath || !urlpath.HasParameters(value):
		return asSent
	}
	stripped := expr.MatchString(urlpath.WithoutParameters(value))
	if len(p.limits) > 0 {
		return asSent || stripped
	}
	namesSemicolon := !expr.MatchString(strings.ReplaceAll(value, ";", "\x00"))
	return asSent && (stripped || namesSemicolon)
}

// idBy returns an id of at most 128 bytes for the policy and some attributes of a request. A path counts without
// its parameters if the policy has limits.
func (p *knownPolicy) idBy(names []string, r *Request) string {
	return p.makeID(names, r, len(p.limits) > 0, nil)
}

// keyID is idBy for the policy's key, whose attributes it normalises.
func (p *knownPolicy) keyID(r *Request) string {
	return p.makeID(p.GetKey(), r, len(p.limits) > 0, p.steps)
}

// makeID is idBy with a choice of whether a path loses its parameters, and with steps for the attributes.
func (p *knownPolicy) makeID(names []string, r *Request, stripPath bool, steps map[string]keySteps) string {
	const longest = 128
	var room [longest]byte
	id := append(room[:0], p.id...)
	for _, name := range names {
		value := r.value(name)
		if stripPath && name == httpattr.NamePath {
			value = urlpath.WithoutParameters(value)
		}
		value = steps[name].apply(value)
		id = append(binary.AppendUvarint(id, uint64(len(value))), value...)
	}
	if len(id) > longest {
		sum := sha256.Sum256(id)
		return string(sum[:])
	}
	return string(id)
}

// generosity returns the lowest rate of the policy's limits, in hits a second. It is 0 if the policy has a balance or
// fails closed.
func (p *knownPolicy) generosity() float64 {
	if p.GetFailMode() == "closed" {
		return 0
	}
	lowest := math.Inf(1)
	for _, l := range p.limits {
		if l.GetWindow() > 0 {
			lowest = min(lowest, float64(l.GetLimit())/l.GetWindow())
		} else if l.algorithm != "concurrency" {
			return 0
		}
	}
	return lowest
}

// isPlan reports whether the policy depends on the caller's tier.
func (p *knownPolicy) isPlan() bool { return slices.Contains(p.GetDependsOn(), "client.tier") }

// admitsNothing reports whether one of the policy's limits is 0. A balance is not: it depends on the caller's grants.
func (p *knownPolicy) admitsNothing() bool {
	return slices.ContainsFunc(p.limits, func(l knownLimit) bool { return l.GetLimit() == 0 && !l.GetPrepaid() })
}

// ownCost returns what one request costs the limit, and false if that is the request's hits. A cost that nodes would
// refuse is infinite.
func (l *knownLimit) ownCost(r *Request) (cost float64, own bool) {
	if l.FixedCost != nil {
		return float64(l.GetFixedCost()), true
	}
	for name, price := range l.GetWeights() {
		text := r.value(name)
		if text == "" {
			continue
		}
		amount, err := strconv.ParseFloat(text, 64)
		if err != nil || !costSyntax.MatchString(text) {
			return math.Inf(1), true
		}
		cost, own = cost+amount*price, true
	}
	return max(math.Ceil(cost-tolerance), 0), own
}

// cost returns what a request of some hits costs the limit.
func (l *knownLimit) cost(r *Request, hits uint32) float64 {
	if cost, own := l.ownCost(r); own {
		return cost
	}
	return float64(hits)
}

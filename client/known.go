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
	"time"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// inlinePolicy is the policy's name in verdicts on a [Limit].
const inlinePolicy = "_inline"

// A knownPolicy is a policy of rules or of a description. It may also be the record or list that allowed or blocked a
// request, or a [Limit].
type knownPolicy struct {
	*weirv1.AppliedPolicy
	// id tells it from all others, and begins the ids of its keys.
	id    string
	match map[string]*expression
	// tier is the condition on the caller's tier, or nil. match lacks it.
	tier      *expression
	paths     []expression // of its routes
	templates map[string]*expression
	limits    []knownLimit
	// steps are those of the key's attributes that the client follows.
	steps map[string]keySteps
	// sources has the attributes that stand for the derived ones of a key, if a request lacks those.
	sources  map[string]string
	response *Response
	seenAt   float64
	// isNewer is set in a described policy that replaces its rule, because the rules are outdated.
	isNewer bool
}

// An expression is a regular expression for whole values, which is compiled at its first use.
type expression struct {
	text     string
	compiled *regexp.Regexp
}

// matchesNothing stands for an invalid expression.
var matchesNothing = regexp.MustCompile(`[^\s\S]`)

func (e *expression) regexp() *regexp.Regexp {
	if e.compiled == nil {
		compiled, _ := regexp.Compile(`(?s)^(?:` + e.text + `)$`) // it is nil if the text is invalid
		e.compiled = cmp.Or(compiled, matchesNothing)
	}
	return e.compiled
}

func expressionsOf(texts map[string]string) map[string]*expression {
	all := make(map[string]*expression, len(texts))
	for name, text := range texts {
		all[name] = &expression{text: text}
	}
	return all
}

// A knownLimit is a limit with the numbers that it has for a key without overrides.
type knownLimit struct {
	*weirv1.AppliedLimit
	name, algorithm string
	// ttl is the seconds for which a permit lasts. Without rules, it is the longest time that verdicts have shown.
	ttl float64
}

// statusAt returns the status that a place of a description stands for.
func (v *Verdict) statusAt(place uint32) *LimitStatus {
	if place == 0 || int(place) > len(v.Others) {
		return &v.LimitStatus
	}
	return &v.Others[place-1]
}

// policyID leaves out the name of the group, so that an edit of that keeps the counts.
func policyID(domain string, p *weirv1.AppliedPolicy) string {
	document, _, _ := strings.Cut(p.GetGroup(), "/")
	return domain + " " + document + " " + p.GetName() + " " + p.GetAccess() + " "
}

func newKnownPolicy(domain string, message *weirv1.AppliedPolicy, sources map[string]string) *knownPolicy {
	p := &knownPolicy{
		AppliedPolicy: message, id: policyID(domain, message), sources: sources, response: responseOf(message.GetResponse()),
		match: expressionsOf(message.GetMatch()), templates: expressionsOf(message.GetTemplates()), steps: parseSteps(message.GetSteps()),
	}
	p.tier = p.match[tierAttribute]
	delete(p.match, tierAttribute)
	for _, route := range message.GetRoutes() {
		p.paths = append(p.paths, expression{text: route.GetPath()})
	}
	for _, l := range message.GetLimits() {
		p.limits = append(p.limits, knownLimit{l, l.GetName(), l.GetAlgorithm(), l.GetTtl()})
	}
	return p
}

// placeOfLimit returns the position of a limit in the policy, or -1.
func (p *knownPolicy) placeOfLimit(name string) int {
	return slices.IndexFunc(p.limits, func(l knownLimit) bool { return l.name == name })
}

// isOn reports whether the policy's schedule or emergency lets it apply now.
func (p *knownPolicy) isOn() bool {
	if p.GetFrom() == 0 && p.GetUntil() == 0 {
		return true
	}
	now := time.Now().Unix()
	return now >= p.GetFrom() && (p.GetUntil() == 0 || now < p.GetUntil())
}

// fitsTier reports whether the policy may apply to a caller with a tier, which is "" for none.
func (p *knownPolicy) fitsTier(tier string) bool {
	return p.tier == nil || (tier != "" && p.tier.regexp().MatchString(tier))
}

func sameRoute(a, b *weirv1.AppliedRoute) bool {
	return a.GetMethod() == b.GetMethod() && a.GetPath() == b.GetPath() && a.GetRank() == b.GetRank()
}

// isPartial reports whether the policy has conditions that this client cannot evaluate.
func (p *knownPolicy) isPartial() bool { return p.GetPartial() && !p.GetExact() }

// isCurrent reports whether a verdict describes the policy as it is known. It does not allocate, unlike proto.Equal.
func (p *knownPolicy) isCurrent(d *weirv1.AppliedPolicy, v *Verdict) bool {
	sameLimit := func(known knownLimit, l *weirv1.AppliedLimit) bool {
		return known.isCurrent(l, v.statusAt(l.GetPlace()))
	}
	return p.GetGroup() == d.GetGroup() && p.GetRank() == d.GetRank() && p.GetFailMode() == d.GetFailMode() &&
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

// value returns the value of an attribute, "" if it is absent.
func (r *Request) value(name string) string {
	for _, a := range r.Attributes {
		if a.Key == name && a.Value != "" {
			return a.Value
		}
	}
	return ""
}

// fits reports whether a request has the policy's key and meets the conditions that the client can evaluate, apart from
// its tier and the time.
func (p *knownPolicy) fits(r *Request) bool {
	for name, expr := range p.match {
		if value := r.value(name); value == "" || !p.matches(expr.regexp(), name, value) {
			return false
		}
	}
	lacks := func(name string) bool {
		return p.sentKeyValue(name, r) == "" || (p.templates[name] != nil && p.keyValue(name, r) == "")
	}
	return (len(p.paths) == 0 || p.routeOf(r) != nil) && !slices.ContainsFunc(p.GetKey(), lacks)
}

// routeOf returns the first of the described routes that a request matches, or nil.
func (p *knownPolicy) routeOf(r *Request) *weirv1.AppliedRoute {
	for i, route := range p.GetRoutes() {
		method := r.value(httpattr.NameMethod)
		hasMethod := route.GetMethod() == "" || strings.EqualFold(route.GetMethod(), method) || (method == "" && len(p.limits) > 0)
		if hasMethod && p.matches(p.paths[i].regexp(), httpattr.NamePath, r.value(httpattr.NamePath)) {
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

// sentKeyValue returns an attribute of the policy's key as the request has it, or else its source.
func (p *knownPolicy) sentKeyValue(name string, r *Request) string {
	if value := r.value(name); value != "" || p.sources[name] == "" {
		return value
	}
	return r.value(p.sources[name])
}

// keyValue returns an attribute of the policy's key, normalised. It is "" if no template fits.
func (p *knownPolicy) keyValue(name string, r *Request) string {
	value := p.sentKeyValue(name, r)
	if name == httpattr.NamePath {
		value = urlpath.WithoutParameters(value)
	}
	value = p.steps[name].apply(value)
	if p.templates[name] == nil {
		return value
	}
	groups := p.templates[name].regexp().FindStringSubmatchIndex(value)
	for i := 2; i < len(groups); i += 2 {
		if groups[i] >= 0 {
			return strconv.Itoa(i / 2)
		}
	}
	return ""
}

// longestID bounds the bytes of an id. A longer one is replaced by its hash.
const longestID = 128

func appendPart(id []byte, part string) []byte {
	return append(binary.AppendUvarint(id, uint64(len(part))), part...)
}

func boundedID(id []byte) string {
	if len(id) > longestID {
		sum := sha256.Sum256(id)
		return string(sum[:])
	}
	return string(id)
}

// keyID returns the id of a request's key under the policy.
func (p *knownPolicy) keyID(r *Request) string {
	id := append(make([]byte, 0, longestID), p.id...)
	for _, name := range p.GetKey() {
		id = appendPart(id, p.keyValue(name, r))
	}
	return boundedID(id)
}

// callerID returns the id of some attributes of a request, perhaps without the parameters of its path.
func (d *domain) callerID(names []string, r *Request, stripPath bool) string {
	id := appendPart(make([]byte, 0, longestID), d.name)
	for _, name := range names {
		value := r.value(name)
		if stripPath && name == httpattr.NamePath {
			value = urlpath.WithoutParameters(value)
		}
		id = appendPart(appendPart(id, name), value)
	}
	return boundedID(id)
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

package client

// This file keeps the policies that a client knows of a domain: the rules of a node or a file, and what verdicts have described.

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of a [domain].
const (
	maxDescribed    = 256
	maxDependencies = 64
)

// A domain has the policies that a client knows of one. The mu of its [memory] guards it.
type domain struct {
	name string
	// rules is nil until a node or a file has given them. tag is 0 unless it was a node.
	rules *weirv1.GetRulesResponse
	tag   uint64
	// byID has the policies of the rules, and byName those of them that enforce.
	byID, byName map[string]*knownPolicy
	// byValue has the rules that match one plain value of an attribute, and unindexed all others.
	byValue   map[Attribute][]*knownPolicy
	unindexed []*knownPolicy
	// assumed are the partial rules that apply to a caller until a verdict shows otherwise.
	assumed []*knownPolicy
	// described has the policies, records and lists of verdicts by their ids.
	described map[string]*knownPolicy
	// dependencies are the lists of attributes by which verdicts have shown a partial policy to apply.
	dependencies [][]string
	// clientAttribute names the caller whose tier a verdict shows. It is empty if no policy matches tiers.
	clientAttribute string
	version         uint64 // of the last verdict

	// accepted is set once a node has given a verdict, and decidedByPolicies if that was not on a [Limit].
	accepted, decidedByPolicies bool
	// The rules were last fetched at fetchedAt. If followed is set, they are fetched again at fetchAt.
	followed           bool
	fetchedAt, fetchAt float64
}

// setRules replaces the rules. It forgets the described policies, which may have been removed.
func (d *domain) setRules(rules *weirv1.GetRulesResponse, tag uint64) {
	d.rules, d.tag, d.clientAttribute = rules, tag, rules.GetClientAttribute()
	d.byID, d.byName, d.byValue = map[string]*knownPolicy{}, map[string]*knownPolicy{}, map[Attribute][]*knownPolicy{}
	d.unindexed, d.assumed = nil, nil
	for _, message := range rules.GetPolicies() {
		p := newKnownPolicy(d.name, message, rules.GetSources())
		d.byID[p.id] = p
		if d.byName[p.GetName()] == nil && !p.GetShadow() { // the domain's own policy comes before that of "*"
			d.byName[p.GetName()] = p
		}
		if p.GetAssume() && !p.GetShadow() {
			d.assumed = append(d.assumed, p)
		}
		if a, ok := p.plainValue(); ok {
			d.byValue[a] = append(d.byValue[a], p)
		} else {
			d.unindexed = append(d.unindexed, p)
		}
	}
	for id, p := range d.described {
		if p.GetAccess() == "" {
			delete(d.described, id)
		}
	}
}

// plainValue returns an attribute that a request must send with exactly that value to match the policy.
func (p *knownPolicy) plainValue() (a Attribute, ok bool) {
	for name, expr := range p.GetMatch() {
		hasSpellings := name == httpattr.NameMethod || name == httpattr.NameHost || name == httpattr.NamePath
		if value := strings.ReplaceAll(expr, `\`, ""); !hasSpellings && name != tierAttribute && regexp.QuoteMeta(value) == expr {
			return Attribute{name, value}, true
		}
	}
	return a, false
}

// policy returns the policy of an id that applies in an outage, or nil. A rule takes precedence unless it is outdated.
func (d *domain) policy(id string) *knownPolicy {
	if p := d.described[id]; p != nil && (p.isNewer || d.byID[id] == nil) {
		return p
	}
	return d.byID[id]
}

// fitting returns the policies that a request fits, whatever its tier and the time are, in the order of their ranks.
func (d *domain) fitting(r *Request) (policies []*knownPolicy) {
	add := func(candidates ...*knownPolicy) {
		for _, p := range candidates {
			if p.fits(r) && d.policy(p.id) == p {
				policies = append(policies, p)
			}
		}
	}
	add(d.unindexed...)
	for _, a := range r.Attributes {
		add(d.byValue[a]...)
	}
	for _, p := range d.described {
		add(p)
	}
	slices.SortFunc(policies, func(a, b *knownPolicy) int {
		return cmp.Or(cmp.Compare(a.rankFor(r), b.rankFor(r)), strings.Compare(a.id, b.id))
	})
	return policies
}

// learnPolicy returns the known policy of a verdict's description, and adds or renews it if necessary.
func (d *domain) learnPolicy(message *weirv1.AppliedPolicy, v *Verdict, now float64) *knownPolicy {
	id := policyID(d.name, message)
	p := d.described[id]
	if p == nil && len(d.described) == maxDescribed {
		d.evictDescribed()
	}
	if p == nil || !p.isCurrent(message, v) {
		p = newKnownPolicy(d.name, message, nil)
		for i := range p.limits {
			s := v.statusAt(p.limits[i].GetPlace())
			p.limits[i].name, p.limits[i].algorithm = s.LimitName, s.Algorithm
		}
		if rule := d.byID[id]; rule != nil {
			p.response = rule.response
		}
		d.described[id] = p
	}
	if p.seenAt = now; !v.Allowed && v.Policy == p.GetName() {
		p.response = v.Response
	}
	return p
}

// evictDescribed forgets the described policy that was seen longest ago.
func (d *domain) evictDescribed() {
	var oldest *knownPolicy
	for _, p := range d.described {
		if oldest == nil || p.seenAt < oldest.seenAt {
			oldest = p
		}
	}
	delete(d.described, oldest.id)
}

package client

// This file chooses the policies of a request without a node, and records what verdicts show of conditions that only nodes evaluate.

import (
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/attribute/reserved"
)

const tierAttribute = reserved.Tier

// assumedRetry is the longest retry time of a denial by a policy that may not be the caller's.
const assumedRetry = 5 * time.Second

// A choice is a policy that applies to a request.
type choice struct {
	*knownPolicy
	// assumed is set if a node might choose another policy, or none.
	assumed bool
}

// A showing says whether a partial policy has applied to a caller.
type showing struct {
	policy  string
	applies bool
}

// choose returns the known policies that apply to a request. A record or list that decides is the only one. mu is held.
func (m *memory) choose(r *Request) (chosen []choice) {
	if r.Limit != nil {
		return []choice{{knownPolicy: policyOfLimit(r)}}
	}
	d := m.domain(r.Domain)
	tier, knowsTier := m.tierOf(d, r)
	// plans has the groups in which the caller's unknown tier may matter, each with its preferred policy or nil.
	plans, allowed := map[string]*knownPolicy{}, []choice(nil)
	for _, p := range d.fitting(r) {
		if p.GetShadow() || !p.isOn() || (knowsTier && !p.fitsTier(tier)) || (p.GetAccess() == "" && hasGroup(chosen, p)) {
			continue
		}
		applies, assumed := m.appliesTo(d, p, r)
		plan, hasPlans := plans[p.GetGroup()]
		switch {
		case !applies:
		case p.GetAccess() == "block":
			return []choice{{knownPolicy: p}}
		case p.GetAccess() != "":
			allowed = []choice{{knownPolicy: p}}
		case p.tier != nil && !knowsTier && !m.counted(p, r):
			if p.GetPreference() > 0 && (plan == nil || p.GetPreference() > plan.GetPreference()) {
				plan = p
			}
			plans[p.GetGroup()] = plan
		case p.tier == nil && plan != nil:
			chosen = append(chosen, choice{plan, true})
		default:
			chosen = append(chosen, choice{p, assumed || hasPlans})
		}
	}
	if allowed != nil {
		return allowed
	}
	for _, group := range slices.Sorted(maps.Keys(plans)) {
		if plan := plans[group]; plan != nil && !hasGroup(chosen, plan) {
			chosen = append(chosen, choice{plan, true})
		}
	}
	return chosen
}

func hasGroup(chosen []choice, p *knownPolicy) bool {
	return slices.ContainsFunc(chosen, func(c choice) bool { return c.GetGroup() == p.GetGroup() })
}

// tierOf returns the tier of a request's caller. It is not known if the request names none, and the caller may have a record.
func (m *memory) tierOf(d *domain, r *Request) (tier string, known bool) {
	sent := r.value(tierAttribute)
	if r.value(d.clientAttribute) == "" {
		return sent, true
	}
	e := m.tiers[d.callerID([]string{d.clientAttribute}, r, false)]
	if e != nil && e.tier != nil {
		return *e.tier, true
	}
	return sent, sent != "" || e != nil
}

// appliesTo reports whether a policy applies to a request that fits it, and whether that is only assumed.
func (m *memory) appliesTo(d *domain, p *knownPolicy, r *Request) (applies, assumed bool) {
	if !p.isPartial() {
		return true, false
	}
	if s := m.applies[d.callerID(p.GetDependsOn(), r, false)].showingOf(p.id); s != nil {
		return s.applies, false
	}
	if restricts := len(p.limits) > 0 || p.GetAccess() == "block"; restricts { // path parameters must not avoid it
		if s := m.applies[d.callerID(p.GetDependsOn(), r, true)].showingOf(p.id); s != nil && s.applies {
			return true, false
		}
	}
	byKey := !slices.ContainsFunc(p.GetDependsOn(), func(name string) bool { return !slices.Contains(p.GetKey(), name) })
	if byKey && m.counted(p, r) { // its showing was evicted
		return true, false
	}
	for name, present := range p.GetAssumeIf() {
		if present != (r.value(name) != "") {
			return false, false
		}
	}
	return p.GetAssume(), p.GetAssume()
}

// counted reports whether a node has given a count of the request's own key under a policy.
func (m *memory) counted(p *knownPolicy, r *Request) bool {
	return len(p.GetKey()) > 0 && m.told[p.keyID(r)] != nil
}

// showingOf returns what verdicts have shown of a policy, or nil. e may be nil.
func (e *entry) showingOf(policy string) *showing {
	for i := 0; e != nil && i < len(e.showings); i++ {
		if e.showings[i].policy == policy {
			return &e.showings[i]
		}
	}
	return nil
}

// learnConditions records which partial policies have applied to a request, and which have not. It looks only at those that
// the client would otherwise apply to this caller, so its cost does not grow with the rules.
func (m *memory) learnConditions(d *domain, r *Request, applied []*knownPolicy, now float64) {
	for _, p := range applied {
		if p.isPartial() {
			m.record(d, p, r, true, now)
		}
	}
	for _, names := range d.dependencies {
		e := m.applies[d.callerID(names, r, false)]
		for i := 0; e != nil && i < len(e.showings); i++ {
			if s := &e.showings[i]; s.applies && m.wasPassedOver(d, d.policy(s.policy), r, applied) {
				s.applies, e.blocked = false, false
			}
		}
	}
	for _, p := range d.assumed {
		if m.wasPassedOver(d, p, r, applied) {
			m.record(d, p, r, false, now)
		}
	}
}

// wasPassedOver reports whether a policy would be among those that applied if a request had met its conditions. p may be nil.
func (m *memory) wasPassedOver(d *domain, p *knownPolicy, r *Request, applied []*knownPolicy) bool {
	decidesInstead := func(a *knownPolicy) bool {
		if p.GetAccess() != "" {
			return a.id == p.id || a.GetAccess() == "block"
		}
		return a.id == p.id || a.GetAccess() != "" || (a.GetGroup() == p.GetGroup() && a.rankFor(r) < p.rankFor(r))
	}
	if p == nil || slices.ContainsFunc(applied, decidesInstead) || !p.fits(r) || !p.isOn() {
		return false
	}
	tier, _ := m.tierOf(d, r)
	return p.fitsTier(tier)
}

// record keeps whether a partial policy applies to the caller of a request.
func (m *memory) record(d *domain, p *knownPolicy, r *Request, applies bool, now float64) {
	names := p.GetDependsOn()
	isListed := slices.ContainsFunc(d.dependencies, func(other []string) bool { return slices.Equal(other, names) })
	if applies && !isListed {
		d.dependencies = append(d.dependencies[max(len(d.dependencies)+1-maxDependencies, 0):], names)
	}
	id := d.callerID(names, r, false)
	e := m.applies[id]
	if e == nil {
		e = new(entry)
		m.applies.put(id, e, now)
	}
	if s := e.showingOf(p.id); s != nil {
		s.applies = applies
	} else {
		e.showings = append(slices.DeleteFunc(e.showings, func(s showing) bool { return d.policy(s.policy) == nil }), showing{p.id, applies})
	}
	e.blocked = e.blocked || (applies && p.GetAccess() == "block")
}

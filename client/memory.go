package client

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of a [memory].
const (
	maxDomains  = 1024
	maxPolicies = 256    // of a domain
	maxEntries  = 50_000 // of each of its tables
	// evictionSample is the number of entries of which a full table evicts the least used one.
	evictionSample = 8
	// lowPressure is the used share of its limits below which an entry ends that sample.
	lowPressure = 0.05
)

// A memory has what the last verdicts said, for [FailLocal] and [Async]. docs/sdks.md has its rules.
type memory struct {
	start time.Time
	// startsClosed denies the requests of a domain until it has had a verdict.
	startsClosed bool

	// mu guards all below, and the policies and counts in it.
	mu sync.Mutex
	// policies has those of each domain that has had a verdict, in the order of their ranks.
	policies map[string][]*knownPolicy
	// told has the counts that nodes gave, and assumed those of the other keys. So new keys evict no count of a node
	// while none answers.
	told, assumed table
	// applies says whether a partial policy applied, by the attributes that it depends on.
	applies table
	// permits has those that the client holds.
	permits table
}

// A table is a bounded map of entries.
type table map[string]*entry

// An entry has the counts of a policy's limits for one key, or says whether a policy applies, or has a permit.
type entry struct {
	counts           []count
	applies, blocked bool
	permit           *heldPermit
}

func newMemory() *memory {
	return &memory{
		start: time.Now(), policies: map[string][]*knownPolicy{},
		told: table{}, assumed: table{}, applies: table{}, permits: table{},
	}
}

// now returns the seconds since the memory was made.
func (m *memory) now() float64 { return time.Since(m.start).Seconds() }

// put adds an entry, and evicts another if the table is full.
func (t table) put(id string, e *entry, now float64) {
	if len(t) >= maxEntries && t[id] == nil {
		victim, lowest, looks := "", math.Inf(1), 0
		for other, candidate := range t {
			if pressure := candidate.pressure(now); pressure < lowest {
				victim, lowest = other, pressure
			}
			if looks++; looks == evictionSample || lowest < lowPressure {
				break
			}
		}
		delete(t, victim)
	}
	t[id] = e
}

// has reports whether the entry, which may be nil, has a count for each limit of a policy.
func (e *entry) has(p *knownPolicy) bool { return e != nil && len(e.counts) == len(p.limits) }

// pressure says how much would be lost with the entry.
func (e *entry) pressure(now float64) (highest float64) {
	if e.blocked || (e.permit != nil && e.permit.expires > now) {
		return 2
	}
	for i := range e.counts {
		highest = max(highest, e.counts[i].pressure(now))
	}
	return highest
}

// A charge is one limit that applies to a request, with the count of the request's key.
type charge struct {
	policy *knownPolicy
	limit  *knownLimit
	count  *count
}

// learn remembers the verdict on a request that was sent at asked, and returns the limits that applied.
func (m *memory) learn(r *Request, v *Verdict, described *weirv1.Description, asked float64) (charges []charge) {
	if v.Err != nil || v.Reason == Unavailable {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.now()
	if r.Limit != nil {
		p := policyOfLimit(r)
		return m.learnCounts(nil, p, p.GetLimits(), r, v, asked)
	}
	m.addDomain(r.Domain)
	policies := described.GetPolicies()
	if described == nil {
		policies = describeByItself(r, v)
	}
	applied := make([]*knownPolicy, len(policies))
	for i, d := range policies {
		p := m.learnPolicy(r.Domain, d, v, described == nil)
		p.seenAt, applied[i] = now, p
		if !v.Allowed && v.Policy == p.GetName() {
			p.response = v.Response
		}
		if p.isPartial() && m.learnApplies(p, r, true, now) {
			p.callers++
		}
		charges = m.learnCounts(charges, p, d.GetLimits(), r, v, asked)
	}
	if described != nil {
		m.learnAbsent(r, applied, now)
	}
	return charges
}

// learnApplies records whether a partial policy applies to the caller of a request, and reports whether that is new.
func (m *memory) learnApplies(p *knownPolicy, r *Request, applies bool, now float64) bool {
	id := p.idBy(p.GetDependsOn(), r)
	if e := m.applies[id]; e != nil && e.applies == applies {
		return false
	}
	m.applies.put(id, &entry{applies: applies, blocked: p.GetAccess() == "block"}, now)
	return true
}

// addDomain records that a domain has had a verdict, and evicts another if there are too many.
func (m *memory) addDomain(domain string) {
	if _, known := m.policies[domain]; known {
		return
	}
	for other := range m.policies {
		if len(m.policies) < maxDomains {
			break
		}
		delete(m.policies, other)
	}
	m.policies[domain] = nil
}

// awaitsFirstVerdict reports whether a request is denied because its domain has had no verdict. mu is held.
func (m *memory) awaitsFirstVerdict(r *Request) bool {
	_, known := m.policies[r.Domain]
	return m.startsClosed && !known && r.Limit == nil
}

// learnPolicy returns the known policy of a description, and adds or renews it if necessary.
func (m *memory) learnPolicy(domain string, d *weirv1.AppliedPolicy, v *Verdict, undescribed bool) *knownPolicy {
	all := m.policies[domain]
	same := func(p *knownPolicy) bool {
		return p.GetName() == d.GetName() && p.GetGroup() == d.GetGroup() && p.GetAccess() == d.GetAccess()
	}
	var earlier *knownPolicy
	if at := slices.IndexFunc(all, same); at >= 0 {
		earlier = all[at]
		if earlier.isCurrent(d, v) {
			return earlier
		}
	}
	replaced := earlier
	if earlier == nil && len(all) == maxPolicies {
		replaced = slices.MinFunc(all, func(a, b *knownPolicy) int { return cmp.Compare(a.seenAt, b.seenAt) })
	}
	p := newKnownPolicy(policyID(domain, d), d, v, earlier)
	p.undescribed = undescribed
	all = append(slices.DeleteFunc(all, func(p *knownPolicy) bool { return p == replaced }), p)
	slices.SortStableFunc(all, func(a, b *knownPolicy) int { return cmp.Compare(a.GetRank(), b.GetRank()) })
	m.policies[domain] = all
	return p
}

// learnCounts takes the counts of a policy from a verdict, which has them at the places of limits.
func (m *memory) learnCounts(charges []charge, p *knownPolicy, limits []*weirv1.AppliedLimit, r *Request, v *Verdict, asked float64) []charge {
	if len(limits) == 0 {
		return charges
	}
	id, now := p.keyID(r), m.now()
	e := m.told[id]
	if e == nil || len(e.counts) != len(limits) {
		e = m.assumedEntry(id, p, now) // an Async may hold hits in it
		delete(m.assumed, id)
		m.told.put(id, e, now)
	}
	for i, l := range limits {
		s, cost := v.statusAt(l.GetPlace()), p.limits[i].cost(r, max(r.Hits, 1))
		e.counts[i].learn(s, cost, asked, now)
		if !v.Estimated {
			e.counts[i].ownerSaid = float64(s.Remaining)
		}
		if r.Limit != nil && r.Limit.Anchor != "" { // its later windows follow no grid
			e.counts[i].windowEnd = 0
		}
		if s.Algorithm == "concurrency" {
			p.limits[i].ttl = max(p.limits[i].ttl, s.Reset.Seconds())
		}
		if len(s.Permit) > 0 {
			m.hold(&e.counts[i], s.Permit, cost, s.Reset.Seconds(), now)
		}
		charges = append(charges, charge{p, &p.limits[i], &e.counts[i]})
	}
	return charges
}

// learnAbsent draws conclusions from the known policies that fit a request and were not applied to it.
func (m *memory) learnAbsent(r *Request, applied []*knownPolicy, now float64) {
	byAccess := len(applied) == 1 && applied[0].GetAccess() != ""
	var removed []*knownPolicy
	for _, p := range m.policies[r.Domain] {
		outranks := func(a *knownPolicy) bool { return a.GetGroup() == p.GetGroup() && a.rankFor(r) < p.rankFor(r) }
		switch {
		case slices.Contains(applied, p):
		case p.GetAccess() != "":
			delete(m.applies, p.idBy(p.GetDependsOn(), r))
		case byAccess || !p.fits(r) || slices.ContainsFunc(applied, outranks):
		case p.isPartial() && !p.undescribed:
			p.optional = p.optional || placeOfGroup(applied, p) < 0
			if m.learnApplies(p, r, false, now) && placeOfGroup(applied, p) < 0 && !slices.ContainsFunc(applied, (*knownPolicy).isPlan) {
				p.planless++
			}
		default:
			removed = append(removed, p)
		}
	}
	if len(removed) > 0 {
		m.policies[r.Domain] = slices.DeleteFunc(m.policies[r.Domain], func(p *knownPolicy) bool { return slices.Contains(removed, p) })
	}
}

// choose returns the known policies that apply to a request. A record or list that decides is the only one. mu is held.
func (m *memory) choose(r *Request) (chosen []*knownPolicy) {
	if r.Limit != nil {
		return []*knownPolicy{policyOfLimit(r)}
	}
	fitting := make([]*knownPolicy, 0, 8) // on the stack
	for _, p := range m.policies[r.Domain] {
		if p.fits(r) {
			fitting = append(fitting, p)
		}
	}
	slices.SortStableFunc(fitting, func(a, b *knownPolicy) int { return cmp.Compare(a.rankFor(r), b.rankFor(r)) })
	var uncertain []*knownPolicy
	for _, p := range fitting {
		if p.GetAccess() == "" && placeOfGroup(chosen, p) >= 0 {
			continue
		}
		applies, certain := m.appliesTo(p, r)
		switch {
		case applies && p.GetAccess() != "":
			return []*knownPolicy{p}
		case applies:
			chosen = append(chosen, p)
		case !certain && len(p.limits) > 0 && !p.undescribed && !p.admitsNothing():
			uncertain = append(uncertain, p)
		}
	}
	return m.addMostGenerous(chosen, uncertain, r)
}

// placeOfGroup returns the place of the policy that has the group of p, or -1.
func placeOfGroup(policies []*knownPolicy, p *knownPolicy) int {
	return slices.IndexFunc(policies, func(other *knownPolicy) bool { return other.GetGroup() == p.GetGroup() })
}

// appliesTo reports whether a policy applies to a request that fits it, and whether verdicts have shown that.
func (m *memory) appliesTo(p *knownPolicy, r *Request) (applies, certain bool) {
	if !p.isPartial() {
		return true, true
	}
	if e := m.applies[p.idBy(p.GetDependsOn(), r)]; e != nil {
		return e.applies, true
	}
	if p.GetAccess() == "block" && m.applies[p.makeID(p.GetDependsOn(), r, true, nil)] != nil {
		return true, true // the path is blocked without its parameters
	}
	counted := m.counted(p, r)
	return counted, counted
}

// counted reports whether a node has given a count of the request's own key under a policy.
func (m *memory) counted(p *knownPolicy, r *Request) bool {
	return len(p.GetKey()) > 0 && m.told[p.keyID(r)] != nil
}

// addMostGenerous gives a caller the most generous policy that may apply in each group in which its plan is not known.
// A group with an optional policy is an exception for some callers, and is left out, except for its plans. Of the
// optional plans that are alone in their groups, a caller without another plan gets the most generous. Plans are left out
// too if most callers have had none.
func (m *memory) addMostGenerous(chosen, uncertain []*knownPolicy, r *Request) []*knownPolicy {
	known := slices.DeleteFunc(slices.Clone(chosen), func(p *knownPolicy) bool { return !p.isPartial() && !m.counted(p, r) })
	var lonePlan *knownPolicy
	withPlan := 0
	for _, p := range uncertain {
		if p.isPlan() {
			withPlan += p.callers
		}
	}
	for _, p := range uncertain {
		lacked := slices.ContainsFunc(uncertain, func(o *knownPolicy) bool { return o.optional && o.GetGroup() == p.GetGroup() })
		switch at := placeOfGroup(chosen, p); {
		case lacked && (!p.isPlan() || p.planless > withPlan):
		case p.optional && m.aloneInGroup(p, r):
			if lonePlan == nil || p.generosity() > lonePlan.generosity() {
				lonePlan = p
			}
		case at < 0:
			chosen = append(chosen, p)
		case placeOfGroup(known, p) < 0 && p.generosity() > chosen[at].generosity():
			chosen[at] = p
		}
	}
	if lonePlan != nil && !slices.ContainsFunc(chosen, (*knownPolicy).isPlan) {
		chosen = append(chosen, lonePlan)
	}
	return chosen
}

// aloneInGroup reports whether no other known policy of the group of p fits a request.
func (m *memory) aloneInGroup(p *knownPolicy, r *Request) bool {
	return !slices.ContainsFunc(m.policies[r.Domain], func(other *knownPolicy) bool {
		return other != p && other.GetGroup() == p.GetGroup() && other.fits(r)
	})
}

// charges returns the limits of some policies with the counts of a request's keys. A peek adds no count and
// changes none. mu is held.
func (m *memory) charges(policies []*knownPolicy, r *Request, now float64) (charges []charge) {
	for _, p := range policies {
		if len(p.limits) == 0 {
			continue
		}
		id := p.keyID(r)
		e := m.told[id]
		if !e.has(p) {
			e = m.assumed[id]
		}
		switch {
		case e.has(p):
		case r.Peek:
			e = &entry{counts: make([]count, len(p.limits))}
		default:
			e = m.assumedEntry(id, p, now)
		}
		for i := range p.limits {
			l, c := &p.limits[i], &e.counts[i]
			differs := c.algorithm != l.algorithm || c.limit != float64(l.GetLimit()) || c.window != l.GetWindow()
			if differs && (r.Limit != nil || !c.told) { // the newest numbers decide
				if r.Peek {
					c = new(*c)
				}
				c.renumber(l.algorithm, float64(l.GetLimit()), l.GetWindow())
			}
			charges = append(charges, charge{p, l, c})
		}
	}
	return charges
}

// assumedEntry returns the entry of a key without a verdict, which begins unused.
func (m *memory) assumedEntry(id string, p *knownPolicy, now float64) *entry {
	e := m.assumed[id]
	if e == nil || len(e.counts) != len(p.limits) {
		e = &entry{counts: make([]count, len(p.limits))}
		m.assumed.put(id, e, now)
	}
	return e
}

// forget drops the count of a request's own limit.
func (m *memory) forget(r *Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := policyOfLimit(r).idBy(nil, r)
	delete(m.told, id)
	delete(m.assumed, id)
}

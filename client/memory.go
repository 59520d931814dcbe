package client

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of a [memory].
const (
	maxDomains = 1024
	maxEntries = 50_000 // of each of its tables
	// evictionSample is the number of entries of which a full table evicts the least used one.
	evictionSample = 8
	// lowPressure is the used share of its limits below which an entry ends that sample.
	lowPressure = 0.05
	// monthSpread is the share by which two windows of one calendar unit may differ.
	monthSpread = 0.2
)

// knowledge has the policies that a client knows. docs/internals/writing-a-client.md has the rules of their use.
type knowledge struct {
	start time.Time
	// startsClosed denies the requests of a domain until the client has its rules, or has had a verdict.
	startsClosed bool
	files        rulesFiles
	// startFetching starts the goroutine that fetches rules, once. wakeFetcher tells it that one is due sooner.
	startFetching func()
	wakeFetcher   chan struct{}

	// mu guards domains, and the tables of the memories that share this knowledge.
	mu      sync.Mutex
	domains map[string]*domain
}

// A memory has what the last verdicts said, for [FailLocal] and [Async]. docs/sdks.md has its rules.
type memory struct {
	*knowledge
	// told has the counts that nodes gave, and assumed those of the other keys. So new keys evict no count of a node
	// while none answers.
	told, assumed table
	// applies says whether partial policies applied, by the attributes that they depend on.
	applies table
	// tiers has the callers that have had a verdict, with the tiers of their records.
	tiers table
	// permits has those that the client holds.
	permits table
}

// A table is a bounded map of entries.
type table map[string]*entry

// An entry has the counts of a policy's limits for one key, or what verdicts have shown of a caller, or a permit.
type entry struct {
	counts []count
	// limits are those of the counts.
	limits   []knownLimit
	showings []showing
	blocked  bool
	tier     *string
	permit   *heldPermit
}

func newKnowledge() *knowledge {
	return &knowledge{start: time.Now(), domains: map[string]*domain{}, startFetching: func() {}, wakeFetcher: make(chan struct{}, 1)}
}

func newMemory(k *knowledge) *memory {
	return &memory{knowledge: k, told: table{}, assumed: table{}, applies: table{}, tiers: table{}, permits: table{}}
}

// now returns the seconds since the client was made.
func (k *knowledge) now() float64 { return time.Since(k.start).Seconds() }

// domain returns what is known of a domain. A new one begins with the rules of its file, and may evict another. mu is held.
func (k *knowledge) domain(name string) *domain {
	if d := k.domains[name]; d != nil {
		return d
	}
	for other := range k.domains {
		if len(k.domains) < maxDomains {
			break
		}
		delete(k.domains, other)
	}
	d := &domain{name: strings.Clone(name), described: map[string]*knownPolicy{}, fetchedAt: -refetchAfter}
	if rules := k.files.load(name); rules != nil {
		d.setRules(rules, 0) // without their tag, so that a node's rules replace them in any case
	}
	k.domains[d.name] = d
	return d
}

// tagOf returns the tag of the rules that a node has given for a domain, or 0.
func (k *knowledge) tagOf(domain string) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.domain(domain).tag
}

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

// align gives the entry a count for each limit of a policy. The counts follow the names of their limits through an edit.
func (e *entry) align(p *knownPolicy) {
	if !slices.EqualFunc(e.limits, p.limits, func(a, b knownLimit) bool { return a.name == b.name }) {
		counts := make([]count, len(p.limits))
		for i := range e.limits {
			if at := p.placeOfLimit(e.limits[i].name); at >= 0 {
				counts[at] = e.counts[i]
			}
		}
		e.counts = counts
	}
	e.limits = p.limits
}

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
	// assumed is set if a node might choose another policy, or other numbers.
	assumed bool
}

// learn remembers the verdict on a request that was sent at asked, and returns the limits that applied.
func (m *memory) learn(r *Request, v *Verdict, description *weirv1.Description, asked float64) (charges []charge) {
	if v.Err != nil || v.Reason == Unavailable {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	d, now := m.domain(r.Domain), m.now()
	if d.accepted = true; r.Limit != nil {
		return append(charges, m.learnCount(policyOfLimit(r), 0, r, v, 0, asked))
	}
	d.decidedByPolicies, d.version = true, v.PolicyVersion
	applied, described := make([]*knownPolicy, 0, 8), make([]uint32, 0, 8) // on the stack
	for _, message := range description.GetPolicies() {
		p := d.learnPolicy(message, v, now)
		p.isNewer = (d.tag == 0 || description.GetRules() != d.tag) && !p.isPartial() // of a partial policy, even an old rule says more
		applied = append(applied, d.policy(p.id))
		for i, l := range message.GetLimits() {
			described, charges = append(described, l.GetPlace()), append(charges, m.learnCount(p, i, r, v, l.GetPlace(), asked))
		}
	}
	for place := range uint32(len(v.Others) + 1) {
		s := v.statusAt(place)
		p := d.byName[s.Policy]
		if p == nil || s.Shadow || v.PathReadings || slices.Contains(described, place) {
			continue
		}
		if i := p.placeOfLimit(s.LimitName); i >= 0 {
			applied, charges = append(applied, p), append(charges, m.learnCount(p, i, r, v, place, asked))
		}
	}
	if description != nil && description.GetRules() == 0 {
		m.forgetRemoved(d, r, applied)
	} else {
		m.learnTagAndTier(d, r, description, now)
	}
	m.learnConditions(d, r, applied, now)
	return charges
}

// learnTagAndTier takes in the description of a node that has rules. It is nil if the client's rules are current.
func (m *memory) learnTagAndTier(d *domain, r *Request, description *weirv1.Description, now float64) {
	if d.tag == 0 || (description != nil && description.GetRules() != d.tag) {
		m.refetch(d)
	}
	var tier *string
	if description != nil {
		d.clientAttribute, tier = description.GetClientAttribute(), description.Tier
	}
	if r.value(d.clientAttribute) == "" {
		return
	}
	id := d.callerID([]string{d.clientAttribute}, r, false)
	if e := m.tiers[id]; e != nil {
		e.tier = tier
	} else {
		m.tiers.put(id, &entry{tier: tier}, now)
	}
}

// forgetRemoved forgets the described policies that a node of v0.11.0 no longer has. It has no rules that would show that.
func (m *memory) forgetRemoved(d *domain, r *Request, applied []*knownPolicy) {
	maps.DeleteFunc(d.described, func(_ string, p *knownPolicy) bool { return !p.isPartial() && m.wasPassedOver(d, p, r, applied) })
}

// learnCount takes the count of a policy's i-th limit from its place in a verdict.
func (m *memory) learnCount(p *knownPolicy, i int, r *Request, v *Verdict, place uint32, asked float64) charge {
	id, s, now := p.keyID(r), v.statusAt(place), m.now()
	e := m.told[id]
	if e == nil {
		e = cmp.Or(m.assumed[id], new(entry)) // an Async may hold hits in it
		delete(m.assumed, id)
		m.told.put(id, e, now)
	}
	e.align(p)
	l, c := &p.limits[i], &e.counts[i]
	cost := l.cost(r, max(r.Hits, 1))
	c.learn(s, cost, asked, now)
	c.stated = l.GetLimit()
	if !v.Estimated {
		c.ownerSaid = float64(s.Remaining)
	}
	if r.Limit != nil && r.Limit.Anchor != "" { // its later windows follow no grid
		c.windowEnd = 0
	}
	if s.Algorithm == "concurrency" {
		l.ttl = max(l.ttl, s.Reset.Seconds())
	}
	if len(s.Permit) > 0 {
		m.hold(c, s.Permit, cost, s.Reset.Seconds(), now)
	}
	return charge{policy: p, limit: l, count: c}
}

// lacksPolicies reports whether the client knows nothing by which it could decide a request. mu is held.
func (m *memory) lacksPolicies(r *Request) bool {
	d := m.domain(r.Domain)
	return r.Limit == nil && d.rules == nil && !d.decidedByPolicies
}

// charges returns the limits of some policies with the counts of a request's keys. A peek adds no count and
// changes none. mu is held.
func (m *memory) charges(policies []choice, r *Request, now float64) (charges []charge) {
	for _, p := range policies {
		if len(p.limits) == 0 {
			continue
		}
		id := p.keyID(r)
		e := cmp.Or(m.told[id], m.assumed[id])
		if e == nil { // a key without a verdict begins unused
			if e = new(entry); !r.Peek {
				m.assumed.put(id, e, now)
			}
		}
		e.align(p.knownPolicy)
		for i := range p.limits {
			l, c := &p.limits[i], &e.counts[i]
			differs := c.algorithm != l.algorithm || c.limit != float64(l.GetLimit()) || c.window != l.GetWindow()
			edited := c.stated != l.GetLimit() && math.Abs(c.window-l.GetWindow()) <= monthSpread*c.window
			if differs && (r.Limit != nil || !c.told || edited) { // the newest numbers decide
				if r.Peek {
					c = new(*c)
				}
				c.renumber(l.algorithm, float64(l.GetLimit()), l.GetWindow())
			}
			mayBeRaised := r.Limit == nil && l.GetWindow() >= quotaWindow // by a record, or by a policy that only nodes can choose
			charges = append(charges, charge{p.knownPolicy, l, c, !c.told && (p.assumed || mayBeRaised)})
		}
	}
	return charges
}

// forget drops the count of a request's own limit.
func (m *memory) forget(r *Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := policyOfLimit(r).keyID(r)
	delete(m.told, id)
	delete(m.assumed, id)
}

package policy

import (
	"slices"
	"sort"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy/canon"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// choiceScratch is the memory that Choose needs for one request.
type choiceScratch struct {
	// The request, and what is known of it.
	facts      Facts
	domain     string
	attributes []Attribute
	client     *Client // nil for none
	place      Place   // of client_ip, once it was looked up
	placed     bool    // whether it was
	lacksAlias bool    // see Choice.LacksAlias
	agent      agentFacts
	accessBy   string  // the attribute by which a record or a list has decided
	guard      *guard  // that is being asked
	failed     int     // conditions that could not be evaluated
	overridden string  // see Choice.Overridden
	outlook    outlook // zero but for Yields and ChooseUntil
	trace      *trace  // nil but for explanations
	ended      bool    // whether it may have the ends of a value that counts by its hash

	values  []string          // of the request, by number of attribute; "" = not there
	ips     []pattern.Address // of the same
	there   uint64            // bits of the first 64 that are there
	present []int32           // numbers of all that are there
	matched []int32           // entries that match
	loose   []looseMatch      // entries whose routes match, but not as written
	order   []uint64          // winners: place in the document, entry, shadow
	key     []byte            // what is hashed
	spelled canon.Buffer
	path    strippedPath
	folded  foldedPaths
	usual   usualCase
	memo    [2]memo // own domain, "*"

	named byName
}

// A memo remembers the numbers of the attributes of the last request: requests of one
// domain mostly name the same ones in the same order.
type memo struct {
	index   *index
	names   []string        // by place in the request, as the index has them; "" = of no policy
	numbers []int32         // of the same; -1 = of no policy
	own     *domainPolicies // of the last request, and its snapshot
	of      *Snapshot
}

// Choose finds the policies that apply to a request and fills in c. It does not
// allocate once c is warm, unless the path has several readings.
func (s *Snapshot) Choose(f Facts, domain string, attributes []Attribute, c *Choice) {
	c.SetFacts(f)
	s.ChooseNext(domain, attributes, c)
}

// SetFacts sets the facts for the following calls of [Snapshot.ChooseNext].
func (c *Choice) SetFacts(f Facts) { c.scratch.facts = f }

// ChooseNext is Choose by the facts that c was given last. It spares a batch a copy for each request.
func (s *Snapshot) ChooseNext(domain string, attributes []Attribute, c *Choice) {
	c.PathReadings, c.AmbiguousBill = false, false
	if valueOf(attributes, urlpath.RawAttribute) != "" {
		s.chooseForReadings(domain, attributes, c)
		return
	}
	s.chooseForPath(domain, attributes, c)
}

// chooseForPath is ChooseNext for one reading of the path: the one in the attribute path.
func (s *Snapshot) chooseForPath(domain string, attributes []Attribute, c *Choice) {
	c.Winners, c.Exempt, c.Known = c.Winners[:0], false, s.global != nil
	c.Unlimited, c.Trials, c.Missed = c.Unlimited[:0], c.Trials[:0], nil
	sc := &c.scratch
	own := s.own(domain, &sc.memo[0])
	sc.begin(domain, attributes)
	c.OnlyGlobal = own == nil && c.Known && len(s.domains) > 0 && s.forks[domain] == nil
	c.Known = c.Known || own != nil
	if c.Access, c.By = NoAccess, ""; sc.facts.Records != nil {
		c.Access, c.By = sc.access(s, own)
	}
	switch {
	case c.Access != NoAccess:
	case s.forks != nil:
		if domain != document.Global {
			s.chooseIn(domain, own, c, &sc.memo[0])
		}
		s.chooseIn(document.Global, s.global, c, &sc.memo[1])
	default:
		if own != nil {
			own.choose(c, &sc.memo[0])
		}
		if s.global != nil {
			s.global.choose(c, &sc.memo[1])
		}
	}
	c.Failed, c.Overridden, c.client = sc.failed, sc.overridden, sc.client
	sc.answered()
}

// own returns a domain's policies, nil for none. A request cannot name "*".
func (s *Snapshot) own(domain string, m *memo) *domainPolicies {
	if m.of == s && m.own != nil && m.own.name == domain {
		return m.own
	}
	if domain == document.Global {
		return nil
	}
	d := s.domains[domain]
	m.of, m.own = s, d
	return d
}

// choose adds what one document says to c.
func (d *domainPolicies) choose(c *Choice, m *memo) {
	x, sc := d.index, &c.scratch
	sc.load(x, m)
	sc.matched, sc.loose = sc.matched[:0], sc.loose[:0]
	x.match(sc)
	if sc.path.value != "" {
		x.matchStrippedPath(sc)
	}
	if sc.usual.differs() {
		x.matchUsualCase(sc)
	}
	switch {
	case len(sc.loose) > 0, sc.path.value != "" && x.folded >= 0:
		d.decideLoosely(c)
		for _, m := range sc.loose { // for findLacking
			sc.matched = append(sc.matched, m.at)
		}
	case len(sc.matched) == 1:
		d.win(c, &d.entries[sc.matched[0]])
	case len(sc.matched) > 1:
		d.decide(c)
	}
	if keyed := len(sc.matched) > 0 && len(x.entries[sc.matched[0]].keyer.parts) > 0; !keyed && d.name != document.Global {
		d.findLacking(c)
	}
	sc.forget()
}

// match adds the entries that match the request to sc.matched, some of them twice.
func (x *index) match(sc *choiceScratch) {
	x.visit(x.always, sc)
	if len(x.entries) > fewEntries {
		x.lookUp(sc)
		if sc.ended {
			x.lookUpEnds(sc)
		}
	}
}

// forget drops the request's values: they are its caller's.
func (sc *choiceScratch) forget() {
	for _, n := range sc.present {
		sc.values[n] = ""
	}
	sc.present, sc.there, sc.path.value = sc.present[:0], 0, ""
	sc.folded.stripped, sc.folded.ends = "", ""
}

// load brings a request's attributes into the order of their numbers.
func (sc *choiceScratch) load(x *index, m *memo) {
	if n := len(x.names); len(sc.values) < n {
		sc.values, sc.ips = make([]string, n), make([]pattern.Address, n)
	}
	if m.index != x {
		m.index, m.names, m.numbers = x, m.names[:0], m.numbers[:0]
	}
	for i := range sc.attributes {
		a := &sc.attributes[i]
		if i == len(m.names) {
			n := x.find(a.Key)
			name := ""
			if n >= 0 {
				name = x.names[n]
			}
			m.names, m.numbers = append(m.names, name), append(m.numbers, n)
		} else if m.names[i] != a.Key {
			n := x.find(a.Key)
			if m.numbers[i] = n; n >= 0 {
				m.names[i] = x.names[n]
			} else {
				m.names[i] = ""
			}
		}
		if n := m.numbers[i]; n >= 0 {
			sc.set(n, a.Value)
		} else if strings.HasPrefix(a.Key, httpattr.EndsPrefix) {
			sc.ended = true
		}
	}
	for _, n := range x.derived {
		sc.set(n, sc.derive(x.names[n]))
	}
	if x.path >= 0 && urlpath.HasParameters(sc.values[x.path]) {
		sc.stripPath(sc.values[x.path])
	}
	if x.folded >= 0 {
		x.foldPath(sc)
	}
	x.findUsualCase(sc)
}

// set takes in an attribute's value. An empty one counts as not there.
func (sc *choiceScratch) set(n int32, value string) {
	if value == "" {
		return
	}
	sc.values[n] = value
	sc.ips[n].Reset()
	sc.there |= 1 << n // no bit from the 65th on
	sc.present = append(sc.present, n)
}

// lookUp visits the entries that the request's attributes find.
func (x *index) lookUp(sc *choiceScratch) {
	for _, n := range sc.present {
		value, by := sc.values[n], &x.by[n]
		if by.values != nil {
			x.visit(by.values[value], sc)
		}
		if by.begins != nil {
			by.begins.walk(value, func(list []int32) { x.visit(list, sc) })
		}
		if by.ends != nil {
			by.ends.walk(value, func(list []int32) { x.visit(list, sc) })
		}
		if by.networks != nil {
			if ip, ok := sc.ips[n].Of(value); ok {
				by.networks.walk(ip, func(list []int32) { x.visit(list, sc) })
			} else {
				x.visit(by.networks.texts[value], sc)
			}
		}
		x.visit(by.there, sc)
	}
}

// visit adds the entries of an ascending list that match, of each group no more than
// can win.
func (x *index) visit(list []int32, sc *choiceScratch) {
	for i := 0; i < len(list); i++ {
		e := &x.entries[list[i]]
		if !e.fits(sc) || x.withholdsExemption(e, sc) {
			continue
		}
		if e.route != nil && !x.asWritten(e, sc) {
			if !e.rank.policy.Unlimited {
				sc.loose = append(sc.loose, looseMatch{list[i], sc.path.inUse})
			}
			continue
		}
		sc.matched = append(sc.matched, list[i])
		if !e.shadow && i+1 < len(list) && list[i+1] < e.groupEnd {
			rest := list[i+1:]
			i += sort.Search(len(rest), func(j int) bool { return rest[j] >= e.groupEnd })
		}
	}
}

// fits reports whether an entry that the request has found matches it. A route may match only loosely.
func (e *entry) fits(sc *choiceScratch) bool {
	if e.need&^sc.there != 0 {
		return false
	}
	for i := range e.conditions {
		if int32(i) == e.sure {
			continue
		}
		c := &e.conditions[i]
		value := sc.values[c.attribute]
		switch {
		case value == "":
			return false
		case c.kind == pattern.Value:
			if value != c.value {
				return false
			}
		case c.kind == pattern.Named:
			if !sc.InList(c.spec.Values[0], value) {
				return false
			}
		case !c.spec.Matches(value, &sc.ips[c.attribute]) && (!sc.ended || !sc.endsFit(c)):
			return false
		}
	}
	if e.route != nil && !e.route.mayHaveMethod(sc) {
		return false
	}
	for i := range e.keyer.parts {
		if !sc.has(&e.keyer.parts[i]) {
			return false
		}
	}
	return e.guard == nil || sc.holds(e.guard)
}

// decide adds the winners of the groups to a choice.
func (d *domainPolicies) decide(c *Choice) {
	sc := &c.scratch
	d.findWinners(sc)
	if len(sc.order) > 1 {
		slices.Sort(sc.order)
	}
	for _, w := range sc.order {
		d.win(c, &d.entries[uint32(w)])
	}
}

// findWinners sets sc.order to the winners of the groups among the entries that match: the first that
// enforces, for the verdict, and the very first, if that is a shadow, beside it.
func (d *domainPolicies) findWinners(sc *choiceScratch) {
	entries := d.entries
	slices.Sort(sc.matched)
	sc.order = sc.order[:0]
	for i := 0; i < len(sc.matched); {
		first := &entries[sc.matched[i]]
		sc.order = append(sc.order, first.winner(sc.matched[i]))
		enforced, began := !first.shadow, i
		for i++; i < len(sc.matched) && sc.matched[i] < first.groupEnd; i++ {
			if e := &entries[sc.matched[i]]; !enforced && !e.shadow {
				if first.rank.metersFor(e.rank) {
					enforced = true
					continue
				}
				if e.rank.policy.ID == first.rank.policy.ID { // the shadow would charge the same buckets once more
					sc.order = sc.order[:len(sc.order)-1]
				}
				sc.order = append(sc.order, e.winner(sc.matched[i]))
				enforced = true
			}
		}
		if sc.path.value != "" {
			if at := d.secondWinner(sc.matched[began:i], sc); at >= 0 {
				sc.order = append(sc.order, entries[at].winner(at))
			}
		}
	}
}

// win adds the policy of an entry to a choice.
func (d *domainPolicies) win(c *Choice, e *entry) {
	p, sc := &d.policies[e.doc], &c.scratch
	if p.Unlimited {
		if !e.shadow {
			c.Exempt = true
			c.Unlimited = append(c.Unlimited, p)
		}
		return
	}
	// The fields are set in place: to copy a Winner that was just written stalls the processor.
	c.Winners = append(c.Winners, Winner{})
	won := &c.Winners[len(c.Winners)-1]
	won.Policy, won.Limits, won.Hash, won.Shadow = p, d.limitsFor(p, sc.client, sc.facts.Now, sc.facts.Lead), e.keyer.hash(sc), e.shadow
	won.entry = e
	if p.leaves {
		won.Leave = sc.leaves(p.spec.LeaveFree)
	}
}

// winner packs an entry so that winners sort by their place in the document.
func (e *entry) winner(at int32) uint64 { return uint64(e.doc)<<32 | uint64(at) }

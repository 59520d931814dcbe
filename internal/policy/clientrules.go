package policy

// This file makes the rules that clients apply while no node responds. docs/internals/writing-a-client.md explains their use.

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"hash/fnv"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy/applied"
	"github.com/weir-io/weir/internal/policy/document"
)

// Bounds of the rules of one document. A domain's rules have its own document and that of "*", and fit a gRPC message.
const (
	MaxRules      = 2000
	maxRulesBytes = 3 << 19 // of JSON
)

// documentRules are the policies of one document as clients get them.
type documentRules struct {
	policies []applied.Policy
	// included says by place in the document whether a policy is among policies.
	included []bool
	omitted  uint32
	// omittedReads has the attributes that the omitted policies read.
	omittedReads []string
	// sum is a hash of all policies, also the omitted ones.
	sum uint64
	// validUntil is the first date at which a schedule changes them.
	validUntil int64
	// lead is the [Facts.Lead] of their making. It rises when the clock is set back.
	lead     int64
	hasTiers bool
	// readsDomain is set if they differ between the domains to which the document "*" applies.
	readsDomain bool
}

// isValid reports whether rules, which may be nil, still describe their document.
func (d *documentRules) isValid(f *Facts) bool {
	return d != nil && f.Date() < d.validUntil && f.Lead < d.lead+leadTolerance
}

// noRules are those of a domain without a document.
var noRules = &documentRules{}

// A rulesCache holds the rules of a document from their first use.
type rulesCache struct {
	// The mutex is held while the rules are built.
	mu    sync.Mutex
	rules atomic.Pointer[documentRules]
}

// rules returns the rules of a document. d may be nil.
func (d *domainPolicies) rules(f *Facts) *documentRules {
	if d == nil {
		return noRules
	}
	if r := d.cachedRules.rules.Load(); r.isValid(f) {
		return r
	}
	d.cachedRules.mu.Lock()
	defer d.cachedRules.mu.Unlock()
	if r := d.cachedRules.rules.Load(); !r.isValid(f) {
		d.cachedRules.rules.Store(d.compileRules(f, d.name))
	}
	return d.cachedRules.rules.Load()
}

// Rules returns the rules of a domain. If their tag is the given one, they have no policies, and say that they are unchanged.
func (s *Snapshot) Rules(f Facts, domain string, tag uint64) *applied.Rules {
	d := s.domains[domain]
	own, global := d.rules(&f), s.global.rules(&f)
	out := &applied.Rules{Domain: domain, Tag: s.rulesTag(&f, domain, own, global)}
	if out.Tag == tag {
		out.Unchanged = true
		return out
	}
	client := d.clientAttribute()
	if own.hasTiers || global.hasTiers {
		out.ClientAttribute = client
	}
	if global.readsDomain {
		global = s.global.compileRules(&f, domain)
	}
	out.Policies, out.Omitted, out.Sources = slices.Concat(own.policies, global.policies), own.omitted+global.omitted, map[string]string{}
	for i, p := range out.Policies {
		for _, name := range p.Key {
			if reserved.Name(name) {
				out.Sources[name] = sourceOf(name, client)
			}
		}
		if len(p.DependsOn) > 0 { // the source of a client's attributes differs between domains
			scope := p.Scope
			scope.DependsOn = withSources(p.DependsOn, client)
			out.Policies[i].Shared = &applied.Shared{Scope: scope}
		}
	}
	unseen := slices.Concat([]string{reserved.Tier, reserved.DryRun, urlpath.RawAttribute}, own.omittedReads, global.omittedReads)
	for _, name := range []string{domain, document.Global} {
		for _, list := range f.actingLists(name) {
			if list.Access == Allow { // its requests are not billed
				unseen = append(unseen, list.Attribute)
			}
		}
		if candidate := s.candidate(name); candidate != nil {
			for i := range candidate.policies {
				unseen = addReads(unseen, candidate.policies[i].spec)
			}
		}
	}
	out.ReportBy = withSources(unseen, client)
	return out
}

// actingLists returns the lists of a domain that allow or block.
func (f *Facts) actingLists(domain string) []ActingList {
	if records, ok := f.Records.(interface {
		ActingLists(domain string) []ActingList
	}); ok {
		return records.ActingLists(domain)
	}
	return nil
}

// rulesTag returns the tag of a domain's rules. It changes with a rollout too, so that clients forget the policies of its candidate.
func (s *Snapshot) rulesTag(f *Facts, domain string, own, global *documentRules) uint64 {
	tag := own.sum
	if own == noRules {
		tag = hashName(domain)
	}
	tag ^= global.sum
	for _, name := range [...]string{domain, document.Global} {
		if fork := s.forks[name]; fork != nil {
			tag += uint64(fork.Version)
		}
		for _, list := range f.actingLists(name) {
			if list.Access == Allow {
				tag += hashName(list.Attribute)
			}
		}
	}
	return max(tag&(1<<53-1), 1) // JavaScript reads it exactly
}

func hashName(name string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name)) // a hash takes all
	return h.Sum64()
}

// compileRules makes the rules of a document for the requests of a domain. With the domain "*" they keep their conditions on it.
func (d *domainPolicies) compileRules(f *Facts, domain string) *documentRules {
	out := &documentRules{included: make([]bool, len(d.policies)), validUntil: math.MaxInt64, lead: f.Lead}
	x := d.indexWithoutBypasses()
	rules, sum := make([]*rule, 0, len(d.policies)), sha256.New()
	for i := range d.policies {
		best := x.place[i]
		r := &rule{spec: x.entries[best].rank.policy, place: i, entries: x.entries[best:x.entries[best].groupEnd]}
		changes, applies := r.describe(f, d.name, domain, uint32(best))
		out.validUntil = min(out.validUntil, changes)
		if applies {
			rules = append(rules, r)
			out.hasTiers = out.hasTiers || r.hasTier()
			out.readsDomain = out.readsDomain || slices.Contains(addReads(nil, r.spec), document.DomainAttribute)
		}
	}
	preferPlans(rules)
	_, _ = sum.Write([]byte(d.name + " " + d.clientAttribute())) // a hash takes all
	for _, r := range rules {
		text, _ := json.Marshal(r.Policy) // its numbers are finite
		_, _ = sum.Write(text)
		r.size = len(text)
	}
	out.sum = binary.BigEndian.Uint64(sum.Sum(nil))
	out.fill(rules, d.clientAttribute())
	return out
}

// indexWithoutBypasses returns the index of the document as it is when no emergency bypasses a policy.
func (d *domainPolicies) indexWithoutBypasses() *index {
	if !slices.ContainsFunc(d.doc.Policies, func(p document.Policy) bool { return p.ResumesAt != 0 }) {
		return d.index
	}
	doc := *d.doc
	doc.Policies = slices.Clone(doc.Policies)
	for i := range doc.Policies {
		if p := &doc.Policies[i]; p.ResumesAt != 0 {
			p.Mode, p.By = document.Enforce, ""
		}
	}
	return newIndex(&doc, hashKeys{})
}

// fill takes as many rules as the bounds allow. Those for single callers are omitted first, and then those in shadow mode.
func (d *documentRules) fill(rules []*rule, client string) {
	for _, r := range rules {
		if r.isForSingleCallers(client) {
			r.dispensable = 2
		} else if r.Shadow {
			r.dispensable = 1
		}
	}
	count, size := 0, 0
	for _, r := range slices.SortedStableFunc(slices.Values(rules), func(a, b *rule) int { return cmp.Compare(a.dispensable, b.dispensable) }) {
		if count, size = count+1, size+r.size; count <= MaxRules && size <= maxRulesBytes {
			d.included[r.place] = true
		} else {
			d.omitted, d.omittedReads = d.omitted+1, addReads(d.omittedReads, r.spec)
		}
	}
	for _, r := range rules {
		if d.included[r.place] {
			d.policies = append(d.policies, r.Policy)
		}
	}
}

// addReads appends the attributes that a policy reads, unless they are there.
func addReads(names []string, p *document.Policy) []string {
	add := func(more ...string) {
		for _, name := range more {
			if name != "" && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	for i := range p.Match {
		add(p.Match[i].Attribute)
	}
	for i := range p.Key {
		add(p.Key[i].Source())
	}
	if p.When != nil {
		add(p.When.Names()...)
	}
	if p.Routes != nil {
		add(httpattr.NameMethod, httpattr.NamePath)
	}
	for i := range p.Limits {
		cost := &p.Limits[i].Cost
		add(cost.Attribute)
		if cost.Weights != nil {
			for _, w := range *cost.Weights {
				add(w.Attribute)
			}
		}
	}
	return names
}

package policy

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/metermonth"
	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/finding"
)

// A Snapshot is all policies in force, compiled. It is immutable.
type Snapshot struct {
	Version  bucket.PolicyVersion
	Hash     string            // of all documents; equal if they are
	Policies []*CompiledPolicy // by Ordinal
	// Lacking says why, for each domain that should have a document here and has none; nil as a rule. It is set by
	// the owner of a compiled Snapshot. Checks of such a domain must be refused, and all checks if it is "*".
	Lacking map[string]error

	signals []Signal
	metered bool
	warm    Warm
	secret  Secret
	naming  Secret
	keys    hashKeys
	macKey  sipKey
	inline  sipKey                     // hashes the keys of inline limits
	domains map[string]*domainPolicies // without "*"
	global  *domainPolicies            // "*", nil for none
	forks   map[string]*fork           // rollouts by domain, nil for none
}

// domainPolicies are one document in a Snapshot.
type domainPolicies struct {
	name    string
	doc     *document.Document
	version bucket.PolicyVersion // of doc, when it was compiled
	sum     [sha256.Size]byte    // of the document's text
	warm    int64                // since when the domain was warm then
	// calendars is that of doc when it was compiled.
	calendars string
	warnings  []string
	refusals  document.Problems // errors that only widened entries cause: a stored document may have them
	findings  func() []finding.Finding
	signals   []Signal // in the order of their names
	metered   bool     // one of its policies is
	digest    uint64   // of its global policies, 0 for none
	*index
	policies []CompiledPolicy // in document order
	named    map[string]int32 // place in policies by name
	first    int              // Ordinal of policies[0]

	// exemptionsTie is the result of [Snapshot.ExemptionsTie].
	exemptionsTie bool
	cachedRules   *rulesCache
}

// Compile turns documents, one a domain, as [document.Parse] returns them, into a Snapshot. prev may
// be nil; what has not changed since is taken over from it, so that a change of one
// domain among many costs what that domain costs. Warnings do not stop it. An error is
// of type [document.Problems]. Domains are as warm as in prev. The naming key is that of prev if
// the secret is the same, and else [Secret.Naming].
func Compile(prev *Snapshot, docs []*document.Document, version bucket.PolicyVersion, secret Secret) (s *Snapshot, warnings []string, err error) {
	var warm Warm
	if prev != nil {
		warm = prev.warm
	}
	return CompileWarm(prev, docs, version, secret, warm)
}

// CompileWarm is [Compile] for domains that are as warm as warm says.
func CompileWarm(
	prev *Snapshot, docs []*document.Document, version bucket.PolicyVersion, secret Secret, warm Warm,
) (s *Snapshot, warnings []string, err error) {
	naming := secret.Naming()
	if prev != nil && prev.secret == secret {
		naming = prev.naming
	}
	return CompileNamed(prev, docs, version, secret, naming, warm)
}

// CompileNamed is [CompileWarm] with a naming key, which hashes the keys and limits of global policies. Clusters with
// the same naming key give their global buckets the same names.
func CompileNamed(
	prev *Snapshot, docs []*document.Document, version bucket.PolicyVersion, secret, naming Secret, warm Warm,
) (s *Snapshot, warnings []string, err error) {
	docs = slices.Clone(docs)
	slices.SortStableFunc(docs, func(a, b *document.Document) int { return cmp.Compare(a.Domain, b.Domain) })
	s = &Snapshot{
		Version: version, warm: warm, secret: secret, naming: naming,
		keys: hashKeys{secret.key(), naming.key()}, macKey: secret.key(), inline: secret.key(),
		domains: make(map[string]*domainPolicies, len(docs)),
	}
	count := 0
	for _, d := range docs {
		count += len(d.Policies)
	}
	s.Policies = make([]*CompiledPolicy, 0, count)
	var problems document.Problems
	sum := sha256.New()
	var buf []byte
	for i, d := range docs {
		if i > 0 && docs[i-1].Domain == d.Domain {
			problems = append(problems, document.Problem{File: d.File, Line: 1, Column: 1, Path: "domain",
				Message: fmt.Sprintf("domain %q is in %s too: a document holds all policies of one domain; put both into one", d.Domain, cmp.Or(docs[i-1].File, "another document"))})
			continue
		}
		c := prev.unchanged(d, s.keys, warm)
		if c == nil {
			var ps document.Problems
			if c, ps = compileDomain(d, s.keys, warm); len(ps) > 0 {
				problems = append(problems, ps...)
				continue
			}
		}
		c = c.at(len(s.Policies))
		warnings = append(warnings, c.warnings...)
		s.metered = s.metered || c.metered
		s.signals = append(s.signals, c.signals...)
		if d.Domain == document.Global {
			s.global = c
		} else {
			s.domains[d.Domain] = c
		}
		for j := range c.policies {
			s.Policies = append(s.Policies, &c.policies[j])
		}
		buf = append(appendText(buf[:0], d.Domain), c.sum[:]...)
		_, _ = sum.Write(buf) // a hash takes all
	}
	if err := problems.Err(); err != nil {
		return nil, warnings, err
	}
	s.Hash = hex.EncodeToString(sum.Sum(nil)[:8])
	return s, warnings, nil
}

// With returns the snapshot with documents in place of those of their domains. The error is
// as [Compile] returns it.
func (s *Snapshot) With(docs []*document.Document) (*Snapshot, error) {
	replaced := map[string]bool{}
	all := slices.Clone(docs)
	for _, d := range docs {
		replaced[d.Domain] = true
	}
	for _, d := range s.domains {
		if !replaced[d.name] {
			all = append(all, d.doc)
		}
	}
	if s.global != nil && !replaced[document.Global] {
		all = append(all, s.global.doc)
	}
	next, _, err := Compile(s, all, s.Version, s.secret)
	return next, err
}

// Warnings returns those of the compilation that are about one domain.
func (s *Snapshot) Warnings(domain string) []string {
	if d := s.domain(domain); d != nil {
		return d.warnings
	}
	return nil
}

// domain returns what a snapshot has of a domain, nil for none.
func (s *Snapshot) domain(name string) *domainPolicies {
	if name == document.Global {
		return s.global
	}
	return s.domains[name]
}

// SamePolicies reports whether s and other, which may be nil, come from one compilation. A change
// of records gives a snapshot a new version and leaves its policies the same.
func (s *Snapshot) SamePolicies(other *Snapshot) bool {
	return s == other || other != nil && len(s.Policies) > 0 && len(s.Policies) == len(other.Policies) && &s.Policies[0] == &other.Policies[0]
}

// Metered reports whether a policy of any domain is metered.
func (s *Snapshot) Metered() bool { return s.metered }

// Meters reports whether a policy of one domain is metered.
func (s *Snapshot) Meters(domain string) bool {
	d, candidate := s.domain(domain), s.candidate(domain)
	return (d != nil && d.metered) || (candidate != nil && candidate.metered)
}

// Has reports whether a domain has policies of its own.
func (s *Snapshot) Has(domain string) bool { return s.domains[domain] != nil }

// ClientAttribute returns the attribute whose value names the record of a client in a domain.
func (s *Snapshot) ClientAttribute(domain string) string { return s.domains[domain].clientAttribute() }

// clientAttribute returns the attribute whose value names the record of a client.
func (d *domainPolicies) clientAttribute() string {
	if d == nil || d.doc.ClientAttribute == "" {
		return document.DefaultClientAttribute
	}
	return d.doc.ClientAttribute
}

// unchanged returns what a snapshot has compiled of a document, nil if that is not
// the same.
func (s *Snapshot) unchanged(d *document.Document, keys hashKeys, warm Warm) *domainPolicies {
	if s == nil || s.keys != keys {
		return nil
	}
	c := s.domain(d.Domain)
	if !c.compiledFrom(d, warm) {
		return nil
	}
	return c
}

// compiledFrom reports whether d, which may be nil, is the compiled form of a document.
func (d *domainPolicies) compiledFrom(doc *document.Document, warm Warm) bool {
	return d != nil && d.version == doc.Version && d.warm == warm.Since(d.name) && d.calendars == doc.Calendars &&
		(d.doc == doc || bytes.Equal(d.doc.Text, doc.Text))
}

// compileDomain compiles one document.
func compileDomain(d *document.Document, keys hashKeys, warm Warm) (*domainPolicies, document.Problems) {
	c := &domainPolicies{name: d.Domain, doc: d, version: d.Version, sum: sha256.Sum256(d.Text), index: newIndex(d, keys)}
	warnings, refusals, problems := c.ties(d.File)
	if slices.ContainsFunc(c.entries, func(e entry) bool { return e.rank.widened }) {
		refusals = append(refusals, c.guards(d.File)...)
	} else {
		problems = append(problems, c.guards(d.File)...)
	}
	c.refusals = refusals
	if len(problems) > 0 {
		return nil, problems
	}
	for _, w := range d.Warnings {
		c.warnings = append(c.warnings, w.String())
	}
	c.warnings = append(append(c.warnings, warnings...), c.hidden(d.File)...)
	c.findings = sync.OnceValue(c.inspect)
	c.policies = make([]CompiledPolicy, len(d.Policies))
	c.named = make(map[string]int32, len(d.Policies))
	past, births, calendars := d.Past(), d.Births(), terms.ReadCalendars(d.Calendars)
	c.warm, c.calendars = warm.Since(d.Domain), d.Calendars
	for i := range d.Policies {
		p := &d.Policies[i]
		cp := &c.policies[i]
		c.named[p.Name] = int32(i)
		*cp = CompiledPolicy{Domain: d.Domain, Name: p.Name, Mode: p.Mode, Unlimited: p.Unlimited, Ordinal: i, spec: p, leaves: p.LeaveFree != nil}
		cp.borrows, cp.eventual = p.Borrow != nil, p.Eventual
		if d.Domain != document.Global && c.countsClients(p) { // records are of a domain
			cp.months, cp.periods = new(sync.Map), new(sharedLimits)
			cp.fewKeys = c.boundsKeys(p)
		}
		cp.Limits = make([]CompiledLimit, len(p.Limits))
		for j := range p.Limits {
			l := &p.Limits[j]
			hash := keys.limitHash(d.Domain, p, l)
			cp.Limits[j] = CompiledLimit{Name: l.Name, Cost: l.Cost, Rule: &bucket.Rule{
				Limit: l.Numbers, Hash: hash, Version: past[i][j].Version, Carry: past[i][j].Carry, AfreshSince: past[i][j].AfreshSince, FailMode: p.FailMode, PartitionMode: p.PartitionMode, ColdStart: p.ColdStart,
				Domain:    bucket.DomainID(d.Domain),
				WarmSince: max(births[i][j], c.warm),
				Global:    p.Global,
			}}
			if l.Numbers.IsBalance() { // a checkpoint says what a balance has spent if its count is missing
				cp.Limits[j].Rule.ColdStart = bucket.ColdFresh
			}
			if p.Shares {
				cp.Limits[j].Rule.Terms.Plan = max(crc32.ChecksumIEEE([]byte(p.Name)), 1)
			}
			if p.Meter != nil && l.Numbers.Algorithm != bucket.Concurrency {
				cp.Limits[j].Rule.Meter, cp.Limits[j].Zone, c.metered = metermonth.Meter(p, calendars), p.Meter.Zone, true
				cp.Limits[j].Rule.Series = rowname.HeadOf(p.CountName(), l.Name, l.Cost.Attribute, p.Meter.Zone).Series()
			}
		}
		cp.moved = movedCalendarsOf(cp, calendars)
	}
	c.nameSharedIDs()
	c.linkSignals(keys.regional)
	c.digest = d.GlobalDigest()
	c.markScheduled()
	c.prepareDescriptions()
	return c, nil
}

// at returns the same policies with ordinals from first on.
func (d *domainPolicies) at(first int) *domainPolicies {
	if d.first == first {
		return d
	}
	moved := *d
	moved.first = first
	moved.policies = slices.Clone(d.policies)
	for i := range moved.policies {
		moved.policies[i].Ordinal = first + i
	}
	return &moved
}

// ByName fills in c with one policy's key for the attributes, whether or not it matches.
// A policy that the domain lacks is looked for in domain "*". The error says
// that the name is unknown, or what is missing.
func (s *Snapshot) ByName(f Facts, domain, policy string, attributes []Attribute, c *Choice) error {
	c.Winners, c.Exempt, c.Known = c.Winners[:0], false, s.global != nil || s.domains[domain] != nil
	c.Access, c.By = NoAccess, ""
	for _, d := range s.documents(domain) {
		if d == nil {
			continue
		}
		at := slices.IndexFunc(d.policies, func(p CompiledPolicy) bool { return p.Name == policy })
		if at < 0 {
			continue
		}
		p := &d.policies[at]
		if p.Unlimited {
			return fmt.Errorf("policy %q of domain %q is unlimited: it has no buckets", policy, p.Domain)
		}
		sc := &c.scratch
		sc.ask(f, domain, attributes)
		sc.access(s, s.domains[domain]) // finds the client's limits
		defer sc.answered()
		sc.load(d.index, &sc.memo[0])
		defer sc.forget()
		keyer := &d.entries[d.place[at]].keyer
		for j := range keyer.parts {
			if part := &keyer.parts[j]; !sc.has(part) {
				return fmt.Errorf("policy %q of domain %q: %s", policy, p.Domain, sc.lacks(part, p.spec.Key[j].Attribute))
			}
		}
		w := Winner{Policy: p, Limits: d.limitsFor(p, sc.client, f.Now, f.Lead), Hash: keyer.hash(sc), Shadow: p.Mode == document.Shadow}
		c.Winners = append(c.Winners, s.forks[d.name].byOwnRow(w, sc))
		return nil
	}
	return fmt.Errorf("domain %q, policy %q: no such policy", domain, policy)
}

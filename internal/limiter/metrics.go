package limiter

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/policy"
)

// maxLabelled is how many policies have counters of their own.
const maxLabelled = 1000

// Labels that stand for what has no name, or one too many.
const (
	unknownDomain = "_unknown"
	noPolicy      = "_none"
	otherPolicy   = "_other"
)

// outcomes are the counters of one policy, or of a domain's checks that no policy
// decided.
type outcomes [5]*counter

// Places in outcomes, and the labels of those of weir_checks_total.
const (
	allowed = iota
	denied
	failed
	near
	shadowDenied
)

var outcomeLabels = [...]string{allowed: "allowed", denied: "denied", failed: "error"}

// The places that every policy has, and those of checks without one. A list can deny these.
var (
	ofPolicy   = []int{allowed, denied, near, shadowDenied}
	ofNoPolicy = []int{allowed, denied, failed}
)

// A counter is told apart by its address.
type counter struct{ prometheus.Counter }

// A policyID names a policy, or with noPolicy the rest of a domain.
type policyID struct{ domain, policy string }

// series are the counters for the policies of one snapshot. They are immutable.
type series struct {
	snapshot *policy.Snapshot
	policies []*outcomes              // by Ordinal, of the first maxLabelled
	domains  map[string]*domainSeries // of the domains with a document
	known    map[policyID]*outcomes   // all that have labels
	// removed counts the last checks of domains that have just lost their documents.
	removed *domainSeries
	// The others count the checks of domains without a document.
	unknown, inline *outcomes
}

// domainSeries are the counters of a domain's checks that no policy with counters of its own decided. They are made at their first
// use, since most domains need few of them.
type domainSeries struct {
	metrics *metrics
	name    string
	// of is indexed like foldedNames.
	of [len(foldedNames)]atomic.Pointer[outcomes]
}

// A fold stands in the label policy for checks that have no policy with counters of its own.
type fold int

const (
	foldNone fold = iota
	foldOther
	foldInline
)

var foldedNames = [...]string{foldNone: noPolicy, foldOther: otherPolicy, foldInline: InlinePolicy}

// folded returns the counters of a fold. d may be nil, for a domain without a document: it then returns otherwise.
func (d *domainSeries) folded(f fold, otherwise *outcomes) *outcomes {
	if d == nil {
		return otherwise
	}
	if o := d.of[f].Load(); o != nil {
		return o
	}
	o, places := new(outcomes), ofPolicy
	if f == foldNone {
		places = ofNoPolicy
	}
	for _, i := range places {
		o[i] = &counter{d.metrics.counterOf(policyID{d.name, foldedNames[f]}, i)}
	}
	d.of[f].Store(o)
	return o
}

// metrics are the limiter's metrics.
type metrics struct {
	checks      *prometheus.CounterVec
	near        *prometheus.CounterVec
	shadow      *prometheus.CounterVec
	local       prometheus.Observer
	forwarded   prometheus.Observer
	degraded    [len(degradedNames)]prometheus.Counter
	when        *prometheus.CounterVec
	lacking     *prometheus.CounterVec
	unavailable prometheus.Counter
	shed        *shed.Counts

	current atomic.Pointer[series] // stored under mu
	mu      sync.Mutex
}

func newMetrics(r prometheus.Registerer, policies func() *policy.Snapshot) *metrics {
	m := &metrics{}
	m.current.Store(&series{})
	m.checks = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_checks_total",
		Help: "Checks by the policy that decided them and outcome (allowed, denied, error).",
	}, []string{"domain", "policy", "outcome"})
	m.near = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_near_limit_total", Help: "Allowed checks whose deciding limit has less than 20 % left, by its policy.",
	}, []string{"domain", "policy"})
	m.shadow = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_shadow_denied_total", Help: "Checks that a shadow policy would have denied.",
	}, []string{"domain", "policy"})
	durations := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "weir_check_duration_seconds",
		Help:    "Time from reading a call's requests until its verdicts are ready, observed once per call; the path is forwarded if another node was asked.",
		Buckets: []float64{1e-6, 2.5e-6, 1e-5, 2.5e-5, 1e-4, 2.5e-4, 5e-4, 1e-3, 2.5e-3, 5e-3, 1e-2, 2.5e-2, 5e-2, 0.1, 0.25, 0.5, 1},
	}, []string{"path"})
	m.local, m.forwarded = durations.WithLabelValues("local"), durations.WithLabelValues("forwarded")
	degradedTotal := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_degraded_total",
		Help: "Verdicts that the owner did not decide in the normal way, by reason; cold means that they use an assumed count, and " +
			"region that they lack the latest hits of another region.",
	}, []string{"reason"})
	m.when = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_when_errors_total",
		Help: "Conditions of policies (when) that could not be evaluated for a request, by domain; their policies did not match.",
	}, []string{"domain"})
	m.lacking = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_key_attribute_missing_total",
		Help: "Checks to which a policy did not apply because they lack an attribute of its key; limited says whether another policy did.",
	}, []string{"domain", "policy", "attribute", "limited"})
	m.unavailable = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "weir_unavailable_total", Help: "Checks that were denied because no node could count them. They are not violations.",
	})
	for i, name := range degradedNames {
		if name != "" {
			m.degraded[i] = degradedTotal.WithLabelValues(name)
		}
	}
	if r != nil {
		r.MustRegister(policyCounters{m, policies}, durations, degradedTotal, m.when, m.lacking, m.unavailable, limitGauges(policies))
	}
	return m
}

// unevaluated counts conditions that could not be evaluated. A domain without policies of its
// own meets those of "*" alone.
func (m *metrics) unevaluated(snapshot *policy.Snapshot, domain string, n int) {
	if !snapshot.Has(domain) {
		domain = "*"
	}
	m.when.WithLabelValues(domain).Add(float64(n))
}

// missed counts a check that lacks an attribute of a policy's key.
func (m *metrics) missed(c *policy.Choice) {
	name, limited := c.Missed.Name, "no"
	if c.Missed.Ordinal >= maxLabelled {
		name = otherPolicy
	}
	if len(c.Winners) > 0 {
		limited = "yes"
	}
	m.lacking.WithLabelValues(c.Missed.Domain, name, c.MissedAttribute, limited).Inc()
}

// observe notes how long a call took.
func (m *metrics) observe(d time.Duration, forwarded bool) {
	o := m.local
	if forwarded {
		o = m.forwarded
	}
	o.Observe(d.Seconds())
}

// add counts the verdicts of a batch.
func (m *metrics) add(snapshot *policy.Snapshot, b *Batch) {
	s := m.current.Load()
	if !snapshot.SamePolicies(s.snapshot) {
		s = m.label(snapshot)
	}
	for i := range b.Verdicts {
		v := &b.Verdicts[i]
		if v.Degraded != 0 {
			m.degraded[v.Degraded].Inc()
			if v.Reason == Unavailable {
				m.unavailable.Inc()
			}
		}
		switch {
		case v.Err != nil:
			if v.Err == errQueueFull {
				m.shed.Add(shed.PeerQueue)
			}
			b.tally.add(failed, s.undecided(b.Requests[i].Domain)[failed])
		case v.Deciding < 0 && !v.Allowed:
			b.tally.add(denied, s.undecided(b.Requests[i].Domain)[denied])
		case v.Deciding < 0:
			b.tally.add(allowed, s.undecided(b.Requests[i].Domain)[allowed])
		default:
			outcome := denied
			if v.Allowed {
				outcome = allowed
			}
			l := &v.Limits[v.Deciding]
			counters, slot := s.decided(snapshot, l.Policy, b.Requests[i].Domain), max(2*l.Policy.Ordinal, 0)
			b.tally.add(slot+outcome, counters[outcome])
			if v.Allowed && l.near() && asks(&b.Requests[i]) {
				b.tally.add(slot+nearSlot, counters[near])
			}
			if len(v.Limits) == 1 {
				continue // the deciding limit is no shadow
			}
		}
		if v.Err == nil && asks(&b.Requests[i]) {
			s.addShadows(snapshot, v, b.Requests[i].Domain, &b.tally)
		}
	}
	b.tally.flush()
}

// decided returns the counters of a policy of a snapshot, for a request of a domain.
func (s *series) decided(snapshot *policy.Snapshot, p *policy.CompiledPolicy, domain string) *outcomes {
	if p.Ordinal < 0 {
		return s.domains[domain].folded(foldInline, s.inline)
	}
	if p.Ordinal < len(s.policies) && snapshot.SamePolicies(s.snapshot) {
		return s.policies[p.Ordinal]
	}
	// A policy beyond maxLabelled, or a batch that began before the policies changed.
	if o := s.known[policyID{p.Domain, p.Name}]; o != nil {
		return o
	}
	return cmp.Or(s.domains[p.Domain], s.removed).folded(foldOther, nil)
}

// undecided returns the counters of a check that no policy decided.
func (s *series) undecided(domain string) *outcomes {
	return s.domains[domain].folded(foldNone, s.unknown)
}

// label makes the counters of a snapshot's policies the current ones, and returns them.
// Counters of policies that are gone are dropped, so that there is always room for
// those that are there.
func (m *metrics) label(snapshot *policy.Snapshot) *series {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.current.Load()
	if old.snapshot != nil && (old.snapshot == snapshot || old.snapshot.Version > snapshot.Version) {
		return old
	}
	s := &series{
		snapshot: snapshot, policies: make([]*outcomes, min(len(snapshot.Policies), maxLabelled)),
		domains: map[string]*domainSeries{}, known: map[policyID]*outcomes{},
		removed: &domainSeries{metrics: m, name: otherPolicy},
	}
	s.unknown = m.outcomes(s, old, policyID{unknownDomain, noPolicy}, ofNoPolicy...)
	s.inline = m.outcomes(s, old, policyID{InlinePolicy, InlinePolicy}, ofPolicy...)
	for _, p := range snapshot.Policies {
		if s.domains[p.Domain] == nil {
			s.domains[p.Domain] = cmp.Or(old.domains[p.Domain], &domainSeries{metrics: m, name: p.Domain})
		}
	}
	for _, p := range snapshot.Policies[:len(s.policies)] {
		s.policies[p.Ordinal] = m.outcomes(s, old, policyID{p.Domain, p.Name}, ofPolicy...)
		s.undecided(p.Domain) // its series begin at 0
	}
	for id := range old.known {
		m.dropUnused(s, id)
	}
	for domain := range old.domains {
		for _, name := range foldedNames {
			m.dropUnused(s, policyID{domain, name})
		}
	}
	m.current.Store(s)
	return s
}

// dropUnused deletes the series of id, unless s counts in them.
func (m *metrics) dropUnused(s *series, id policyID) {
	if s.known[id] != nil || (s.domains[id.domain] != nil && slices.Contains(foldedNames[:], id.policy)) {
		return
	}
	for _, outcome := range outcomeLabels { // DeletePartialMatch would read every series, while checks wait
		m.checks.DeleteLabelValues(id.domain, id.policy, outcome)
	}
	m.near.DeleteLabelValues(id.domain, id.policy)
	m.shadow.DeleteLabelValues(id.domain, id.policy)
}

// outcomes returns the counters of id, those of s or old if they have them, and notes
// them in s. A policy may be named like what stands for no policy or all others: then one
// id is asked for with several outcomes, and has them all. Readers of the others are
// not disturbed: a set that lacks one is copied.
func (m *metrics) outcomes(s, old *series, id policyID, which ...int) *outcomes {
	o := cmp.Or(s.known[id], old.known[id])
	if o == nil {
		o = &outcomes{}
	}
	for _, i := range which {
		if o[i] == nil {
			more := *o
			more[i] = &counter{m.counterOf(id, i)}
			o = &more
		}
	}
	s.known[id] = o
	return o
}

// counterOf returns the counter of a place in outcomes.
func (m *metrics) counterOf(id policyID, place int) prometheus.Counter {
	switch place {
	case near:
		return m.near.WithLabelValues(id.domain, id.policy)
	case shadowDenied:
		return m.shadow.WithLabelValues(id.domain, id.policy)
	}
	return m.checks.WithLabelValues(id.domain, id.policy, outcomeLabels[place])
}

// A tally gathers the counts of a batch, so that shared counters are touched once a
// batch and not once a check. Two counters that fall on one place take turns.
type tally [16]struct {
	of *counter
	n  int
}

// add counts one. slot spreads counters over the places.
func (t *tally) add(slot int, c *counter) {
	e := &t[slot%len(t)]
	if e.of != c {
		if e.n > 0 {
			e.of.Add(float64(e.n))
		}
		e.of, e.n = c, 0
	}
	e.n++
}

// flush adds what was gathered to the shared counters.
func (t *tally) flush() {
	for i := range t {
		if e := &t[i]; e.n > 0 {
			e.of.Add(float64(e.n))
			e.of, e.n = nil, 0
		}
	}
}

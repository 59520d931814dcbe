package limiter

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/policy"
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
type outcomes [3]*counter

// Places in outcomes, and their labels.
const (
	allowed = iota
	denied
	failed
)

var outcomeLabels = [...]string{allowed: "allowed", denied: "denied", failed: "error"}

// A counter is told apart by its address.
type counter struct{ prometheus.Counter }

// A policyID names a policy, or with noPolicy the rest of a domain.
type policyID struct{ domain, policy string }

// series are the counters for the policies of one snapshot. They are immutable.
type series struct {
	snapshot *policy.Snapshot
	policies []*outcomes            // by Ordinal, of the first maxLabelled
	domains  map[string]*outcomes   // checks that no policy decided, by domain
	known    map[policyID]*outcomes // all that have labels
	unknown  *outcomes
	other    *outcomes
	inline   *outcomes // limits that requests brought along
}

// metrics are the limiter's metrics.
type metrics struct {
	checks    *prometheus.CounterVec
	local     prometheus.Observer
	forwarded prometheus.Observer
	degraded  [len(degradedNames)]prometheus.Counter
	when      *prometheus.CounterVec

	current atomic.Pointer[series] // stored under mu
	mu      sync.Mutex
}

func newMetrics(r prometheus.Registerer) *metrics {
	m := &metrics{}
	m.current.Store(&series{})
	m.checks = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_checks_total",
		Help: "Checks by the policy that decided them and outcome (allowed, denied, error).",
	}, []string{"domain", "policy", "outcome"})
	durations := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "weir_check_duration_seconds",
		Help:    "Time from requests read to verdicts ready, one observation a call of one or more checks; forwarded where an owner elsewhere was asked.",
		Buckets: []float64{1e-6, 2.5e-6, 1e-5, 2.5e-5, 1e-4, 2.5e-4, 5e-4, 1e-3, 2.5e-3, 5e-3, 1e-2, 2.5e-2, 5e-2, 0.1, 0.25, 0.5, 1},
	}, []string{"path"})
	m.local, m.forwarded = durations.WithLabelValues("local"), durations.WithLabelValues("forwarded")
	degradedTotal := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_degraded_total",
		Help: "Verdicts that something else than the full owner decided, by what; cold, those that rest on a supposed count.",
	}, []string{"reason"})
	m.when = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_when_errors_total",
		Help: "Conditions of policies (when) that could not be evaluated for a request, by domain; their policies did not match.",
	}, []string{"domain"})
	for i, name := range degradedNames {
		if name != "" {
			m.degraded[i] = degradedTotal.WithLabelValues(name)
		}
	}
	if r != nil {
		r.MustRegister(m.checks, durations, degradedTotal, m.when)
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
		}
		switch {
		case v.Err != nil:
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
			p := v.Limits[v.Deciding].Policy
			b.tally.add(max(2*p.Ordinal, 0)+outcome, s.decided(snapshot, p)[outcome])
		}
	}
	b.tally.flush()
}

// decided returns the counters of a policy of a snapshot.
func (s *series) decided(snapshot *policy.Snapshot, p *policy.CompiledPolicy) *outcomes {
	if p.Ordinal < 0 {
		return s.inline
	}
	if p.Ordinal < len(s.policies) && snapshot.SamePolicies(s.snapshot) {
		return s.policies[p.Ordinal]
	}
	// A policy beyond maxLabelled, or a batch that began before the policies changed.
	if o := s.known[policyID{p.Domain, p.Name}]; o != nil {
		return o
	}
	return s.other
}

// undecided returns the counters of a check that no policy decided.
func (s *series) undecided(domain string) *outcomes {
	if o := s.domains[domain]; o != nil {
		return o
	}
	return s.unknown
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
		domains: map[string]*outcomes{}, known: map[policyID]*outcomes{},
	}
	s.unknown = m.outcomes(s, old, policyID{unknownDomain, noPolicy}, allowed, denied, failed) // denied: a list of "*" blocks
	s.other = m.outcomes(s, old, policyID{otherPolicy, otherPolicy}, allowed, denied)
	s.inline = m.outcomes(s, old, policyID{InlinePolicy, InlinePolicy}, allowed, denied)
	for _, p := range snapshot.Policies[:len(s.policies)] {
		s.policies[p.Ordinal] = m.outcomes(s, old, policyID{p.Domain, p.Name}, allowed, denied)
		if s.domains[p.Domain] == nil {
			s.domains[p.Domain] = m.outcomes(s, old, policyID{p.Domain, noPolicy}, allowed, denied, failed)
		}
	}
	for id := range old.known {
		if s.known[id] == nil {
			m.checks.DeletePartialMatch(prometheus.Labels{"domain": id.domain, "policy": id.policy})
		}
	}
	m.current.Store(s)
	return s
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
			more[i] = &counter{m.checks.WithLabelValues(id.domain, id.policy, outcomeLabels[i])}
			o = &more
		}
	}
	s.known[id] = o
	return o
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

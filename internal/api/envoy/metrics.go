package envoy

import (
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

// maxLabelled is how many policies have counters of their own. Others count as otherPolicy.
const (
	maxLabelled = 1000
	otherPolicy = "_other"
)

// metrics counts hits by policy, in the words of Envoy's own rate limit service.
type metrics struct {
	hits *prometheus.CounterVec

	current atomic.Pointer[known] // stored under mu
	mu      sync.Mutex
}

// A state is a value of the label state.
type state int

const (
	stateTotal state = iota
	stateWithin
	stateNear
	stateOver
	stateShadow
)

// states are the names of all states.
var states = [...]string{stateTotal: "total", stateWithin: "within", stateNear: "near", stateOver: "over", stateShadow: "shadow"}

// known is what a snapshot has. Its maps are immutable.
type known struct {
	snapshot *policy.Snapshot
	domains  map[string]bool
	labelled map[[2]string]*counters // by domain and policy
}

// counters are those of one policy, by state. Each is looked up at its first hit, and then kept.
type counters [len(states)]atomic.Pointer[prometheus.Counter]

// of returns the counter of a state. If c is nil, it looks the counter up each time.
func (c *counters) of(hits *prometheus.CounterVec, domain, name string, s state) prometheus.Counter {
	if c == nil {
		return hits.WithLabelValues(domain, name, states[s])
	}
	if c[s].Load() == nil {
		c[s].Store(new(hits.WithLabelValues(domain, name, states[s])))
	}
	return *c[s].Load()
}

func newMetrics(r prometheus.Registerer) *metrics {
	m := &metrics{hits: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_envoy_hits_total",
		Help: "Hits that Envoy asked for, by policy and state: total, within (within the limit), near (within it, but above 80 % of it), over (all hits of a refused request), shadow (a shadow policy would have refused them).",
	}, []string{"domain", "policy", "state"})}
	m.current.Store(&known{})
	if r != nil {
		r.MustRegister(m.hits)
	}
	return m
}

// of returns what a snapshot has. Counters of policies that are gone are dropped.
func (m *metrics) of(snapshot *policy.Snapshot) *known {
	if k := m.current.Load(); snapshot.SamePolicies(k.snapshot) {
		return k
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.current.Load()
	if old.snapshot == snapshot {
		return old
	}
	k := &known{snapshot: snapshot, domains: map[string]bool{}, labelled: map[[2]string]*counters{}}
	for _, p := range snapshot.Policies {
		if !k.domains[p.Domain] {
			k.domains[p.Domain] = true
			k.labelled[[2]string{p.Domain, limiter.InlinePolicy}] = new(counters)
			k.labelled[[2]string{p.Domain, otherPolicy}] = new(counters)
		}
		if p.Ordinal < maxLabelled {
			k.labelled[[2]string{p.Domain, p.Name}] = new(counters)
		}
	}
	for id := range old.labelled {
		if k.labelled[id] == nil {
			for _, state := range states { // DeletePartialMatch would read every series, while calls wait
				m.hits.DeleteLabelValues(id[0], id[1], state)
			}
		}
	}
	m.current.Store(k)
	return k
}

// add counts the hits of a call.
func (m *metrics) add(snapshot *policy.Snapshot, c *call) {
	k := m.of(snapshot)
	for i := range c.batch.Verdicts {
		if r := &c.batch.Requests[i]; !r.NoHits && r.Intent != bucket.Return {
			k.add(m.hits, r.Domain, &c.batch.Verdicts[i], c.refused && c.batch.Together || !c.batch.Verdicts[i].Allowed)
		}
	}
}

// add counts the hits of one descriptor of the domain asked, for each policy that applied to it. refused says that the
// descriptor was refused, by any of its policies or with its call.
func (k *known) add(hits *prometheus.CounterVec, asked string, v *limiter.Verdict, refused bool) {
	for first := 0; first < len(v.Limits); {
		l := &v.Limits[first]
		end, fits, near := first, true, int64(0)
		for ; end < len(v.Limits) && v.Limits[end].Policy == l.Policy; end++ {
			s := &v.Limits[end]
			fits = fits && s.Allowed
			// Of the hits just taken, those above 80 % of the limit.
			near = max(near, min(s.Hits, s.Status.Limit-s.Remaining-s.Status.Limit/5*4-s.Status.Limit%5*4/5))
		}
		first = end
		domain, name := l.Policy.Domain, l.Policy.Name
		if l.Policy.Ordinal < 0 { // a limit that the request brought along
			domain = asked
		} else if l.Policy.Ordinal >= maxLabelled {
			name = otherPolicy
		}
		own := k.labelled[[2]string{domain, name}]
		if own == nil { // the domain has no document
			domain = limiter.InlinePolicy
		}
		count := func(s state, n int64) { own.of(hits, domain, name, s).Add(float64(n)) }
		count(stateTotal, l.Hits)
		switch {
		case l.Shadow && !fits:
			count(stateShadow, l.Hits)
		case !fits || refused:
			count(stateOver, l.Hits)
		default:
			count(stateWithin, l.Hits)
			if near > 0 {
				count(stateNear, near)
			}
		}
	}
}

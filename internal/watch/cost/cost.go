// Package cost divides the CPU time and the memory of a node's process among domains.
//
// The process's CPU time is measured; a domain's part of it is estimated from the work that its requests were. Its
// memory is that of its buckets. The rest of both goes to the name _node, so the parts add up to the process.
package cost

import (
	"context"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/stats"
	"github.com/weir-io/weir/internal/watch/tap"
)

// Names that stand for no domain with policies.
const (
	node    = "_node"    // the cluster's own work, and the program
	unknown = "_unknown" // domains without policies, those of inline limits too
	other   = "_other"   // domains beyond the memory
)

// Work is counted in units: one for a request and one for each of its limits. To read a call and to answer it takes
// about as long as callWork units, which its requests share.
const callWork = 160

// maxUnitTime bounds the CPU time of a unit of work. Without it, the one check of a quiet minute would pay for gossip
// and raft.
const maxUnitTime = 2 * time.Microsecond

// settleEvery is how often CPU time is divided.
const settleEvery = 5 * time.Second

// Config is what a Meter is made of.
type Config struct {
	watch.Config
	CPU     func() time.Duration    // returns the process's CPU time
	Buckets func() map[uint64]int64 // returns the bytes of buckets by the id of their domain
	Stats   *stats.Series           // tells which policies were idle
	Prices  Prices
}

// A Meter is safe for concurrent use.
type Meter struct {
	cfg     Config
	asker   *fanout.Asker
	most    int // domains with names of their own
	seconds *prometheus.CounterVec

	// open has the *counter of each domain, and named is their number without unknown and other. They change under mu.
	mu             sync.Mutex
	open           sync.Map
	named          atomic.Int64
	unknown, other counter

	settling sync.Mutex
	at       int64            // guarded by settling: when it last settled
	used     time.Duration    // guarded by settling: the CPU time then
	memory   map[string]int64 // guarded by settling: bytes then
	history  history          // guarded by settling
}

// A tally is the requests of one domain.
type tally struct {
	evaluations uint64
	work        float64
}

// A counter is the tally of one domain since the last settling. Its work is in parts of a unit.
type counter struct{ evaluations, work atomic.Uint64 }

const partsOfUnit = 1 << 20

// New returns a Meter. The CPU time from before goes to _node.
func New(cfg Config) *Meter {
	m := &Meter{
		cfg: cfg, most: max(int(cfg.Memory/(historySteps*rowBytes))-3, 1), at: cfg.Clock.Now(), history: newHistory(),
		seconds: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "weir_cost_cpu_seconds_total", Help: "The process's CPU time, divided among domains; _node has the rest.",
		}, []string{"domain"}),
	}
	m.open.Store(unknown, &m.unknown)
	m.open.Store(other, &m.other)
	m.asker = fanout.NewAsker(cfg.Members, cfg.Logger)
	topic.Handle(cfg.Members, m.answer)
	cfg.Metrics.MustRegister(m)
	return m
}

// Watch implements [tap.Watcher]. It counts every request.
func (m *Meter) Watch(v *tap.View) {
	each := 1 + callWork/float64(max(len(v.Batch.Verdicts), 1))
	for runs := v.Runs(); len(runs) > 0; {
		domain, requests, limits := runs[0].Request.Domain, 0, 0
		for ; len(runs) > 0 && runs[0].Request.Domain == domain; runs = runs[1:] {
			requests += runs[0].Len()
			limits += runs[0].Len() * len(runs[0].Verdict.Limits)
		}
		c := m.counterOf(v.Policies, domain)
		c.work.Add(uint64((each*float64(requests) + float64(limits)) * partsOfUnit))
		c.evaluations.Add(uint64(requests))
	}
}

// counterOf takes the lock only for a domain's first request.
func (m *Meter) counterOf(policies *policy.Snapshot, domain string) *counter {
	switch c, known := m.open.Load(domain); {
	case known:
		return c.(*counter)
	case !policies.Has(domain):
		return &m.unknown
	case m.full():
		return &m.other
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.full() {
		return &m.other
	}
	c, known := m.open.LoadOrStore(strings.Clone(domain), new(counter))
	if !known {
		m.named.Add(1)
	}
	return c.(*counter)
}

func (m *Meter) full() bool { return m.named.Load() >= int64(m.most) }

// Run settles until ctx ends.
func (m *Meter) Run(ctx context.Context) {
	await.Loop(ctx, time.After, settleEvery, m.settle)
}

// settle divides what the process has used since the last time.
func (m *Meter) settle() {
	m.settling.Lock()
	defer m.settling.Unlock()
	policies, now, used := m.cfg.Policies(), m.cfg.Clock.Now(), m.cfg.CPU()
	cpu, length := max(used-m.used, 0).Seconds(), time.Duration(now-m.at).Seconds()
	tallies, work := m.take(policies)
	m.at, m.used, m.memory = now, used, m.weigh(policies)
	unit := min(cpu/max(work, 1), maxUnitTime.Seconds())
	spent := map[string]use{node: {CPU: max(cpu-unit*work, 0)}}
	for domain, t := range tallies {
		spent[domain] = spent[domain].plus(use{Evaluations: t.evaluations, CPU: unit * t.work})
	}
	for domain, u := range spent {
		m.seconds.WithLabelValues(domain).Add(u.CPU)
	}
	for domain, bytes := range m.memory {
		spent[domain] = spent[domain].plus(use{ByteSeconds: float64(bytes) * length})
	}
	m.history.add(now, spent, m.most)
}

// take empties the tallies, and forgets domains that have lost their policies.
func (m *Meter) take(policies *policy.Snapshot) (tallies map[string]tally, work float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	tallies = map[string]tally{}
	for key, value := range m.open.Range {
		domain, c := key.(string), value.(*counter)
		if c.evaluations.Load() > 0 {
			t := tally{c.evaluations.Swap(0), float64(c.work.Swap(0)) / partsOfUnit}
			tallies[domain], work = t, work+t.work
		} else if domain != unknown && domain != other && !policies.Has(domain) {
			m.open.Delete(domain)
			m.named.Add(-1)
			m.seconds.DeleteLabelValues(domain)
		}
	}
	return tallies, work
}

// weigh divides the memory that the Go runtime holds.
func (m *Meter) weigh(policies *policy.Snapshot) map[string]int64 {
	read := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(read)
	rest, memory := int64(read[0].Value.Uint64()-read[1].Value.Uint64()), map[string]int64{}
	names := policies.DomainsByID()
	for id, bytes := range m.cfg.Buckets() {
		domain, ok := names[id]
		if !ok {
			domain = unknown
		} else if len(memory) >= m.most {
			domain = other
		}
		memory[domain] += bytes
		rest -= bytes
	}
	memory[node] += max(rest, 0)
	return memory
}

// Bytes returns the memory that is held.
func (m *Meter) Bytes() int64 {
	m.settling.Lock()
	defer m.settling.Unlock()
	return int64(m.history.rows()) * rowBytes
}

// Describe implements [prometheus.Collector].
func (m *Meter) Describe(ch chan<- *prometheus.Desc) { m.seconds.Describe(ch) }

// Collect implements [prometheus.Collector]. It settles first, so the sum is the process's time of this moment.
func (m *Meter) Collect(ch chan<- prometheus.Metric) {
	m.settle()
	m.seconds.Collect(ch)
}

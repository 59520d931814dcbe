package node

import (
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"

	"github.com/weir-io/weir/internal/watch/totals"
)

// A registry registers a node's collectors in Config.Registry and remembers them, so that the node can remove them
// when it stops. It never removes a collector of the program or of another node. It is safe for concurrent use.
type registry struct {
	shared *prometheus.Registry
	// totals is nil unless the node is stateless. Counters then continue from those of its earlier instances.
	totals *totals.Totals

	mu sync.Mutex
	// own holds the collectors that this node has registered. It is guarded by mu.
	own []prometheus.Collector
}

// Gather returns all metrics of the shared registry, including the program's.
func (r *registry) Gather() ([]*dto.MetricFamily, error) { return r.shared.Gather() }

// Register implements [prometheus.Registerer].
func (r *registry) Register(c prometheus.Collector) error {
	if r.totals != nil {
		c = r.totals.Continue(c)
	}
	return r.registerAsIs(c)
}

// registerAsIs registers a collector whose values outlast the instance.
func (r *registry) registerAsIs(c prometheus.Collector) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.shared.Register(c); err != nil {
		return fmt.Errorf("register metrics in Config.Registry: %w: give each running node its own registry", err)
	}
	r.own = append(r.own, c)
	return nil
}

// MustRegister implements [prometheus.Registerer].
func (r *registry) MustRegister(all ...prometheus.Collector) {
	for _, c := range all {
		if err := r.Register(c); err != nil {
			panic(err)
		}
	}
}

// Unregister does nothing. A part that stops leaves its collectors to unregisterAll, which removes each of them once.
func (*registry) Unregister(prometheus.Collector) bool { return false }

// registerRuntime adds the collectors of the Go runtime and of the process, unless the program has registered its own.
// Prometheus's default registry has both.
func (r *registry) registerRuntime() {
	// A collector with other options does not give an AlreadyRegisteredError, so every conflict is ignored.
	_ = r.registerAsIs(collectors.NewGoCollector())
	_ = r.registerAsIs(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
}

// unregisterAll removes the node's collectors from the shared registry.
func (r *registry) unregisterAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.own {
		r.shared.Unregister(c)
		if r.totals != nil {
			r.totals.Record(c)
		}
	}
	r.own = nil
}

package httpapi

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/api/fastpath"
)

// countHandovers returns a function that counts a connection which leaves the fast path. It registers its counter with the
// metrics, if those are a registry.
func countHandovers(metrics prometheus.Gatherer) func(fastpath.Reason) {
	handovers := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_http_handovers_total", Help: "HTTP connections that have left the fast path, by the reason.",
	}, []string{"reason"})
	for _, why := range fastpath.Reasons {
		handovers.WithLabelValues(string(why))
	}
	if registry, ok := metrics.(prometheus.Registerer); ok {
		_ = registry.Register(handovers) // of several servers with one registry, the first is counted
	}
	return func(why fastpath.Reason) { handovers.WithLabelValues(string(why)).Inc() }
}

// Package tokenmetrics exports the state of a [usertoken.Verifier] to Prometheus. It is a package of its own so that
// the Go client does not depend on that library. A [Collector] is safe for concurrent use.
package tokenmetrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/security/usertoken"
)

var (
	invalidDesc = prometheus.NewDesc("weir_jwt_invalid_total",
		"Requests without a valid token of a user, by the reason.", []string{"reason"}, nil)
	staleDesc = prometheus.NewDesc("weir_jwt_keys_stale", "1 while the keys of users' tokens cannot be read.", nil, nil)
)

// A Collector has the metrics of a verifier.
type Collector struct{ Verifier *usertoken.Verifier }

// Describe implements prometheus.Collector.
func (Collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- invalidDesc
	ch <- staleDesc
}

// Collect implements prometheus.Collector.
func (c Collector) Collect(ch chan<- prometheus.Metric) {
	for reason, n := range c.Verifier.Faults() {
		ch <- prometheus.MustNewConstMetric(invalidDesc, prometheus.CounterValue, float64(n), reason)
	}
	stale := 0.0
	if c.Verifier.KeysErr() != nil {
		stale = 1
	}
	ch <- prometheus.MustNewConstMetric(staleDesc, prometheus.GaugeValue, stale)
}

package proxy

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// statusClasses are labels by the first digit of a status. The service chooses the status, so its digits could
// make a thousand series.
var statusClasses = [...]string{"none", "1xx", "2xx", "3xx", "4xx", "5xx"}

// metrics are the proxy's metrics. All series are there from the start.
type metrics struct {
	requests       [len(outcomeNames)][len(statusClasses)]prometheus.Counter
	answer, check  prometheus.Histogram
	inFlight       prometheus.Gauge
	serviceErrors  prometheus.Counter
	droppedFromLog prometheus.Counter
}

// newMetrics returns metrics that are registered with r, unless that is nil.
func newMetrics(r prometheus.Registerer) (*metrics, error) {
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_proxy_requests_total", Help: "Requests by rate limit outcome and status class.",
	}, []string{"outcome", "status"})
	m := &metrics{
		answer: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "weir_proxy_request_duration_seconds", Help: "Time from the head of a request to the end of its response.",
			Buckets: []float64{0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30},
		}),
		check: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "weir_proxy_check_duration_seconds", Help: "Time that a request waits for its verdict.",
			Buckets: []float64{1e-4, 2.5e-4, 5e-4, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1},
		}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "weir_proxy_requests_in_flight", Help: "Requests that are being served, upgraded connections too.",
		}),
		serviceErrors: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "weir_proxy_upstream_errors_total", Help: "Requests that got 502 or 504 because the service did not respond.",
		}),
		droppedFromLog: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "weir_proxy_access_log_dropped_total", Help: "Lines that are missing from the access log.",
		}),
	}
	for i, outcome := range outcomeNames {
		for j, class := range statusClasses {
			m.requests[i][j] = requests.WithLabelValues(outcome, class)
		}
	}
	if r == nil {
		return m, nil
	}
	for _, c := range []prometheus.Collector{requests, m.answer, m.check, m.inFlight, m.serviceErrors, m.droppedFromLog} {
		if err := r.Register(c); err != nil {
			return nil, fmt.Errorf("register the proxy's metrics: %w", err)
		}
	}
	return m, nil
}

// add counts a request that has ended. A status above 599 counts as 5xx.
func (m *metrics) add(v *visit, took time.Duration) {
	m.requests[v.outcome][min(v.status/100, len(statusClasses)-1)].Inc()
	if v.asked {
		m.check.Observe(v.waited.Seconds())
	}
	m.answer.Observe(took.Seconds())
}

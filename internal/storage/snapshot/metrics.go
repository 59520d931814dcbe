package snapshot

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics are the metrics of a Copier, which registers them together.
type metrics struct {
	lag     prometheus.GaugeFunc
	cold    prometheus.GaugeFunc // a part of the metric whose rest package cluster/control has
	bytes   prometheus.Counter
	errors  *prometheus.CounterVec
	refused *prometheus.CounterVec

	behind    atomic.Pointer[time.Time] // when the last full round began, or the node was last seen to own nothing
	replaying atomic.Int64              // partitions that wait to be replayed
}

func newMetrics() *metrics {
	m := &metrics{
		bytes: prometheus.NewCounter(prometheus.CounterOpts{Name: "weir_snapshot_bytes_total", Help: "Bytes that this node wrote to the snapshot store."}),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "weir_snapshot_errors_total", Help: "Failed calls to the snapshot store, by operation; lost counts the times that stored copies were found missing.",
		}, []string{"op"}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "weir_snapshot_refused_total", Help: "Partitions whose snapshot was refused, by reason.",
		}, []string{"why"}),
	}
	m.lag = prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_snapshot_lag_seconds", Help: "Age of the oldest change that the snapshot store may lack.",
	}, func() float64 { return m.lagging(time.Now()).Seconds() })
	m.cold = prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_cold_rows", Help: "Partitions that this node owns and whose earlier counts were lost, by state: half (usage is assumed), replaying (a copy is being read).",
		ConstLabels: prometheus.Labels{"state": "replaying"},
	}, func() float64 { return float64(m.replaying.Load()) })
	// An alert sees a counter rise only if the counter was there before.
	for _, op := range []string{"put", "get", "list", "delete", "lost"} {
		m.errors.WithLabelValues(op)
	}
	for _, r := range reasons {
		m.refused.WithLabelValues(r.name)
	}
	m.copied(time.Now())
	return m
}

// copied notes that all changes up to a time are stored.
func (m *metrics) copied(began time.Time) { m.behind.Store(&began) }

// lagging returns the age of the oldest change that may not be stored.
func (m *metrics) lagging(now time.Time) time.Duration { return max(now.Sub(*m.behind.Load()), 0) }

func (m *metrics) each(f func(prometheus.Collector)) {
	for _, c := range []prometheus.Collector{m.lag, m.cold, m.bytes, m.errors, m.refused} {
		f(c)
	}
}

// Describe sends the descriptions of all metrics.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	m.each(func(c prometheus.Collector) { c.Describe(ch) })
}

// Collect sends all metrics.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	m.each(func(c prometheus.Collector) { c.Collect(ch) })
}

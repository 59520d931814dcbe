package reputation

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	labels       = []string{"domain", "list"}
	ageDesc      = prometheus.NewDesc("weir_feed_age_seconds", "Time since a feed was last read well; at the leader.", labels, nil)
	entriesDesc  = prometheus.NewDesc("weir_feed_entries", "Entries of a feed in force after the last try; at the leader.", labels, nil)
	failuresDesc = prometheus.NewDesc("weir_feed_failures_total", "Tries that did not bring a feed's list up to date.", labels, nil)
)

// Describe implements [prometheus.Collector].
func (f *Follower) Describe(ch chan<- *prometheus.Desc) {
	ch <- ageDesc
	ch <- entriesDesc
	ch <- failuresDesc
}

// Collect implements [prometheus.Collector].
func (f *Follower) Collect(ch chan<- prometheus.Metric) {
	f.mu.Lock()
	states := slices.Clone(f.states)
	f.mu.Unlock()
	for i, s := range states {
		send := func(d *prometheus.Desc, kind prometheus.ValueType, value float64) {
			ch <- prometheus.MustNewConstMetric(d, kind, value, f.cfg.Feeds[i].domain, f.cfg.Feeds[i].list)
		}
		send(failuresDesc, prometheus.CounterValue, float64(s.failures))
		if !s.confirmed.IsZero() {
			send(ageDesc, prometheus.GaugeValue, max(0, f.now().Sub(s.confirmed).Seconds()))
			send(entriesDesc, prometheus.GaugeValue, float64(s.entries))
		}
	}
}

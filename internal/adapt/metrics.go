package adapt

import "github.com/prometheus/client_golang/prometheus"

var factorDesc = prometheus.NewDesc("weir_adapt_factor", "Factor by which this node scales the limits that follow a signal; 1 = as written.", []string{"domain", "signal"}, nil)

var _ prometheus.Collector = (*Regulator)(nil)

// Describe implements [prometheus.Collector].
func (r *Regulator) Describe(ch chan<- *prometheus.Desc) { ch <- factorDesc }

// Collect implements [prometheus.Collector]. Only signals that policies name have a series.
func (r *Regulator) Collect(ch chan<- prometheus.Metric) {
	all, _ := r.Factors()
	for _, s := range all {
		ch <- prometheus.MustNewConstMetric(factorDesc, prometheus.GaugeValue, s.State.Factor, s.Domain, s.Settings.Signal)
	}
}

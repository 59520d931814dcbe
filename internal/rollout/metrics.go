package rollout

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
)

var _ prometheus.Collector = (*Steerer)(nil)

var comparedDesc = prometheus.NewDesc("weir_rollout_compared_total",
	"Requests that this node compared in the newest rollout of a domain, by how the candidate treats them (denied, allowed, same).", []string{"domain", "now"}, nil)

// Describe implements prometheus.Collector.
func (s *Steerer) Describe(ch chan<- *prometheus.Desc) { ch <- comparedDesc }

// Collect implements prometheus.Collector.
func (s *Steerer) Collect(ch chan<- prometheus.Metric) {
	for _, stored := range s.cfg.Store.State().Rollouts {
		r := stored.GetRollout()
		f := s.cfg.Meter.Figures(r.GetDomain(), bucket.PolicyVersion(r.GetVersion()))
		for now, n := range map[string]uint64{"denied": f.NowDenied, "allowed": f.NowAllowed, "same": f.Requests - f.NowDenied - f.NowAllowed} {
			ch <- prometheus.MustNewConstMetric(comparedDesc, prometheus.CounterValue, float64(n), r.GetDomain(), now)
		}
	}
}

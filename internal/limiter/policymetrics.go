package limiter

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// How far a policy's further counters lie from its first in a tally. They are odd, so that they never take the
// place of allowed checks.
const (
	nearSlot   = 7
	shadowSlot = 15
)

// asks reports whether a request asks for hits: it is not a peek, a report or a refund.
func asks(r *Request) bool { return !r.Peek && r.Intent == bucket.Ask }

// near reports whether less than a fifth of the limit is left.
func (s *LimitStatus) near() bool { return s.Room() <= (s.Status.Limit-1)/5 && s.Status.Limit > 0 }

// addShadows counts a verdict once for each shadow policy that would have denied it.
func (s *series) addShadows(snapshot *policy.Snapshot, v *Verdict, domain string, t *tally) {
	var last *policy.CompiledPolicy
	for i := range v.Limits {
		if l := &v.Limits[i]; l.Shadow && !l.Allowed && l.Policy != last {
			last = l.Policy
			t.add(max(2*last.Ordinal, 0)+shadowSlot, s.decided(snapshot, last, domain)[shadowDenied])
		}
	}
}

var limitDesc = prometheus.NewDesc("weir_policy_limit",
	"The count of a limit as written in its policy: hits in a period, or permits.", []string{"domain", "policy", "limit"}, nil)

// policyCounters collects the counters by policy, also those of policies that have met no check yet.
type policyCounters struct {
	*metrics
	policies func() *policy.Snapshot
}

// Describe implements [prometheus.Collector].
func (c policyCounters) Describe(ch chan<- *prometheus.Desc) {
	c.checks.Describe(ch)
	c.near.Describe(ch)
	c.shadow.Describe(ch)
}

// Collect implements [prometheus.Collector].
func (c policyCounters) Collect(ch chan<- prometheus.Metric) {
	if snapshot := c.policies(); !snapshot.SamePolicies(c.current.Load().snapshot) {
		c.label(snapshot)
	}
	c.checks.Collect(ch)
	c.near.Collect(ch)
	c.shadow.Collect(ch)
}

// limitGauges collects the limits of the first maxLabelled policies in force.
type limitGauges func() *policy.Snapshot

// Describe implements [prometheus.Collector].
func (limitGauges) Describe(ch chan<- *prometheus.Desc) { ch <- limitDesc }

// Collect implements [prometheus.Collector].
func (policies limitGauges) Collect(ch chan<- prometheus.Metric) {
	all := policies().Policies
	seen := map[[3]string]bool{} // labels that stood twice would fail the whole scrape
	for _, p := range all[:min(len(all), maxLabelled)] {
		if p.Arm == policy.Candidate || p.Mode == document.Off {
			continue
		}
		for _, l := range p.Limits {
			if labels := [3]string{p.Domain, p.Name, l.Name}; !seen[labels] {
				seen[labels] = true
				ch <- prometheus.MustNewConstMetric(limitDesc, prometheus.GaugeValue, float64(l.Rule.Limit.Count), labels[:]...)
			}
		}
	}
}

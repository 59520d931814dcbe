package forward

import "github.com/prometheus/client_golang/prometheus"

// metrics are the counters that only the metrics read.
type metrics struct{ refundsUnsure, unreplicated prometheus.Counter }

var (
	cancelsIgnoredDesc = prometheus.NewDesc("weir_cancels_ignored_total",
		"Cancellations from other nodes that were ignored because they were repeated or came too late.", nil, nil)
	repeatedDesc = prometheus.NewDesc("weir_denials_repeated_total",
		"Checks that this node denied without asking their owner, which had just denied the same check.", nil, nil)
	estimatedDesc = prometheus.NewDesc("weir_checks_estimated_total",
		"Checks of eventual policies that this node allowed without waiting for their owner.", nil, nil)
)

func newMetrics() metrics {
	return metrics{
		refundsUnsure: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "weir_refunds_unsure_total",
			Help: "Denied or failed requests that may still be counted, because a response or a refund was lost. Too few hits may be admitted as a result.",
		}),
		unreplicated: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "weir_unreplicated_calls_total",
			Help: "Releases, and metered reservations, settlements and keyed calls, that this node decided as their owner although the " +
				"replica was missing or late, once for each limit. A crash of this node can lose them.",
		}),
	}
}

// Describe implements prometheus.Collector.
func (f *Forwarder) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(f, ch) }

// Collect implements prometheus.Collector.
func (f *Forwarder) Collect(ch chan<- prometheus.Metric) {
	f.metrics.refundsUnsure.Collect(ch)
	f.metrics.unreplicated.Collect(ch)
	estimated, repeated := f.shortcuts.Counts()
	ch <- prometheus.MustNewConstMetric(cancelsIgnoredDesc, prometheus.CounterValue, float64(f.inboxes.cancelsIgnored()))
	ch <- prometheus.MustNewConstMetric(repeatedDesc, prometheus.CounterValue, float64(repeated))
	ch <- prometheus.MustNewConstMetric(estimatedDesc, prometheus.CounterValue, float64(estimated))
}

package cluster

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/ring"
)

// metrics are the cluster's metrics. Values that the node keeps anyway are read when
// they are asked for; labels of peers are node ids, and go with them.
type metrics struct {
	node       *Node
	batchItems prometheus.Histogram

	queueItems, breakerState               *prometheus.Desc
	epoch, members, buckets, bytes, rights *prometheus.Desc
	policyConflicts, skew, protocol, alone *prometheus.Desc
}

var _ prometheus.Collector = (*metrics)(nil)

func newMetrics(n *Node) *metrics {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, nil)
	}
	return &metrics{
		node: n,
		batchItems: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "weir_peer_batch_items", Help: "Items per frame sent to a peer.",
			Buckets: []float64{1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10000},
		}),
		queueItems:      desc("weir_peer_queue_items", "Charges that wait to be sent to a peer.", "peer"),
		breakerState:    desc("weir_peer_breaker_state", "Whether the circuit breaker of a peer is open: 0 closed, 1 open.", "peer"),
		policyConflicts: desc("weir_policy_conflicts", "Members that have other policies than this node at the same version."),
		skew:            desc("weir_clock_skew_seconds", "By how much the clock of this node is ahead of the median of the members that respond to it; negative if it is behind."),
		protocol:        desc("weir_peer_protocol", "Newest version of the peer protocol that all nodes of the cluster have spoken. It never falls."),
		alone:           desc("weir_alone", "1 while this stateless node is a cluster by itself, and its seeds fail."),
		epoch:           desc("weir_table_epoch", "Epoch of the newest applied table."),
		members:         desc("weir_members", "Members in the table's list, by state.", "state"),
		buckets:         desc("weir_buckets", "Buckets in the partitions that this node owns."),
		bytes:           desc("weir_bucket_bytes", "Bytes of the memory for buckets, used or not."),
		rights:          desc("weir_right_buckets", "Buckets counted on this node's share of a limit while their owners were unreachable."),
	}
}

// frameSent counts a frame of so many items.
func (m *metrics) frameSent(items int) { m.batchItems.Observe(float64(items)) }

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	m.node.control.Describe(ch)
	m.batchItems.Describe(ch)
	m.node.forwarder.Describe(ch)
	for _, d := range []*prometheus.Desc{
		m.queueItems, m.breakerState, m.epoch, m.members, m.buckets, m.bytes, m.rights, m.policyConflicts, m.skew,
		m.protocol, m.alone,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	m.node.control.Collect(ch)
	m.batchItems.Collect(ch)
	m.node.forwarder.Collect(ch)
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	n := m.node
	n.mu.Lock()
	peers := n.peers
	n.mu.Unlock()
	for id, p := range peers {
		open := 0.0
		if p.BreakerOpen() {
			open = 1
		}
		gauge(m.queueItems, float64(p.Queued()), id)
		gauge(m.breakerState, open, id)
	}
	ahead, _ := n.Skew(n.cfg.Self.ID)
	gauge(m.skew, ahead.Seconds())
	others, _ := n.conflicting()
	gauge(m.policyConflicts, float64(len(others)))
	gauge(m.protocol, float64(n.cfg.Identity.Speaks().Oldest))
	if n.cfg.Stateless != nil {
		alone := 0.0
		if n.isAlone.Load() {
			alone = 1
		}
		gauge(m.alone, alone)
	}
	t := n.Table()
	states := map[ring.MemberState]int{}
	for i := range t.Members {
		states[t.Members[i].State]++
	}
	for state, name := range map[ring.MemberState]string{ring.Up: "up", ring.Silent: "silent", ring.Leaving: "leaving"} {
		gauge(m.members, float64(states[state]), name)
	}
	usage, rights := n.stores.Own.Usage(), n.stores.Overlay.Usage()
	gauge(m.epoch, float64(t.Epoch))
	gauge(m.buckets, float64(usage.Buckets))
	gauge(m.bytes, float64(usage.Bytes+rights.Bytes))
	gauge(m.rights, float64(rights.Buckets))
}

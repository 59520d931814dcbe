package policystore

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/test/bubble"
)

// gauges returns the gauges of a store by name and values of labels.
func (n *testNode) gauges(t *testing.T) map[string]float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(n.Store)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := f.GetName()
			for _, l := range m.GetLabel() {
				name += " " + l.GetValue()
			}
			values[name] = m.GetGauge().GetValue()
		}
	}
	return values
}

func TestRaftGauges(t *testing.T) { bubble.Run(t, testRaftGauges) }

func testRaftGauges(t *testing.T) {
	const last, committed, applied, contact = "weir_raft_index last", "weir_raft_index committed", "weir_raft_index applied", "weir_raft_leader_contact_seconds"
	c := newTestCluster(t)
	nodes := c.voters(2)
	eventually(t, "all entries are applied, and the follower alone has a time of contact", func() bool {
		a, b := nodes[0].gauges(t), nodes[1].gauges(t)
		return a[last] > 0 && b[committed] == a[last] && b[applied] == a[last] && (a[contact] > 0) != (b[contact] > 0)
	})
	nodes[0].stop()
	nodes[1].stop()
	got := c.start(nodes[0].id, nodes[0].path).gauges(t)
	if _, heard := got[contact]; heard || got[last] == 0 || got[committed] != 0 {
		t.Errorf("after a restart without a quorum: %v", got)
	}
}

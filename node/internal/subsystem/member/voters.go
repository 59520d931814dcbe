package member

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	nodeUpDesc = prometheus.NewDesc("weir_node_up",
		"At the leader: whether a voter, or a node of expected_members, responds.", []string{"member"}, nil)
	spareDesc = prometheus.NewDesc("weir_spare_voters",
		"At the leader: how many more voters may fail before the quorum is lost.", nil, nil)
)

// voterMetrics collects who is missing from the cluster. The table does not tell that, because a node that stops in good
// order leaves it.
type voterMetrics struct{ *Member }

// Describe implements [prometheus.Collector].
func (voterMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- nodeUpDesc
	ch <- spareDesc
}

// Collect implements [prometheus.Collector].
func (m voterMetrics) Collect(ch chan<- prometheus.Metric) {
	servers, err := m.Store.Servers()
	if err != nil || !m.Store.Leading() {
		return
	}
	var wanted []string
	voters, voting := 0, 0
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		wanted = append(wanted, s.ID)
		voters++
		_, answers := m.Cluster.Answers(s.ID)
		emptied, _ := m.Cluster.Abstains(s.ID)
		if answers && !emptied {
			voting++
		}
	}
	wanted = append(wanted, *m.expected.Load()...)
	slices.Sort(wanted)
	for _, id := range slices.Compact(wanted) {
		up := 0.0
		if _, answers := m.Cluster.Answers(id); answers {
			up = 1
		}
		if metric, err := prometheus.NewConstMetric(nodeUpDesc, prometheus.GaugeValue, up, id); err == nil { // a file may hold any bytes
			ch <- metric
		}
	}
	// A single node and a single voter are the operator's choice, and promise no redundancy.
	c := &m.cfg.Cluster
	if (len(servers) > 1 || c.Expect > 1) && c.Voters != 1 {
		ch <- prometheus.MustNewConstMetric(spareDesc, prometheus.GaugeValue, float64(voting-(voters/2+1)))
	}
}

package bootstrap

import (
	"testing"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/ring"
)

// A fresh node joins the recovered cluster and no former member, also if that one has begun to call it.
func TestRecoveredClusterIsChosen(t *testing.T) {
	recovered := lineage.Next("one", 7)
	nodes := []nodeinfo.Info{
		{Member: ring.Member{ID: "a"}, Fresh: true},
		{Member: ring.Member{ID: "x"}, ClusterID: "one"},
		{Member: ring.Member{ID: "y"}, ClusterID: recovered},
	}
	for _, pinned := range []string{"", "one", recovered} {
		e := New(Config{Self: "a", Voters: 3, Joins: true}, false, "").Step(0, View{Nodes: nodes, Pinned: pinned})
		if e.Chosen != recovered || e.Ask != "y" {
			t.Errorf("pinned to %q: chose %q and asks %q, want %s and y", pinned, e.Chosen, e.Ask, recovered)
		}
	}
}

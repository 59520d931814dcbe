package bootstrap

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/ring"
)

// The node expects only itself, so it founds a cluster unless something stops it.
func TestWhatKeepsANodeFromFounding(t *testing.T) {
	self := nodeinfo.Info{Member: ring.Member{ID: "a", PeerAddr: "a:1"}, Durable: true}
	alone, beside := []nodeinfo.Info{self}, []nodeinfo.Info{self, {Member: ring.Member{ID: "x"}, ClusterID: "one"}}
	for _, tt := range []struct {
		name, stored string
		first, later View
		awaits, says string
	}{
		{"nothing", "", View{Nodes: alone}, View{Nodes: alone}, "", "it founds a cluster with"},
		{"it has asked", "", View{Nodes: beside}, View{Nodes: alone}, "one", "it waits for cluster one"},
		{"its last process has", "one", View{Nodes: alone}, View{Nodes: alone}, "one", "it waits for cluster one"},
		{"a seed has", "", View{Nodes: alone, SeedAwaits: "one"}, View{Nodes: alone}, "one", "it waits for cluster one"},
		{"its seeds lead to another cluster now", "two", View{Nodes: alone}, View{Nodes: beside}, "one", "it asks x"},
		{"a cluster dials it", "", View{Nodes: alone}, View{Nodes: alone, Uninvited: []string{"one"}}, "", "cluster one dials"},
		{"a seed was not tried", "", View{Nodes: alone}, View{Nodes: alone, Searching: true}, "", "it tries all addresses"},
	} {
		m := New(Config{Self: "a", Expect: 1, Voters: 1, Joins: true, Awaits: tt.stored}, false, "")
		m.Step(0, tt.first)
		e := m.Step(time.Minute, tt.later)
		if e.Tell.Awaits != tt.awaits || !strings.HasPrefix(e.Waits, tt.says) || (e.Bootstrap != nil) != (tt.name == "nothing") {
			t.Errorf("%s: %+v, want it to await %q and to say %q", tt.name, e, tt.awaits, tt.says)
		}
	}
}

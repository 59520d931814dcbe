package lead

import (
	"testing"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/ring"
)

// A node that did not answer for some time may be a member again once it has applied what is in
// force at the leader now, not what was when it was first seen.
func TestPausedNodeCatchesUpFirst(t *testing.T) {
	node := func(id string, epoch ring.Epoch, answers bool) Node {
		return Node{Info: nodeinfo.Info{Member: ring.Member{ID: id, Boot: 1}}, Agrees: true, Answers: answers, Epoch: epoch}
	}
	var m Members
	for i, step := range []struct {
		leader, node ring.Epoch // epochs
		answers      bool
		want         bool
	}{
		{5, 4, true, false}, // new, and behind
		{5, 5, true, true},
		{6, 5, true, true}, // it follows a little later
		{6, 5, false, false},
		{9, 5, true, false}, // back, and it does not know what it has lost
		{9, 9, true, true},
	} {
		v := &View{Self: "a", Table: &ring.Table{Epoch: step.leader}, Servers: []ring.Server{{ID: "a", Voter: true}, {ID: "b"}}}
		v.Nodes = []Node{node("a", step.leader, true), node("b", step.node, step.answers)}
		list, _, _, _ := m.Next(0, v)
		if got := len(list) == 2; got != step.want {
			t.Errorf("step %d: %d may be members, want b among them: %t", i, len(list), step.want)
		}
	}
}

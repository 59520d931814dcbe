package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

// The leader waits 5 s from a node's last renewal before it moves that node's partitions. That renewal came at most half a
// second before the crash.
func TestPartitionsOfAKilledNodeMoveAfterItsLease(t *testing.T) {
	bubble.Run(t, testPartitionsOfAKilledNodeMoveAfterItsLease)
}

func testPartitionsOfAKilledNodeMoveAfterItsLease(t *testing.T) {
	c := nodetest.Start(t, 3)
	members := must(c.Nodes[0].Members(t.Context()))
	follower := slices.IndexFunc(c.Nodes, func(n *nodetest.Node) bool { return n.ID() != members.GetLeader() })
	c.Kill(c.Nodes[follower])
	began := time.Now()
	c.WaitReady()
	if took := time.Since(began); took < 4500*time.Millisecond || took > 5500*time.Millisecond {
		t.Errorf("the partitions moved %v after the crash, want 4.5 to 5.5 s", took)
	}
}

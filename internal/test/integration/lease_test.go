package integration

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

// The tests of package node halve the leases. With those of production, the leader waits 5 s from a node's last
// renewal before it moves that node's partitions.
func TestPartitionsOfAKilledNodeMoveAfterItsLease(t *testing.T) {
	bubble.Run(t, testPartitionsOfAKilledNodeMoveAfterItsLease)
}

func testPartitionsOfAKilledNodeMoveAfterItsLease(t *testing.T) {
	began := time.Now() // before any renewal, so that a slow machine can only lengthen the time
	c := nodetest.Start(t, 3)
	c.Kill(c.Nodes[2])
	c.WaitReady()
	if took := time.Since(began); took < 5*time.Second {
		t.Errorf("the partitions moved %v after the start, want at least 5s", took)
	}
}

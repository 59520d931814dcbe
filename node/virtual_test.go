package node_test

import (
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// docs/internals/testing.md shows this test as the model of one in virtual time.
func TestChecksEndInTimeBesideASilentOwner(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 3)
		c.Apply(c.Nodes[0], threeADay)
		time.Sleep(5 * time.Second) // the replicas fill meanwhile

		peer := netip.MustParseAddrPort(c.Nodes[2].Addresses().Peer)
		bubble.Network().Add(memnet.Fault{Port: peer.Port(), Direction: memnet.Responses, Drop: true})
		degraded := 0
		for i := range 30 {
			done := bubble.Within(t, node.Default().CheckTimeout)
			if check(t, c.Nodes[0], "shop", "client", strconv.Itoa(i)).GetDegraded() {
				degraded++
			}
			done("a check")
		}
		if degraded == 0 {
			t.Error("no check has met the silent owner")
		}
	})
}

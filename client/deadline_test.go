package client_test

import (
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/slow"
)

// A customer's first check asks the owner twice: for the hits, and to name the row. A stream carries no deadline, so both
// must fit into the node's own timeout, which is as long as the client's.
func TestFirstCheckIsAnsweredWhileItsOwnerIsSilent(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		c := startSlowCluster(t)
		weir := dialWith(t, []string{c.Nodes[0].Addresses().GRPC}, client.WithSharedFrames())
		peerPort := netip.MustParseAddrPort(c.Nodes[1].Addresses().Peer).Port()
		const customers = 12
		for i := range customers {
			endFault := bubble.Network().Add(memnet.Fault{Drop: true, Port: peerPort})
			r := client.Request{Domain: "slow", Attributes: []client.Attribute{client.Attr("client", strconv.Itoa(1+i))}}
			if v, err := weir.Check(t.Context(), r); err != nil || !v.Allowed {
				t.Errorf("customer %d: allowed = %t, %v; want an allow", 1+i, v.Allowed, err)
			}
			endFault()
			time.Sleep(5 * time.Second) // the owner gets what was admitted without it
		}
		if used, marks := c.ledger(1); used != customers || marks == 0 {
			t.Errorf("named rows have %d hits and %d marks, want %d hits and a mark for those of the silent owner", used, marks, customers)
		}
	})
}

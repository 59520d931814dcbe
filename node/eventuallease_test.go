package node_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// A node without a lease may be cut off, so it must not admit checks by its own estimate.
func TestANodeWithoutALeaseEstimatesNothing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var hosts []netip.Addr
		c := eventualCluster{nodetest.Start(t, 3, func(cfg *node.Config) {
			host := netip.AddrFrom4([4]byte{127, 0, 1, byte(len(hosts) + 1)})
			hosts = append(hosts, host)
			cfg.PeerAddr, cfg.GossipAddr = host.String()+":7071", host.String()+":7946"
		}), t}
		via := c.Nodes[0]
		c.Apply(via, eventualDocument)
		c.Agree(10 * time.Second)
		if c.checkEachKey(via) == 0 {
			t.Fatal("no verdict was estimated before the cut")
		}
		time.Sleep(time.Second) // the owners confirm those hits
		own := netip.MustParseAddrPort(via.Addresses().Peer).Addr()
		defer bubble.Network().Cut(own, hosts...)()
		time.Sleep(5 * time.Second) // the lease ends
		for key := range 2 * eventualKeys {
			if got := c.check(via, "user", key); got.GetEstimated() || !got.GetDegraded() {
				t.Errorf("user %d: %v, want a degraded verdict that is not estimated", key, got)
			}
		}
	})
}

package cluster

import (
	"net/netip"
	"testing"

	"github.com/weir-io/weir/cluster/gossip"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/ring"
)

func TestIsMember(t *testing.T) { bubble.Run(t, testIsMember) }

func testIsMember(t *testing.T) {
	m, loopback := startMembers(t, 1)[0], netip.MustParseAddr("127.0.0.1")
	if new(Node).IsMember(loopback) {
		t.Error("a node that is not started has a member")
	}
	other, err := gossip.Start(gossip.Config{
		Self: nodeinfo.Info{Member: ring.Member{ID: "n2", Boot: 1, PeerAddr: "127.0.0.1:1"}, ClusterID: "c1"},
		Bind: "127.0.0.1:0", Join: []string{m.GossipAddr()}, Changed: func() {}, Logger: m.log,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	eventually(t, "the address of n2 to be a member's", poll.True(func() bool { return m.IsMember(loopback) }))
	if m.IsMember(netip.MustParseAddr("192.0.2.1")) {
		t.Error("the address of a stranger is a member's")
	}
}

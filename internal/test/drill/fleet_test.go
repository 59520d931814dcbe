//go:build slow

package drill

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

// The only node of zone c restarts, and passes its vote to zone a meanwhile. Then zone a is lost.
func TestZoneIsLostAfterARestart(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 4, "--bootstrap-expect", "3", "--check-timeout", "10s")
	for i, zone := range []string{"a", "b", "c", "a"} {
		nodes[i].Args = append(nodes[i].Args, "--zone", zone)
	}
	start(nodes[:3]...)
	start(nodes[3])
	nodes[1].settles(4)
	chargeCustomers(nodes[1])
	process.Stop(syscall.SIGTERM, nodes[2])
	start(nodes[2])
	nodes[1].settles(4)

	process.Stop(syscall.SIGKILL, nodes[0], nodes[3])
	began := time.Now()
	poll.Eventually(t, "exact counts", func() error { return exact(nodes[1]) })
	t.Logf("exact %v after the loss", time.Since(began))
	nodes[1].applied(strings.ReplaceAll(monthly, "shop", "blog"))
}

// The first node of a new cluster gets the addresses and the id of a node that another cluster has had.
func TestNewClusterAtAFormerAddress(t *testing.T) {
	t.Parallel()
	old, fresh := newCluster(t, 4, "--bootstrap-expect", "3"), newCluster(t, 3, "--bootstrap-expect", "3")
	start(old[:3]...)
	start(old[3])
	old[0].settles(4)
	process.Stop(syscall.SIGTERM, old[3])

	set := func(n *node, flag, value string) { n.Args[slices.Index(n.Args, flag)+1] = value }
	set(old[3], "--data-dir", fresh[0].Dir)
	fresh[0] = old[3]
	for _, n := range fresh {
		set(n, "--join", fresh[0].Gossip+","+fresh[1].Gossip+","+fresh[2].Gossip)
	}
	launch(fresh[0])
	fresh[0].says("dials this node")
	start(fresh[1:]...)
	for _, n := range []*node{old[0], fresh[1]} {
		n.settles(3)
		if up := n.metric(`weir_members{state="up"}`); up != 3 {
			t.Errorf("the cluster of %s has %v members, want 3", n.GRPC, up)
		}
	}
}

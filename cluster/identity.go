package cluster

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/ring"
)

// Refuse returns why a process of another node may not connect to this one, nil if it may. It is
// the rule of [peer.Identity.Refuse]: cluster and versions fit already.
//
// A process cannot take the place of another one of its node that lives: of two nodes with one id,
// and of two that run on copies of one data directory, the first stays. And as long as this node
// has no cluster, its log takes entries only from a node that gossip knows, and only from the one
// cluster that founding has chosen: the leader of another cluster may have had a voter at this address
// before. A caller without a cluster is founding one.
func (n *Node) Refuse(c peer.Caller) error {
	if c.Process.ID == n.cfg.Self.ID {
		return fmt.Errorf("this node, too, is called %s: give one of them another --node-id", c.Process.ID)
	}
	if p := n.peer(c.Process.ID); p != nil && p.Process() != c.Process && p.State().Answers {
		return fmt.Errorf("another node is called %s, and responds at %s", c.Process.ID, p.Addr())
	}
	if g := n.gossip.Load(); g != nil && n.cfg.Founder.ClusterID() == "" {
		id, _ := lineage.Split(c.ClusterID)
		if _, uninvited := g.Clusters(); slices.Contains(uninvited, id) {
			return fmt.Errorf("this node has no cluster yet, and no address of its --join leads to %s", id)
		}
	}
	if !c.Raft || n.cfg.Founder.ClusterID() != "" {
		return nil
	}
	if !slices.ContainsFunc(n.alive(), func(known nodeinfo.Info) bool { return known.Process() == c.Process }) {
		return errors.New("this node has no cluster yet, and gossip does not know the one that calls")
	}
	if c.ClusterID != "" && !n.founder.pin(c.ClusterID) {
		return fmt.Errorf("this node has no cluster yet, and has not chosen to join %s", c.ClusterID)
	}
	return nil
}

// candidates returns the processes that this node, as the leader, may list in the table.
func (n *Node) candidates() core.Candidates {
	if n.misplaced() {
		return core.Candidates{}
	}
	return *n.keeper.candidates.Load()
}

// misplaced reports whether this process may run on a data directory of another cluster: the directory was last
// used at another address, and the seeds are foreign or not tried yet. The only voter of a cluster would lead
// it wherever it is started, so nothing else keeps it from serving that cluster's policies.
func (n *Node) misplaced() bool {
	v := n.view.Load()
	if len(n.cfg.Join) == 0 || v.Self != ring.None || v.Named == ring.None || v.Table.Members[v.Named].PeerAddr == n.cfg.Self.PeerAddr {
		return false
	}
	return n.gossip.Load().SeedsMayBeForeign()
}

// IsMember reports whether a node that gossip knows has an address. It is the rule of
// [peer.Identity.Member].
func (n *Node) IsMember(a netip.Addr) bool {
	g := n.gossip.Load()
	return g != nil && g.Has(a)
}

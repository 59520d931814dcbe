package cluster

import (
	"maps"
	"slices"

	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/ring"
)

// Protocol returns the newest version of the peer protocol that all members speak, and all nodes that are
// joining. Behaviour that came with a version may begin once Protocol has reached it, and ends if an older
// node comes back. A member whose process has not greeted this one counts as the oldest: it may be of the previous release.
func (n *Node) Protocol() uint32 {
	spoken, members := n.cfg.Identity.Speaks(), n.Table().Members
	if len(members) == 0 { // they are not known yet
		return spoken.Oldest
	}
	for _, m := range members {
		if p := n.peer(m.ID); m.ID != n.cfg.Self.ID && (p == nil || p.Protocol() == 0) {
			return spoken.Oldest
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.greetedProtocolLocked(spoken.Newest)
}

// GreetedProtocol is [Node.Protocol] without the members whose release is unknown. No call has reached those from this node.
func (n *Node) GreetedProtocol() uint32 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.greetedProtocolLocked(n.cfg.Identity.Speaks().Newest)
}

// greetedProtocolLocked returns the newest version, up to common, that all peers speak which have greeted this node.
func (n *Node) greetedProtocolLocked(common uint32) uint32 {
	for _, p := range n.peers {
		if agreed := p.Protocol(); agreed != 0 {
			common = min(common, agreed)
		}
	}
	return common
}

// Incompatible returns an error if this node has no leader, and other nodes refuse it because they have no peer protocol in
// common with it. Those nodes may be a working cluster, so this is neither a lost quorum nor a network split.
// Once the table names this process, only voters count.
func (n *Node) Incompatible() error {
	if n.leader() != "" {
		return nil
	}
	n.mu.Lock()
	peers := maps.Clone(n.peers)
	n.mu.Unlock()
	var all peer.MismatchError
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		mismatch := peers[id].Mismatch()
		if mismatch == nil || (n.view.Load().Self != ring.None && !n.isVoter(id)) {
			continue
		}
		if len(all.Nodes) == 0 || mismatch.Newer == all.Newer {
			all.Nodes, all.Newer = append(all.Nodes, id), mismatch.Newer
		}
	}
	if len(all.Nodes) == 0 {
		return nil
	}
	return &all
}

func (n *Node) isVoter(id string) bool {
	servers, _ := n.cfg.Quorum.Servers() // none if raft is down
	return slices.ContainsFunc(servers, func(s ring.Server) bool { return s.ID == id && s.Voter })
}

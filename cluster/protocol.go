package cluster

import (
	"maps"
	"slices"

	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/ring"
)

// Protocols returns, by node id, the newest version of the peer protocol that each node which responds has in common with
// this one. That includes nodes that are still joining.
func (n *Node) Protocols() map[string]uint32 {
	n.mu.Lock()
	defer n.mu.Unlock()
	spoken := map[string]uint32{}
	for id, p := range n.peers {
		if p.State().Answers {
			spoken[id] = p.Protocol()
		}
	}
	return spoken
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
		if len(all.Nodes) == 0 || mismatch.Release == all.Release {
			all.Nodes, all.Release = append(all.Nodes, id), mismatch.Release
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

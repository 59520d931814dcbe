package node

import (
	"github.com/weir-io/weir/internal/base/lineage"
	"github.com/weir-io/weir/policystore"
)

// clusterName returns the name that the node's cluster has among nodes, empty as long as it has none. It differs
// from the cluster's id after a recovery.
func (n *Node) clusterName() string {
	switch s := n.opened.Load(); {
	case s != nil:
		return s.ClusterName()
	case n.dir != nil:
		return n.dir.ClusterName()
	}
	return ""
}

// A namedLog is the log as package cluster needs it: that package tells clusters apart by their names.
type namedLog struct{ *policystore.Store }

// ClusterID returns the cluster's name.
func (l namedLog) ClusterID() string { return l.ClusterName() }

// met is called with the name of another cluster whose node was met. If that is this node's own cluster after a
// recovery, the node ends, and its data directory is never started again. It does not block.
func (n *Node) met(name string) {
	if !lineage.Supersedes(name, n.clusterName()) {
		return
	}
	why := policystore.FormerMember(name)
	if !n.former.CompareAndSwap(nil, &why) {
		return
	}
	n.wg.Go(func() { // gossip and the peer listener, which call met, are closed before the wait
		n.log.Error("this node stops because it is a former member", "reason", why)
		if n.dir != nil {
			if err := n.dir.Supersede(name); err != nil {
				n.log.Warn("the data dir is not marked as a former member's: do not start it again", "err", err)
			}
		}
		n.fail(why)
	})
}

// failure returns why the node will never answer again, nil while it may.
func (n *Node) failure() error {
	if why := n.former.Load(); why != nil {
		return *why
	}
	return n.store.Status().Err
}

package node

import (
	"context"
	"errors"

	"github.com/weir-io/weir/internal/storage/localcopy"
)

// errRecalling is why a node that starts is not ready while counts come back.
var errRecalling = errors.New("the counts of the last run are being read")

// openLocalCopy makes what keeps the node's counts in its data directory. If that is turned off, it removes
// the copy: a later start would take it for a recent one.
func (n *Node) openLocalCopy() error {
	if n.dir == nil {
		return nil
	}
	if n.cfg.NoLocalCopy {
		if err := localcopy.Remove(n.dir.CountsFile()); err != nil {
			n.log.Warn("the local copy of counts is turned off, but its file stays", "err", err)
		}
		return nil
	}
	copies := n.cluster.Copies()
	copies.Await()
	n.localCopy = localcopy.New(localcopy.Config{
		Path: n.dir.CountsFile(), Keys: n.dataKeys, Cluster: n.store.ClusterID, Buckets: n.buckets, Node: copies, Now: n.cfg.Clock.Now,
		MaxBytes: 4*n.cfg.BucketMemory + 64<<20, Interval: n.cfg.SnapshotInterval, HasSnapshot: n.cfg.Snapshot != "", Logger: n.log,
	})
	n.localCopy.Start()
	return n.cfg.Registry.Register(n.localCopy)
}

// countsBack returns nil once the counts that the cluster expected at the start of this node have come back.
// Until then a key that is spent could be admitted, and a strict one denied.
func (n *Node) countsBack() error {
	if n.recalled.Load() {
		return nil
	}
	listed := n.cluster.Ready() == nil // first: the partitions that the table gives this node are known then
	if n.cluster.Copies().Busy() {
		return errRecalling
	}
	if listed {
		n.recalled.Store(true)
	}
	return nil
}

// closeLocalCopy writes what is left to copy, until ctx ends.
func (n *Node) closeLocalCopy(ctx context.Context) {
	if n.localCopy != nil {
		n.localCopy.Close(ctx)
	}
}

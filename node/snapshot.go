package node

import (
	"context"
	"fmt"
	"time"

	"github.com/weir-io/weir/ring"
	"github.com/weir-io/weir/snapshot"
	"github.com/weir-io/weir/snapshot/location"
)

// minSnapshotInterval is the least that Config.SnapshotInterval accepts.
const minSnapshotInterval = time.Second

// snapshotLocation returns where cold copies are kept, with the password that the file has.
func (c *Config) snapshotLocation() (location.Location, error) {
	at, err := location.Parse(c.Snapshot)
	if err != nil || c.SnapshotPasswordFile == "" {
		return at, err
	}
	if err := at.SetPasswordFile(c.SnapshotPasswordFile); err != nil {
		return at, fmt.Errorf("--snapshot-password-file: %w", err)
	}
	return at, nil
}

// openSnapshots makes what copies the node's partitions and the policies to the place that the
// settings name, if they name one.
func (n *Node) openSnapshots() error {
	at, err := n.cfg.snapshotLocation()
	if err != nil {
		return err
	}
	store := at.Open()
	if store == nil {
		return nil
	}
	store = snapshot.Sealed(store, n.dataKeys, at.String())
	n.snapshots, err = snapshot.New(snapshot.Config{
		Store: store, Cluster: n.store.ClusterID, Buckets: n.buckets, Owned: n.owned, Interval: n.cfg.SnapshotInterval,
		State: func() (uint64, func() ([]byte, error)) {
			st := n.store.State()
			if !n.store.Leading() || !st.Founded() {
				return 0, nil
			}
			return st.Index, st.WithoutPrincipals().Encode
		},
		Clock: n.cfg.Clock, Metrics: n.cfg.Registry, Log: n.log,
	})
	if err != nil {
		return fmt.Errorf("--snapshot: %w", err)
	}
	n.log.Info("snapshots are written", "to", at)
	return nil
}

// startSnapshots begins to copy, once the node takes part in its cluster.
func (n *Node) startSnapshots() {
	if n.snapshots != nil {
		n.snapshots.Start()
	}
}

// snapshotLag returns what tells how far the snapshots are behind, nil if none are written.
func (n *Node) snapshotLag() func() time.Duration {
	if n.snapshots == nil {
		return nil
	}
	return n.snapshots.Lag
}

// owned returns the partitions that this process owns. It names none while the nodes' own copies come back
// at the start: a partition takes one replay, and the snapshot may be older.
func (n *Node) owned() []snapshot.Row {
	t := n.cluster.Table()
	self := t.Find(n.self.ID)
	if self < 0 || t.Members[self].Boot != n.self.Boot || !n.draining.Load() && n.countsBack() != nil {
		return nil
	}
	var rows []snapshot.Row
	for p := range ring.Partitions {
		if r := &t.Rows[p]; int(r.Owner) == self {
			rows = append(rows, snapshot.Row{Partition: p, Since: r.Since})
		}
	}
	return rows
}

// closeSnapshots writes what is left to copy, until ctx ends.
func (n *Node) closeSnapshots(ctx context.Context) error {
	if n.snapshots == nil {
		return nil
	}
	return n.snapshots.Close(ctx)
}

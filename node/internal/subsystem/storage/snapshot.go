package storage

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/cluster/control"
	"github.com/weir-io/weir/internal/storage/localcopy"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/internal/storage/snapshot/location"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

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

// A StoreOpener returns the store of snapshots that the settings name, or nil, and its name for messages.
type StoreOpener func(*Config) (store snapshot.Store, name string, err error)

// OpenStore is the [StoreOpener] for all kinds of stores. A program that does not refer to it links no client of Redis.
func OpenStore(c *Config) (snapshot.Store, string, error) {
	at, err := c.snapshotLocation()
	if err != nil {
		return nil, "", err
	}
	return at.Open(), at.String(), nil
}

// openSnapshots makes what copies the node's partitions and the policies to the place that the
// settings name, if they name one.
func (s *Storage) openSnapshots(m *member.Member) error {
	if s.cfg.Snapshot == "" {
		return nil
	}
	store, at, err := s.cfg.OpenStore(&s.cfg)
	if err != nil {
		return err
	}
	store = snapshot.Sealed(store, s.Keys, at)
	s.snapshots, err = snapshot.New(snapshot.Config{
		Store: store, Cluster: m.Store.ClusterID, Buckets: m.Buckets, Interval: s.cfg.SnapshotInterval,
		Merger: merger{m.Cluster.Copies()},
		Owned:  func() []snapshot.Row { return owned(m) },
		State:  stateToSave(m),
		Clock:  s.cfg.Clock, Metrics: s.cfg.Metrics, Log: s.cfg.Log,
	})
	if err != nil {
		return fmt.Errorf("--snapshot: %w", err)
	}
	s.cfg.Log.Info("snapshots are written", "to", at)
	return nil
}

// maxUnsavedCheckpoints is how many checkpoints of balances the state in a snapshot may lack.
const maxUnsavedCheckpoints = 100

// stateToSave returns a function that gives the state for a snapshot, and its index, while the member leads. The state has
// all records, so it is not written again for each checkpoint. The snapshot has the counts of the balances anyway.
func stateToSave(m *member.Member) func() (uint64, func() ([]byte, error)) {
	saved := state.New()
	return func() (uint64, func() ([]byte, error)) {
		st := m.Store.State()
		if !m.Store.Leading() || !st.Founded() {
			return 0, nil
		}
		sameOtherwise := st.Version == saved.Version && st.Table == saved.Table && st.Audit == saved.Audit &&
			st.Principals == saved.Principals && st.Regions == saved.Regions && st.InlineHash == saved.InlineHash
		if !sameOtherwise || st.Spending == saved.Spending || st.Index-saved.Index > maxUnsavedCheckpoints {
			saved = st
		}
		return saved.Index, saved.Encode
	}
}

// A merger hands snapshots to the control plane, which compares them with the nodes' own copies.
type merger struct{ control.Copies }

// Offer implements [snapshot.Merger].
func (m merger) Offer(row snapshot.Row, chunks []*chunk.Chunk) {
	var stored *recovery.Copy
	if len(chunks) > 0 {
		stored = new(localcopy.FromChunks(chunks))
	}
	m.Snapshot(row.Partition, row.Since, stored)
}

// owned returns the partitions that this process owns.
func owned(m *member.Member) []snapshot.Row {
	t := m.Cluster.Table()
	self := t.Find(m.Self.ID)
	if self < 0 || t.Members[self].Boot != m.Self.Boot {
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

// SnapshotLag returns a function that tells, after Attach, how far the snapshots are behind. It returns nil if none
// are written.
func (s *Storage) SnapshotLag() func() time.Duration {
	if s.cfg.Snapshot == "" {
		return nil
	}
	return func() time.Duration { return s.snapshots.Lag() }
}

package policystore

import (
	"bytes"
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

// refoundGap is how many indexes the log of a refounded cluster skips. Other survivors may have got further than the
// founder, and the epochs of their tables name copies of counts. raft's store in memory visits each skipped index once.
const refoundGap = 100_000

// refound makes the state of a previous cluster the first snapshot of this log. Secret, policies, records and emergencies
// stay. The id is new, because the previous cluster may still run beyond a network split.
func (s *Store) refound(ctx context.Context, previous *state.State) (err error) {
	st := *previous
	st.Identity, st.Audit = state.Identity{Cluster: newClusterID(), Secret: previous.Identity.Secret}, nil
	st.Index += refoundGap
	boot := previous.Table.Members[previous.Table.Find(s.cfg.NodeID)].Boot
	if st.Table, err = soleOwner(previous.Table, s.cfg.NodeID, boot, ring.Epoch(st.Index)); err != nil {
		return err
	}
	raw, err := st.Encode()
	if err != nil {
		return err
	}
	s.refounded.Store(true)
	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: st.Index - 1, Size: int64(len(raw))} // raft adds 1
	if err := s.wait(ctx, func() error { return s.group.raft.Restore(meta, bytes.NewReader(raw), transportTimeout) }); err != nil {
		return fmt.Errorf("begin with the state of cluster %s: %w", previous.Identity.Cluster, err)
	}
	return nil
}

// Refounded reports whether this node has founded its cluster on [Config.Previous].
func (s *Store) Refounded() bool { return s.refounded.Load() }

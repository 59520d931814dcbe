package policystore

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

// restoredAddr is the placeholder address of the only voter of a restored log. It is never dialled:
// nodes tell each other their real addresses.
const restoredAddr = "127.0.0.1:7071"

// Restore makes a new data directory that of a cluster of one, which goes on from a saved
// state: same id, same secret, same policies with their history, but no principals. Its log continues behind
// index, so that nothing written for the cluster is newer than what it will write. The
// members of the saved table are dropped.
func Restore(path, nodeID string, st *state.State, index ring.Epoch) error {
	return RestoreWithPrincipals(path, nodeID, st.WithoutPrincipals(), index, nil)
}

// RestoreWithPrincipals is Restore with data keys, which may be nil, and keeps the principals of the state. API keys that
// were revoked after the state was saved are valid again.
func RestoreWithPrincipals(path, nodeID string, st *state.State, index ring.Epoch, keys *seal.Keys) (err error) {
	if !st.Founded() {
		return errors.New("the saved state names no cluster")
	}
	dir, err := datadir.OpenSealed(path, nodeID, keys)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if id := dir.ClusterID(); id != "" {
		return fmt.Errorf("data dir %s belongs to cluster %s already: give a new one", path, id)
	}
	if err := dir.SetNodeID(nodeID); err != nil {
		return err
	}
	restored := *st
	restored.Index = max(st.Index, uint64(index)) + 1
	if restored.Table, err = soleOwner(st.Table, nodeID, ring.Boot(dir.Boot()), ring.Epoch(restored.Index)); err != nil {
		return err
	}
	recordOffline(&restored, "cluster.restore", nodeID)
	if err := writeSnapshot(dir, nodeID, &restored); err != nil {
		return err
	}
	if err := dir.SetClusterID(st.Identity.Name()); err != nil {
		return err
	}
	return writeBundle(dir, &restored)
}

// writeSnapshot writes a state as the snapshot that raft begins with.
func writeSnapshot(dir *datadir.Dir, nodeID string, st *state.State) error {
	snapshots, err := openSnapshots(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	_, transport := raft.NewInmemTransport(restoredAddr) // only spells the address
	servers := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(nodeID), Address: restoredAddr}}}
	sink, err := snapshots.Create(raft.SnapshotVersionMax, st.Index, 1, servers, st.Index, transport)
	if err != nil {
		return fmt.Errorf("write the first snapshot of the log: %w", err)
	}
	return snapshot{st}.Persist(sink)
}

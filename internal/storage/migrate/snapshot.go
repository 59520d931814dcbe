package migrate

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/state"
)

// A snapshot is one of raft's. The zero snapshot stands for the state before the first entry.
type snapshot struct {
	raft.SnapshotMeta
	state []byte
}

func newestSnapshot(store raft.SnapshotStore) (snapshot, error) {
	kept, err := store.List()
	if err != nil || len(kept) == 0 {
		return snapshot{}, err
	}
	meta, content, err := store.Open(kept[0].ID)
	if err != nil {
		return snapshot{}, err
	}
	raw, err := io.ReadAll(content)
	return snapshot{*meta, raw}, errors.Join(err, content.Close())
}

// decode returns the state in a snapshot of any version.
func (s snapshot) decode() (*state.State, error) {
	switch {
	case s.ID == "":
		return state.New(), nil
	case isState0(s.state):
		return decodeState0(s.state)
	default:
		return state.Decode(s.state)
	}
}

// migrate writes a successor of the snapshot at the same entry, and removes the snapshot: of two at one entry
// raft would choose by the clock.
func (s snapshot) migrate(dir *datadir.Dir, store raft.SnapshotStore) error {
	migrated, err := migrateState(s.state)
	if err != nil {
		return err
	}
	_, transport := raft.NewInmemTransport("") // only spells addresses
	sink, err := store.Create(s.Version, s.Index, s.Term, named(s.Configuration), s.ConfigurationIndex, transport)
	if err != nil {
		return err
	}
	if _, err := sink.Write(migrated); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	old := filepath.Join(dir.RaftFolder(), "snapshots", s.ID)
	ignored := old + ".tmp" // by raft, also if only a part of it gets removed
	if err := atomicfile.Rename(old, ignored); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(ignored)
}

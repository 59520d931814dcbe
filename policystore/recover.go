package policystore

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/migrate"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

// recoveryGap is how many indexes a recovered log skips. The lost voters may have got further than the survivor,
// and the epochs of their tables name copies of counts. A busy cluster writes ten entries a second.
const recoveryGap = 1_000_000_000

// A Survivor is the data directory of a stopped node, from which a cluster that has lost most of its voters
// can go on. It holds the directory's lock until Close.
type Survivor struct {
	NodeID string
	// State is what all entries of its log make, also those that it does not know to be committed.
	State *state.State
	// Servers is raft's newest configuration, empty if the log is lost and State is the last-good bundle.
	Servers []ring.Server

	dir *datadir.Dir
}

// OpenSealedSurvivor reads a data directory with data keys, which may be nil. It refuses one that is in use, that has no
// state of a cluster, or whose cluster is known to be recovered already. It completes a recovery that was interrupted.
func OpenSealedSurvivor(path string, keys *seal.Keys) (*Survivor, error) {
	dir, err := datadir.OpenExistingSealed(path, keys)
	if err != nil {
		return nil, err
	}
	s := &Survivor{NodeID: dir.NodeID(), State: state.New(), dir: dir}
	if err := s.read(); err != nil {
		return nil, errors.Join(fmt.Errorf("data dir %s: %w", path, err), dir.Close())
	}
	return s, nil
}

// Close releases the directory.
func (s *Survivor) Close() error { return s.dir.Close() }

// OnlyVoter reports whether the node is its own quorum, and so needs no recovery.
func (s *Survivor) OnlyVoter() bool {
	other := func(v ring.Server) bool { return v.Voter != (v.ID == s.NodeID) }
	return s.dir.Votes() && slices.ContainsFunc(s.Servers, func(v ring.Server) bool { return v.Voter }) &&
		!slices.ContainsFunc(s.Servers, other)
}

func (s *Survivor) read() error {
	if name := s.dir.Superseded(); name != "" {
		return fmt.Errorf("%w; only if that cluster is lost too, remove the file superseded and recover again", FormerMember(name))
	}
	quiet := slog.New(slog.DiscardHandler)
	if err := prepareDir(s.dir, quiet); err != nil {
		return err
	}
	var g group
	logs, _, snapshots, err := g.openStores(&Config{Dir: s.dir, Log: quiet})
	if err == nil {
		err = s.replay(logs, snapshots)
	}
	if err = errors.Join(err, g.closeStores()); err != nil {
		return err
	}
	// The bundle is ahead of a log that was lost and has not caught up.
	bundle, err := readBundle(s.dir)
	if bundle != nil {
		bundle.Principals = s.State.Principals.Newer(bundle.Principals)
		s.State.Principals = bundle.Principals
		bundle = bundle.WithNewerRegions(s.State.Regions)
		s.State.Regions = bundle.Regions
	}
	if bundle != nil && (!s.State.Founded() || bundle.Version > s.State.Version) {
		bundle.Index = max(bundle.Index, s.State.Index)
		s.State, s.Servers = bundle, nil
	}
	switch name := s.dir.ClusterName(); {
	case !s.State.Founded():
		return errors.Join(errors.New("it holds no state of a cluster: recover a node that has kept its data"), err)
	case name != "" && name != s.State.Identity.Name():
		return fmt.Errorf("it belongs to cluster %s, but its log to %s: recover another node", name, s.State.Identity.Name())
	}
	return nil
}

// replay applies the newest snapshot and all entries behind it.
func (s *Survivor) replay(logs raft.LogStore, snapshots raft.SnapshotStore) error {
	kept, err := snapshots.List()
	if err != nil {
		return fmt.Errorf("list raft's snapshots: %w", err)
	}
	var covered uint64
	if len(kept) > 0 {
		if s.State, err = readSnapshot(snapshots, kept[0].ID); err != nil {
			return fmt.Errorf("read raft's snapshot %s: %w", kept[0].ID, err)
		}
		covered, s.Servers = kept[0].Index, serversOf(kept[0].Configuration)
	}
	last, err := logs.LastIndex()
	if err != nil {
		return fmt.Errorf("read raft's log: %w", err)
	}
	for index := covered + 1; index <= last; index++ {
		var entry raft.Log
		if err := logs.GetLog(index, &entry); err != nil {
			return fmt.Errorf("read entry %d of raft's log: %w", index, err)
		}
		switch entry.Type {
		case raft.LogCommand:
			s.apply(&entry)
		case raft.LogConfiguration:
			s.Servers = serversOf(raft.DecodeConfiguration(entry.Data))
		}
	}
	return nil
}

// apply applies an entry, or skips it if that panics, as the state machine does.
func (s *Survivor) apply(entry *raft.Log) {
	defer func() { _ = recover() }()
	s.State, _ = s.State.Apply(state.Position{Index: entry.Index, Term: entry.Term}, entry.Data)
}

func readSnapshot(snapshots raft.SnapshotStore, id string) (*state.State, error) {
	_, file, err := snapshots.Open(id)
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(file)
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	return state.Decode(raw)
}

// Recover makes the node the only voter and member of its cluster. Id, secret, policies, history and principals stay,
// and epochs go on rising. The cluster gets a new name among nodes, which shuts all former members out.
//
// If the process dies meanwhile, the directory is as it was, or the next [Open] completes the recovery.
func (s *Survivor) Recover() error {
	if err := s.begin(); err != nil {
		return fmt.Errorf("recover: %w; nothing was changed", err)
	}
	return finishRecovery(s.dir)
}

// begin stores the recovered state, which decides the recovery.
func (s *Survivor) begin() error {
	var token [4]byte
	if _, err := rand.Read(token[:]); err != nil {
		return err
	}
	st, was := *s.State, s.State.Table
	_, st.Identity.Recovery = lineage.Split(lineage.Next(st.Identity.Name(), binary.BigEndian.Uint32(token[:])))
	st.Index = max(st.Index, uint64(was.Epoch)) + recoveryGap
	var err error
	if st.Table, err = soleOwner(was, s.dir.NodeID(), ring.Boot(s.dir.Boot()), ring.Epoch(st.Index)); err != nil {
		return err
	}
	recordOffline(&st, "cluster.recover", s.NodeID)
	raw, err := st.Encode()
	if err != nil {
		return err
	}
	return s.dir.BeginRecovery(raw)
}

// soleOwner returns the table, at an epoch, whose only member is one process of a node. The node's next process takes
// all partitions over, as after any restart.
func soleOwner(was *ring.Table, nodeID string, boot ring.Boot, epoch ring.Epoch) (*ring.Table, error) {
	self := ring.Member{ID: nodeID}
	if i := was.Find(self.ID); i >= 0 {
		self = was.Members[i]
	}
	self.Boot, self.State = boot, ring.Up
	change := &ring.Change{MembersEpoch: was.MembersEpoch, Members: []ring.Member{self}}
	for p, row := range was.Rows {
		change.Rows = append(change.Rows, ring.RowChange{Partition: p, From: row.Epoch, Replica: ring.None, Target: ring.None})
	}
	t, _, err := was.Apply(epoch, change)
	return t, err
}

// finishRecovery replaces log and bundle by the state of a recovery that has begun, if one has. It may be
// interrupted at any point and called again.
func finishRecovery(dir *datadir.Dir) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("complete the recovery: %w: repair the disk, and the node's next start completes it", err)
		}
	}()
	raw, err := dir.Recovery()
	if raw == nil || err != nil {
		return err
	}
	st, err := state.Decode(raw)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(dir.RaftFolder()); err != nil {
		return err
	}
	if err := os.Mkdir(dir.RaftFolder(), 0o700); err != nil {
		return err
	}
	if err := writeSnapshot(dir, dir.NodeID(), st); err != nil {
		return err
	}
	if err := writeBundle(dir, st); err != nil {
		return err
	}
	return dir.EndRecovery(st.Identity.Name())
}

// prepareDir completes a recovery that was interrupted, and migrates a directory of an earlier release.
func prepareDir(dir *datadir.Dir, log *slog.Logger) error {
	if err := finishRecovery(dir); err != nil {
		return err
	}
	snapshots, err := openSnapshots(dir, log)
	if err != nil {
		return err
	}
	return migrate.Dir(dir, snapshots, log)
}

// FormerMember returns the error of a node whose cluster was recovered without it, and goes by a new name.
func FormerMember(name string) error {
	return fmt.Errorf("this node's cluster was recovered without it, as %s, so its data is outdated: "+
		"start the node with an empty --data-dir and a member of the recovered cluster in --join", name)
}

package policystore

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/storage/migrate"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/policystore/raftnet"
)

// Raft's numbers. A leader that dies is replaced within 1.5 s; one that loses its
// quorum knows it within 500 ms.
const (
	heartbeat        = 500 * time.Millisecond
	leaderLease      = heartbeat - 10*time.Millisecond // answers come a round trip and up to 150 ms apart
	commitTimeout    = 3 * time.Millisecond            // followers learn of a commit one or two of these late; see raftnet.Pacer
	transportTimeout = 2 * time.Second                 // for a small message; see raftnet.Streams
	batch            = 16                              // entries a message: a document may have 4 MiB
	cachedEntries    = 64                              // of the log on disk
	keptEntries      = 512
	snapshotEntries  = 1024
	snapshotEvery    = 30 * time.Second
	keptSnapshots    = 2
)

// A group is a raft instance with its transport and its stores.
type group struct {
	raft      *raft.Raft
	streams   *raftnet.Streams
	transport *raft.NetworkTransport
	voting    *raftnet.Voting // transport, as raft sees it
	logs      raft.LogStore
	stable    raft.StableStore
	snapshots raft.SnapshotStore
	disk      *raftdisk.Disk        // nil in memory
	mark      *raftdisk.Mark        // nil in memory
	bolt      *raftboltdb.BoltStore // nil in memory
}

// openGroup opens and checks raft's stores. If it fails, Close releases what it has opened.
func (s *Store) openGroup() (err error) {
	g := &group{streams: raftnet.NewStreams(s.cfg.Layer)}
	s.group = g
	if g.logs, g.stable, g.snapshots, err = g.openStores(&s.cfg); err != nil {
		return err
	}
	existing, err := raft.HasExistingState(g.logs, g.stable, g.snapshots)
	if err != nil {
		return fmt.Errorf("read raft's log: %w", err)
	}
	s.fresh = !existing
	return nil
}

// startRaft starts raft on the stores that openGroup has opened.
func (s *Store) startRaft() error {
	cfg, g := &s.cfg, s.group
	trust, err := s.startVotes(s.fresh, g.mark)
	if err != nil {
		return err
	}
	logger := newRaftLog(cfg.Log)
	directory := &raftnet.Addresses{Newest: cfg.Address}
	network := raft.NetworkTransportConfig{
		Stream: g.streams, MaxPool: 3, Timeout: transportTimeout, Logger: logger, ServerAddressProvider: directory.Provider(),
	}
	g.transport = raft.NewNetworkTransportWithConfig(&network)
	g.voting = raftnet.NewVoting(g.transport, raftnet.NewAppends(network), trust, func() []raft.ServerID { return directory.OtherVoters(cfg.NodeID) })
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(cfg.NodeID)
	conf.HeartbeatTimeout, conf.ElectionTimeout = heartbeat, heartbeat
	conf.LeaderLeaseTimeout, conf.CommitTimeout = leaderLease, commitTimeout
	conf.MaxAppendEntries = batch
	conf.SnapshotInterval, conf.SnapshotThreshold, conf.TrailingLogs = snapshotEvery, snapshotEntries, keptEntries
	conf.ShutdownOnRemove = false // the store's owner closes it
	conf.Logger = logger
	pacer := raftnet.NewPacer(g.voting, directory.Raft.Load)
	pacer.Log = slog.New(collapse.New(cfg.Log.Handler(), "peer"))
	r, err := raft.NewRaft(conf, (*machine)(s), pacer.Watch(guardedLog{g.logs, s, g.streams}), g.stable, g.snapshots, pacer)
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	g.raft = r
	directory.Raft.Store(r)
	return g.electAlone(cfg.NodeID)
}

// electAlone makes raft hold its election at once if id, this node, is the only voter:
// there is no leader to wait for. raft has no call for that, but a follower looks for its
// leader at once when its heartbeat timeout becomes shorter.
func (g *group) electAlone(id string) error {
	servers := g.raft.GetConfiguration().Configuration().Servers
	alone := func(s raft.Server) bool { return (s.ID == raft.ServerID(id)) == (s.Suffrage == raft.Voter) }
	if len(servers) == 0 || slices.ContainsFunc(servers, func(s raft.Server) bool { return !alone(s) }) {
		return nil
	}
	now := g.raft.ReloadableConfig()
	for _, timeout := range []time.Duration{now.HeartbeatTimeout - time.Millisecond, now.HeartbeatTimeout} {
		now.HeartbeatTimeout = timeout
		if err := g.raft.ReloadConfig(now); err != nil {
			return fmt.Errorf("elect the only voter: %w", err)
		}
	}
	return nil
}

// SetRoundTrip gives elections the time that they take at a round trip between the voters: two round trips to
// connect, and one to ask. A transfer of the lead has as long.
func (s *Store) SetRoundTrip(d time.Duration) error {
	conf, election := s.group.raft.ReloadableConfig(), heartbeat+3*d
	if conf.ElectionTimeout == election {
		return nil
	}
	conf.HeartbeatTimeout, conf.ElectionTimeout = heartbeat, election
	if err := s.group.raft.ReloadConfig(conf); err != nil {
		return fmt.Errorf("set raft's election timeout to %v: %w", election, err)
	}
	return nil
}

// openStores opens what raft keeps its log, its vote and its snapshots in.
func (g *group) openStores(cfg *Config) (logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore, err error) {
	if cfg.Dir == nil {
		mem, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		return snapshotLog{mem, snapshots}, mem, snapshots, nil
	}
	folder, path := cfg.Dir.RaftFolder(), cfg.Dir.RaftLog()
	if snapshots, err = openSnapshots(cfg.Dir, cfg.Log); err != nil {
		return nil, nil, nil, err
	}
	kept, err := snapshots.List()
	if err != nil {
		return nil, nil, nil, fmt.Errorf("list raft's snapshots in %s: %w", folder, err)
	}
	var covered uint64
	if len(kept) > 0 {
		if err := raftdisk.CheckSnapshot(snapshots, kept[0]); err != nil {
			return nil, nil, nil, unusableLog(cfg.Dir, err)
		}
		covered = kept[0].Index
	}
	if err = raftdisk.CheckFile(path); err == nil {
		g.bolt, err = openBolt(path)
	}
	if err == nil {
		err = raftdisk.NewSealed(raftdisk.Bolt{BoltStore: g.bolt}, cfg.Dir.Keys()).Check(covered)
	}
	if err != nil {
		return nil, nil, nil, unusableLog(cfg.Dir, err)
	}
	if err := migrate.NameLogFormat(g.bolt); err != nil {
		return nil, nil, nil, fmt.Errorf("record the format of raft's log %s: %w", path, err)
	}
	store, err := g.markLog(cfg)
	if err != nil {
		return nil, nil, nil, err
	}
	g.disk = raftdisk.NewSealed(store, cfg.Dir.Keys())
	if logs, err = raft.NewLogCache(cachedEntries, g.disk); err != nil {
		return nil, nil, nil, fmt.Errorf("cache raft's log: %w", err)
	}
	return snapshotLog{logs, snapshots}, g.disk, snapshots, nil
}

// markLog marks the open file of the log, and returns it as a store.
func (g *group) markLog(cfg *Config) (raftdisk.Store, error) {
	last, err := g.bolt.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("mark raft's log: %w", err)
	}
	mark, err := raftdisk.OpenMark(cfg.Dir.RaftLog(), last)
	if err != nil {
		return nil, fmt.Errorf("mark raft's log: %w", err)
	}
	g.mark = mark
	store := raftdisk.Store(raftdisk.Bolt{BoltStore: g.bolt, Dir: cfg.Dir, Mark: mark})
	if cfg.wrapDisk != nil {
		store = cfg.wrapDisk(store)
	}
	return store, nil
}

func openSnapshots(dir *datadir.Dir, log *slog.Logger) (raftdisk.Snapshots, error) {
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(dir.RaftFolder(), keptSnapshots, newRaftLog(log))
	if err != nil {
		return raftdisk.Snapshots{}, fmt.Errorf("open raft's snapshots in %s: %w", dir.RaftFolder(), err)
	}
	return raftdisk.Snapshots{FileSnapshotStore: snapshots, Dir: dir}, nil
}

// A snapshotLog knows also the entry that the newest snapshot ends with. A follower that
// begins with a snapshot is asked whether it has that entry, by every append of the next
// one. raft v1.8 looks for it in the log alone: if the answer to the first append is
// lost it refuses the second, and is sent the same snapshot for ever.
type snapshotLog struct {
	raft.LogStore
	snapshots raft.SnapshotStore
}

// GetLog reads an entry; of the snapshot's last one there are index and term only.
func (l snapshotLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	newest, listErr := l.snapshots.List()
	if listErr != nil || len(newest) == 0 || newest[0].Index != index {
		return err
	}
	*entry = raft.Log{Index: index, Term: newest[0].Term, Type: raft.LogNoop}
	return nil
}

func openBolt(path string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{
		Path:        path,
		BoltOptions: &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: time.Second},
	})
}

// shutdown stops raft and its connections. The state machine is not called any more.
func (g *group) shutdown() error {
	if g.disk != nil {
		g.streams.Refuse(true)
		g.disk.Close()
	}
	if g.transport == nil { // the store was never started
		return g.streams.Close()
	}
	var err error
	if g.raft != nil {
		err = g.raft.Shutdown().Error()
	}
	g.transport.CloseStreams()
	err = errors.Join(err, g.transport.Close())
	g.voting.End()
	return err
}

func (g *group) closeStores() error {
	if g.bolt == nil {
		return nil
	}
	return g.bolt.Close()
}

// Package storage is the subsystem that keeps a node's data beyond its process: the data directory, the local copy
// of the counts, cold snapshots, and the checkpoints of balances. Its methods are called by one goroutine, in the order
// that package subsystem describes.
package storage

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/billing/checkpoint"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/localcopy"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/ring"
)

// Config holds the settings of storage. Its fields mean what those of node.Config do.
type Config struct {
	subsystem.Env
	// OpenStore is needed with Snapshot.
	OpenStore                      StoreOpener
	NodeID, DataDir, DataKey       string
	NoLocalCopy                    bool
	Snapshot, SnapshotPasswordFile string
	SnapshotInterval, CountsWait   time.Duration
	BucketMemory                   int64
}

// A Storage is where one node keeps its data.
type Storage struct {
	Dir  *datadir.Dir // nil if the node keeps everything in memory
	Keys *seal.Keys   // nil if nothing is encrypted

	cfg       Config
	member    *member.Member    // set by Attach
	snapshots *snapshot.Copier  // nil if none are written
	localCopy *localcopy.Writer // nil if none is kept
	unsent    *unsentFile       // nil without a data directory
	marker    safeMarker
	health    dirHealth

	checkpoints *checkpoint.Writer // set by Attach
}

// Open reads the data keys, and opens and locks the data directory.
func Open(cfg Config) (*Storage, error) {
	keys, err := seal.Load(cfg.DataKey)
	if err != nil {
		return nil, err
	}
	s := &Storage{Keys: keys, cfg: cfg}
	if cfg.DataDir == "" {
		return s, nil
	}
	if s.Dir, err = datadir.OpenSealed(cfg.DataDir, cfg.NodeID, keys); err != nil {
		return nil, fmt.Errorf("--data-dir: %w", err)
	}
	return s, nil
}

// Check returns why Open or Attach would refuse the settings, and the id that [Storage.NodeID] would return. It writes
// nothing, and may be called while a node uses the data directory.
func Check(cfg Config) (id string, err error) {
	keys, err := seal.Load(cfg.DataKey)
	if err != nil {
		return "", err
	}
	if _, err := cfg.snapshotLocation(); err != nil || cfg.DataDir == "" {
		return cfg.NodeID, err
	}
	return datadir.Check(cfg.DataDir, cfg.NodeID, keys)
}

// NodeID returns the id that the data directory or the settings give the node, or "" if it has none yet.
func (s *Storage) NodeID() string {
	if s.Dir == nil {
		return s.cfg.NodeID
	}
	return s.Dir.NodeID()
}

// Claim records the node's id in the data directory, and returns the boot number of this process.
func (s *Storage) Claim(id string) (ring.Boot, error) {
	if s.Dir == nil {
		return ring.Boot(time.Now().UnixMicro()), nil //nolint:forbidigo // no date: a number that rises from process to process
	}
	if err := s.Dir.SetNodeID(id); err != nil {
		return 0, fmt.Errorf("--data-dir: %w", err)
	}
	return ring.Boot(s.Dir.Boot()), nil
}

// KeepsCounts reports whether counts survive a stop of all nodes.
func (s *Storage) KeepsCounts() bool { return s.cfg.Snapshot != "" || s.keepsLocalCopy() }

func (s *Storage) keepsLocalCopy() bool { return s.Dir != nil && !s.cfg.NoLocalCopy }

// Attach prepares the copies of the member's counts. The member then waits for the local copy before it is ready.
func (s *Storage) Attach(m *member.Member) error {
	s.member = m
	s.checkpoints = checkpoint.New(checkpoint.Config{
		Store: m.Store, Buckets: m.Buckets, Members: m.Cluster, Clock: s.cfg.Clock, Logger: s.cfg.Log,
	})
	if err := s.openSnapshots(m); err != nil {
		return err
	}
	if s.Dir == nil {
		return nil
	}
	if err := s.watchDir(); err != nil {
		return err
	}
	state := statefile.Dir{Path: s.cfg.DataDir, Keys: s.Keys, Logger: s.cfg.Log}
	s.unsent = &unsentFile{
		file: state.File("unsent", format.Unsent), heartbeatFile: state.File("heartbeat", format.Heartbeat),
		member: m, clock: s.cfg.Clock, noHits: s.cfg.NoLocalCopy,
	}
	s.unsent.load(s.marker.open(filepath.Join(s.cfg.DataDir, "state", "safe")))
	if s.cfg.NoLocalCopy {
		return nil
	}
	copies := m.Cluster.Copies()
	copies.Await()
	s.localCopy = localcopy.New(localcopy.Config{
		Path: s.Dir.CountsFile(), Keys: s.Keys, Cluster: m.Store.ClusterID, Buckets: m.Buckets, Node: clockCheck{copies, m, s.cfg.Env},
		MaxBytes: 4*s.cfg.BucketMemory + 64<<20, Interval: s.cfg.SnapshotInterval,
		Now: s.cfg.Clock.Now, Logger: s.cfg.Log,
	})
	return s.cfg.Metrics.Register(s.localCopy)
}

// Start begins to read and write the copies. If the local copy is turned off, Start removes its file, because a later
// start would take that for a recent copy.
func (s *Storage) Start() {
	opts := recovery.Options{Snapshots: s.snapshots != nil, Restored: s.member.Store.Restored()}
	if s.Dir != nil { // the absent members of a stateless cluster do not return with counts
		opts.Wait = s.cfg.CountsWait
	}
	s.member.Cluster.Copies().Configure(opts)
	if s.localCopy != nil {
		s.localCopy.Start()
		s.marker.start(s.unsent.safe, s.localCopy.Lag)
	} else if s.Dir != nil {
		if err := localcopy.Remove(s.Dir.CountsFile()); err != nil {
			s.cfg.Log.Warn("the local copy of counts is turned off, but its file stays", "err", err, condition.UntilRestart, condition.Note)
		}
	}
	if s.snapshots != nil {
		s.snapshots.Start()
	}
}

// AtRisk is the function of that name in the cluster's configuration. Any goroutine may call it.
func (s *Storage) AtRisk() { s.marker.withdraw() }

// reserveEvery is how often a node looks whether raft has used its reserve of disk space.
const reserveEvery = time.Minute

// Run writes the checkpoints of balances, checks the data directory, and keeps disk space reserved for raft's log and a
// warning of unsent hits on disk, until ctx ends.
func (s *Storage) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.checkpoints.Run(ctx) })
	if s.Dir == nil {
		s.warnOfMeters(ctx)
		return
	}
	wg.Go(func() { s.unsent.run(ctx) })
	wg.Go(func() { s.recordStart(ctx) })
	wg.Go(func() { s.checkDir(ctx) })
	reserve := func() {
		if err := s.Dir.Reserve(); err != nil {
			s.cfg.Log.Warn("no disk space is reserved for raft's log: make room in the data directory", "err", err,
				condition.Until(s.Dir), condition.Alert("DataDirUnusable"))
		} else {
			condition.End(s.cfg.Log, s.Dir)
		}
	}
	reserve()
	subsystem.Every(ctx, reserveEvery, reserve)
}

// warnOfMeters logs once if a policy is metered, at a node that has no data directory.
func (s *Storage) warnOfMeters(ctx context.Context) {
	warned := false
	subsystem.Every(ctx, time.Second, func() {
		metered := s.member.Store.Policies().Metered()
		if metered && !warned {
			s.cfg.Log.Warn("a policy is metered, but this node has no data directory: "+
				"if all nodes stop, the ledger, balances and client records may be lost; set --data-dir",
				condition.While(func() bool { return s.member.Store.Policies().Metered() }))
		}
		warned = metered
	})
}

// Finish writes the last changes to both copies, until ctx ends, and stops copying. It is called once no count can
// change any more, and while the log is still open. It returns an error if the local copy stays incomplete, or the
// snapshot of a node that has no local copy.
func (s *Storage) Finish(ctx context.Context) error {
	var wg sync.WaitGroup
	var local, unsent, outside error
	if s.localCopy != nil {
		wg.Go(func() { local = s.localCopy.Close(ctx) })
	}
	if s.unsent != nil {
		wg.Go(func() { unsent = s.unsent.finish(ctx) })
	}
	wg.Go(func() { s.marker.finish(ctx) })
	if s.snapshots != nil {
		outside = s.snapshots.Close(ctx)
		if s.localCopy == nil && s.snapshots.Unsaved() != nil {
			outside = fmt.Errorf("the last counts are not saved in the snapshot: %w", s.snapshots.Unsaved())
		}
	}
	wg.Wait()
	return errors.Join(local, unsent, outside)
}

// Close unlocks the data directory.
func (s *Storage) Close() error {
	if s.Dir == nil {
		return nil
	}
	return s.Dir.Close()
}

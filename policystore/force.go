package policystore

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/policystore/active"
	"github.com/weir-io/weir/policystore/crashloop"
	"github.com/weir-io/weir/policystore/state"
)

// startInForce puts the last-good bundle in force, or an empty set if no bundle can be read.
func (s *Store) startInForce() error {
	empty, err := active.Empty()
	if err != nil {
		return err
	}
	s.force.Store(empty)
	s.past.time = s.cfg.Clock.Now()
	s.compiler = active.NewCompiler(active.Config{
		AcceptsMissingLists: s.cfg.AcceptsMissingLists || s.cfg.Stateless,
		NodeID:              s.cfg.NodeID, Snapshots: s.cfg.Snapshots, Admit: s.admit, Compiled: s.compiled,
		ClientLabel: s.clientLabel, Hasher: s.hasher, BeforeCompile: s.cfg.beforeCompile, Log: s.log, Stateless: s.cfg.Stateless,
		Protocol: s.Protocol,
	})
	if s.cfg.Dir == nil {
		return nil
	}
	s.probation = crashloop.Open(s.cfg.Dir.ProbationFile(), s.log)
	st, err := readBundle(s.cfg.Dir)
	if err != nil {
		s.log.Error("last-good policies are lost: none are active until the log is read", "err", err,
			condition.While(func() bool { return !s.applied.Load().Founded() }))
		return nil
	}
	if st == nil {
		return nil
	}
	s.past.version = st.Version
	s.principals.Store(st.Principals)
	s.regions.Store(st.Regions)
	s.protocol.Store(st.Protocol)
	s.informed.Store(true)
	s.activate(st)
	if t := st.Table; !stale(t, s.Table()) {
		s.lastGood = t
	}
	s.log.Info("last-good policies and table are active until the log is read", "policy_version", s.Policies().Version, "table_epoch", st.Table.Epoch)
	return nil
}

// admit returns why the documents of a version must not be compiled, and else puts it on probation.
func (s *Store) admit(version bucket.PolicyVersion) error {
	switch {
	case s.probation == nil:
		return nil
	case !s.applied.Load().Founded(): // it comes from the bundle
		return s.probation.Readmit(version)
	default:
		return s.probation.Admit(version)
	}
}

// compiled notes that a kill of the process does not count against any version from here on.
func (s *Store) compiled() {
	if s.probation != nil {
		s.probation.Compiled()
	}
}

// movesOver is for how long no partition must have moved before the table is saved for its rows alone.
// A hand-over stops its partitions until raft has written to the same disk.
const movesOver = time.Second

// deliver hands on every table, in the order of the log. Tables have a goroutine of
// their own: to compile many policies takes seconds, and no row may wait for that.
func (s *Store) deliver() {
	var save <-chan time.Time
	for {
		select {
		case <-save:
			save = nil
			broadcast.Notify(s.unsaved)
		case t, open := <-s.tables:
			if !open {
				if save != nil {
					broadcast.Notify(s.unsaved)
				}
				return
			}
			if stale(t, s.Table()) {
				continue
			}
			if s.named(t) {
				s.informed.Store(true)
			}
			s.cfg.OnTable(t)
			if was := s.table.Swap(t); was.MembersEpoch == t.MembersEpoch {
				save = time.After(movesOver)
			} else {
				broadcast.Notify(s.unsaved)
			}
			s.news.Send()
		}
	}
}

// maxEmergencyWait is how long a node waits at most before it looks whether an emergency has
// ended: a clock may be set.
const maxEmergencyWait = time.Second

// activateAll puts policies in force, the newest when several came at once, and ends
// emergencies by this node's clock.
func (s *Store) activateAll() {
	for {
		var ended <-chan time.Time
		if until := s.force.Load().Until; until != 0 {
			ended = time.After(min(max(time.Duration(until-clock.Dates(s.cfg.Clock).Now()), time.Millisecond), maxEmergencyWait))
		}
		select {
		case _, open := <-s.recompile:
			if !open {
				return
			}
			s.activate(s.applied.Load())
		case <-ended:
			if force := s.force.Load(); clock.Dates(s.cfg.Clock).Now() >= force.Until {
				s.enforce(force, force.State)
			}
		}
	}
}

// activate puts the policies of a state in force if they are newer. A new naming key has those in force compiled again.
func (s *Store) activate(st *state.State) {
	if force := s.force.Load(); force.State.Version == 0 && st.Version == 0 && st.Founded() {
		s.force.Store(force.Founded(st))
		broadcast.Notify(s.unsaved)
		s.news.Send()
	}
	hashed := st.Version == s.triedVersion() && st.Hashed > s.force.Load().State.Hashed
	if st.Version <= s.triedVersion() && !hashed {
		if force := s.force.Load(); !s.namingInForce() {
			s.enforce(force, force.State)
			s.news.Send()
		}
		return
	}
	s.enforce(s.force.Load(), st)
	s.tried.Store(uint64(st.Version))
	broadcast.Notify(s.unsaved)
	s.news.Send()
}

// enforce puts the policies of a state in force in place of what was.
func (s *Store) enforce(was *active.Set, st *state.State) {
	at := clock.Dates(s.cfg.Clock).Now()
	now := s.compiler.Build(was, st.WithNewerRegions(s.Regions()), at)
	s.force.Store(now)
	s.cfg.OnPolicies(now.Snapshot)
	level := slog.LevelInfo
	if now.Snapshot.Hash == was.Snapshot.Hash { // records changed
		level = slog.LevelDebug
	}
	s.log.Log(context.Background(), level, "policies are active", "policy_version", st.Version, "documents", len(now.Docs), "policy_hash", now.Snapshot.Hash,
		condition.Event)
	for _, q := range now.Quarantined {
		if slices.Contains(was.Quarantined, q) {
			continue
		}
		follows := "the domain keeps its last good one"
		if now.Snapshot.Lacking[q.Domain] != nil {
			follows = "the node is not ready, and refuses checks of the domain"
		}
		s.log.Error("a document cannot be activated here: "+follows, "domain", q.Domain, "version", q.Version, "err", q.Reason,
			condition.While(func() bool { return slices.Contains(s.force.Load().Quarantined, q) }), condition.Alert("Quarantined"))
	}
	s.tellExpired(was.Emergencies, at, st.Version)
}

// After writing the last-good bundle, keep pauses bundlePause times as long as the write took, at
// most maxBundlePause.
const (
	bundlePause    = 20
	maxBundlePause = time.Minute
)

// keep brings the data directory up to what is applied and in force. The disk is
// waited for here alone: while it hangs, tables and policies go on.
func (s *Store) keep() {
	for range s.unsaved {
		st, force := s.applied.Load(), s.force.Load()
		if s.cfg.Dir == nil || !st.Founded() {
			continue
		}
		condition.End(s.log, &s.unsaved) // what still fails is logged again
		if err := s.cfg.Dir.SetClusterID(st.Identity.Name()); err != nil {
			s.log.Error("the cluster's id is not saved: a restart would not notice another cluster's log", "err", err,
				condition.Until(&s.unsaved), condition.Alert("DataDirUnusable"))
			continue
		}
		if s.upgraded() {
			if err := s.cfg.Dir.MarkUpgraded(); err != nil {
				s.log.Warn("the end of the upgrade is not saved: the previous release could still open the data directory", "err", err,
					condition.Until(&s.unsaved), condition.Alert("DataDirUnusable"))
			}
		}
		if s.mayVote() {
			if err := s.keepVotes(); err != nil {
				s.log.Warn("this node votes, but will not after a restart until its log has caught up again", "err", err,
					condition.Until(&s.unsaved), condition.Alert("DataDirUnusable"))
			}
		}
		began := time.Now()
		good := *force.State
		good.Index, good.Identity, good.Table = st.Index, st.Identity, s.Table()
		good.Principals, good.Regions, good.Protocol = s.principals.Load(), s.Regions(), s.protocol.Load()
		good.Audit = st.Audit.Bare()
		if err := writeBundle(s.cfg.Dir, &good); err != nil {
			s.log.Warn("last-good policies are not saved: after a restart without quorum this node serves older ones", "err", err,
				condition.Until(&s.unsaved), condition.Alert("DataDirUnusable"))
		}
		// With many records the bundle is large. Of changes that follow each other closely, the
		// last one is saved.
		pause := time.NewTimer(min(bundlePause*time.Since(began), maxBundlePause))
		select {
		case <-pause.C:
		case <-s.ctx.Done():
		}
		pause.Stop()
	}
}

// ours reports whether the log is that of the cluster whose data directory this is. If not,
// the store stops where it is.
func (s *Store) ours(log state.Identity) bool {
	if s.home == "" || log.Cluster == "" || log.Name() == s.home {
		return true
	}
	err := fmt.Errorf("the data dir belongs to cluster %s, but the members that this node met to cluster %s: join members of %s or give another --data-dir", s.home, log.Name(), s.home)
	if s.foreign.Swap(&err) == nil {
		s.log.Error("nothing of this log is applied", "err", err, condition.UntilRestart, condition.Alert("NotReady"))
		s.news.Send()
	}
	return false
}

// triedVersion returns the newest policy version that activate has dealt with.
func (s *Store) triedVersion() bucket.PolicyVersion { return bucket.PolicyVersion(s.tried.Load()) }

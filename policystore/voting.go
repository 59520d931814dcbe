package policystore

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/policystore/raftnet"
	"github.com/weir-io/weir/ring"
)

// mayVote reports whether the log of this node holds all that the node ever acknowledged.
func (s *Store) mayVote() bool {
	if !s.votes.Load() && s.named(s.Table()) {
		s.votes.Store(true)
	}
	return s.votes.Load()
}

// named reports whether a table names this process.
func (s *Store) named(t *ring.Table) bool {
	return slices.ContainsFunc(t.Members, func(m ring.Member) bool { return m.ID == s.cfg.NodeID && m.Boot == s.cfg.Boot })
}

// startVotes settles whether this node may vote on the log that it opens, and returns a function that
// says how far the log is trusted from then on. mark is nil for a log in memory.
func (s *Store) startVotes(fresh bool, mark *raftdisk.Mark) (func() raftnet.Trust, error) {
	meanwhile := raftnet.Emptied
	switch dir := s.cfg.Dir; {
	case dir == nil:
		s.votes.Store(!fresh)
	case fresh || !dir.Votes():
		if err := dir.SetVotes(false); err != nil {
			return nil, fmt.Errorf("record that the log began empty: %w", err)
		}
		s.log.Info("raft's log began empty: this node does not vote before it has caught up or founded a cluster")
	case mark.Restored():
		meanwhile, s.restored = raftnet.Restored, true
		s.log.Warn("raft's log was copied or restored from a backup: until it has caught up, this node votes only if all voters respond",
			"if_a_voter_is_lost_remove", mark.RestoredFile(), condition.While(func() bool { return !s.mayVote() }))
	default:
		s.votes.Store(true)
	}
	return func() raftnet.Trust {
		if s.mayVote() {
			return raftnet.Complete
		}
		return meanwhile
	}, nil
}

// keepVotes notes in the data directory that the log has caught up.
func (s *Store) keepVotes() error {
	return errors.Join(s.cfg.Dir.SetVotes(true), raftdisk.CaughtUp(s.cfg.Dir.RaftFolder()))
}

// Restored reports whether this process has found its data directory copied or restored from a backup. It is valid
// after Start.
func (s *Store) Restored() bool { return s.restored }

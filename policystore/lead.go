package policystore

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/security/clustersecret"
	"github.com/weir-io/weir/policystore/raftnet"
	"github.com/weir-io/weir/policystore/state"
)

const (
	leadTimeout = 5 * time.Second        // for one try to take the lead
	leadRetry   = 100 * time.Millisecond // between two
)

// Leading reports whether this node leads and has applied all that was committed
// before its term.
func (s *Store) Leading() bool {
	term, r := s.led.Load(), s.group.raft
	return term != 0 && r.CurrentTerm() == term && r.State() == raft.Leader && s.foreign.Load() == nil && s.diskError() == nil
}

// Term returns raft's current term.
func (s *Store) Term() uint64 { return s.group.raft.CurrentTerm() }

// Leader returns id and peer address of the leader, empty when none is known.
func (s *Store) Leader() (id, addr string) {
	a, i := s.group.raft.LeaderWithID()
	return string(i), raftnet.Unnamed(a)
}

// notLeader wraps ErrNotLeader and names the leader, if one is known.
func (s *Store) notLeader() error {
	switch id, addr := s.Leader(); id {
	case "":
		return fmt.Errorf("%w, and it knows no leader", ErrNotLeader)
	case s.cfg.NodeID:
		return fmt.Errorf("%w yet: it was just elected", ErrNotLeader)
	default:
		return fmt.Errorf("%w: %s at %s does", ErrNotLeader, id, addr)
	}
}

// followLead wakes waiting goroutines when raft's leader changes, and calls takeLead when this node
// gains or loses leadership.
func (s *Store) followLead() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case o := <-s.watch:
			if l, ok := o.Data.(raft.LeaderObservation); ok && l.LeaderID != "" {
				s.log.Info("leader elected", "leader", string(l.LeaderID), "term", s.Term())
			}
		case <-s.group.raft.LeaderCh(): // keeps the newest change when several come at once
			s.takeLead()
		}
		s.news.Send()
	}
}

// takeLead makes Leading true once all of earlier terms is applied and the cluster
// has a name, or returns when another leads.
func (s *Store) takeLead() {
	r := s.group.raft
	for r.State() == raft.Leader && s.ctx.Err() == nil && s.damage() == nil {
		term := r.CurrentTerm()
		ctx, cancel := context.WithTimeout(s.ctx, leadTimeout)
		err := s.catchUp(ctx)
		cancel()
		if err == nil {
			s.led.Store(term) // of no use when the term is over: Leading compares
			s.log.Debug("this node leads and has applied all earlier entries", "term", term, "table_epoch", s.Table().Epoch, "policy_version", s.applied.Load().Version)
			s.cfg.OnLead()
			return
		}
		if s.ctx.Err() == nil && r.State() == raft.Leader && !errors.Is(err, errDisk) {
			s.log.Warn("elected, but earlier entries are not applied yet", "term", term, "err", err,
				condition.Repeats, condition.Alert("NoLeader"))
		}
		retry := time.NewTimer(leadRetry)
		select {
		case <-retry.C:
		case <-s.ctx.Done():
		}
		retry.Stop()
	}
}

// catchUp returns once this leader has applied all that was committed before it, and
// the log names the cluster.
func (s *Store) catchUp(ctx context.Context) error {
	if err := s.wait(ctx, func() error { return s.group.raft.Barrier(transportTimeout).Error() }); err != nil {
		return fmt.Errorf("wait for earlier entries: %w", err)
	}
	if !s.applied.Load().Founded() {
		if err := s.found(ctx); err != nil {
			return fmt.Errorf("name the cluster: %w", err)
		}
		s.log.Info("cluster founded", "cluster", s.ClusterID())
	}
	return s.await(ctx, func() bool { return s.Table().Epoch >= s.applied.Load().Table.Epoch })
}

// pinInlineHash fixes how inline keys are hashed, if that is still open.
func (s *Store) pinInlineHash(ctx context.Context) error {
	if !s.applied.Load().MayPinInlineHash() {
		return nil
	}
	h := state.InlineUnkeyed
	if len(s.applied.Load().Table.Members) == 0 { // no key has been counted yet
		h = state.InlineKeyed
	}
	entry, err := h.Entry()
	if err == nil {
		_, err = s.commit(ctx, entry)
	}
	if err != nil {
		return fmt.Errorf("pin the hash of inline keys: %w", err)
	}
	return nil
}

// found gives an empty log the id and the secret of its cluster.
func (s *Store) found(ctx context.Context) error {
	if s.cfg.Previous != nil {
		if previous := s.cfg.Previous(); previous != nil {
			return s.refound(ctx, previous)
		}
	}
	first, err := nameCluster()
	if err != nil {
		return err
	}
	res, err := s.commit(ctx, first)
	if err != nil {
		return err
	}
	return res.Err()
}

func newClusterID() string {
	var id [8]byte
	_, _ = rand.Read(id[:]) // it never fails
	return hex.EncodeToString(id[:])
}

// nameCluster makes the first entry of a log: id and secret of a new cluster.
func nameCluster() ([]byte, error) {
	identity := state.Identity{Cluster: newClusterID()}
	if err := clustersecret.Draw(identity.Secret[:]); err != nil {
		return nil, fmt.Errorf("make the cluster's secret: %w", err)
	}
	return identity.Entry()
}

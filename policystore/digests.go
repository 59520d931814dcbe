package policystore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/policystore/active"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Records and lists store credentials as digests. Readable ones are left by an earlier release, or from before a document
// named its clients by a credential. The leader replaces those, and each node then erases them from its files.

const (
	// hashEvery is how often a node looks whether there is something to hash or to erase.
	hashEvery = time.Second
	// hashedAtOnce is how many clients one log entry hashes.
	hashedAtOnce = 5000
	// erasedKey is the key under which the log keeps the value of [state.State.Hashed] at which it was last rewritten.
	erasedKey = "WeirErased"
)

// hasher returns the Hasher for a change at the leader.
func (s *Store) hasher(policies *policy.Snapshot, known *records.Table) *active.Hasher {
	return active.NewHasher(policies, known, s.isCredential)
}

func (s *Store) isCredential(attribute string) bool {
	return s.cfg.Credential != nil && s.cfg.Credential(attribute)
}

// watchSecrets hashes the stored credentials in each term in which this node leads, and after each change of documents.
func (s *Store) watchSecrets() {
	var doneIn uint64
	var doneFor []*state.Domain
	await.Loop(s.ctx, time.After, hashEvery, func() {
		if !s.Leading() || s.Protocol() < format.MergedGrants {
			condition.End(s.log, &doneFor)
			return
		}
		term, domains := s.Term(), s.applied.Load().Domains
		if term == doneIn && slices.Equal(domains, doneFor) {
			return
		}
		var err error
		for more := true; more && err == nil; {
			more, err = s.hashSome(s.ctx)
		}
		switch {
		case err == nil:
			doneIn, doneFor = term, domains
			condition.End(s.log, &doneFor)
		case s.ctx.Err() == nil && s.Leading() && doneIn != 0:
			s.log.Warn("credentials in records were not hashed, and are tried again", "err", err, condition.Until(&doneFor))
			fallthrough
		default:
			doneIn = 0
		}
	})
}

// hashSome commits one entry that hashes stored credentials. It reports false if there were none.
func (s *Store) hashSome(ctx context.Context) (hashed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	select { // the records must stay as they are until the entry is applied
	case s.propose <- struct{}{}:
		defer func() { <-s.propose }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	st := s.applied.Load()
	if err := s.await(ctx, func() bool { return s.triedVersion() >= st.Version }); err != nil {
		return false, err
	}
	secrets := s.hasher(s.Policies(), st.Records).Stored(hashedAtOnce)
	if secrets == nil {
		return false, nil
	}
	entry, err := state.HashSecretsEntry(secrets)
	if err == nil {
		entry, err = s.worded(entry, func(*state.State) *weirv1.AuditWords {
			return &weirv1.AuditWords{
				Actor: "weir", Action: "records.hash", Object: strings.Join(secrets.GetDomains(), ", "),
				After: fmt.Sprintf("%d clients and %d lists have digests", len(secrets.GetClients()), len(secrets.GetLists())),
			}
		})
	}
	if err != nil {
		return false, err
	}
	res, err := s.commit(ctx, entry)
	if err != nil {
		return false, err
	}
	return true, res.Err()
}

// watchHashed erases credentials from raft's files once the leader has stopped hashing them.
func (s *Store) watchHashed() {
	erased, _ := s.group.disk.GetUint64([]byte(erasedKey)) // without the key, nothing was erased
	seen, failed := uint64(0), false
	await.Loop(s.ctx, time.After, hashEvery, func() {
		hashed := s.applied.Load().Hashed
		settled := hashed == seen
		if seen = hashed; !settled || hashed <= erased {
			return
		}
		switch err := s.eraseLog(hashed); {
		case err == nil:
			erased, failed = hashed, false
			condition.End(s.log, &failed)
			s.log.Info("readable credentials were erased from raft's log; earlier backups still hold them")
		case s.ctx.Err() == nil && !failed:
			failed = true
			s.log.Warn("readable credentials were not erased from raft's log, and that is tried again", "err", err, condition.Until(&failed))
		}
	})
}

// eraseLog replaces all entries and snapshots up to the present state by one snapshot. It writes a new log file, because
// free pages keep old bytes.
func (s *Store) eraseLog(hashed uint64) error {
	g := s.group
	err := s.wait(s.ctx, func() error { return g.raft.Snapshot().Error() })
	if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	covered, err := raftdisk.KeepNewest(g.snapshots, s.cfg.Dir)
	if err != nil {
		return fmt.Errorf("remove old snapshots: %w", err)
	}
	first, err := g.logs.FirstIndex()
	if err == nil && first > 0 && first <= covered {
		err = g.logs.DeleteRange(first, covered)
	}
	if err == nil {
		err = g.disk.Swap(func() (raftdisk.Store, error) { return g.replaceLog(&s.cfg, covered) })
	}
	if err != nil {
		return fmt.Errorf("rewrite %s: %w", s.cfg.Dir.RaftLog(), err)
	}
	return g.disk.SetUint64([]byte(erasedKey), hashed)
}

// replaceLog replaces the file of the log by a copy. It returns the store that is open afterwards, also with an error.
func (g *group) replaceLog(cfg *Config, covered uint64) (raftdisk.Store, error) {
	failed := raftdisk.Replace(raftdisk.Bolt{BoltStore: g.bolt, Dir: cfg.Dir, Mark: g.mark}, covered)
	bolt, err := openBolt(cfg.Dir.RaftLog())
	if err != nil {
		return nil, errors.Join(failed, err)
	}
	g.bolt = bolt
	store, err := g.markLog(cfg)
	return store, errors.Join(failed, err)
}

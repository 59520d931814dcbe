package policystore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

const (
	// leaderWait is how long a change looks for a leader. With the time to ask which voters
	// answer, it fails within 2 s. An election takes a second.
	leaderWait = 1600 * time.Millisecond
	// leaderLoss is the time in which raft mostly notices that its leader is gone; it may take 1.5 s.
	leaderLoss = time.Second
	// followWait is how long a node waits for the log to bring a change that was committed.
	followWait = 3 * time.Second
	// retryEvery is how soon a change is tried again if nothing changed meanwhile.
	retryEvery = 50 * time.Millisecond
)

// ProposeLocal appends an encoded change of policies if this node leads, and returns the
// encoded Result. A refusal is a result, and so is that this node does not lead: nothing
// was appended then. After an error the change may or may not come into force. Tables are
// proposed by the leader alone, with ChangeTable.
func (s *Store) ProposeLocal(ctx context.Context, entry []byte) (result []byte, err error) {
	change, err := state.DecodeChange(entry)
	if err != nil {
		return s.applied.Load().Refuse(state.ErrInvalid, "leader %s: %v", s.cfg.NodeID, err).Encode()
	}
	res, err := s.proposeLocal(ctx, change)
	if errors.Is(err, ErrNotLeader) {
		res, err = s.applied.Load().Refuse(ErrNotLeader, "%v", err), nil
	}
	if err != nil {
		return nil, fmt.Errorf("propose: %w", err)
	}
	return res.Encode()
}

// proposeLocal appends a change if this node leads. ErrNotLeader says that nothing was
// appended.
func (s *Store) proposeLocal(ctx context.Context, asked *Change) (Result, error) {
	if err := s.over(); err != nil {
		return Result{}, err
	}
	if !s.Leading() {
		return Result{}, s.notLeader()
	}
	if refused := s.checkAudit(asked); refused.Err() != nil {
		if made, again := s.applied.Load().Made(asked.ID); again {
			return made, nil
		}
		return refused, nil
	}
	if asked.Note != nil {
		return s.proposeNote(ctx, asked)
	}
	select { // the dry run must hold until the change is applied
	case s.propose <- struct{}{}:
		defer func() { <-s.propose }()
	case <-ctx.Done():
		return Result{}, ctx.Err()
	}
	if made, again := s.applied.Load().Made(asked.ID); again {
		return made, nil
	}
	if err := s.recordProtocol(ctx); err != nil { // so that a new cluster does not refuse its first change
		return Result{}, err
	}
	if refused := s.checkKind(asked.Kind()); refused.Err() != nil {
		return refused, nil
	}
	if refused := s.checkStateless(asked); refused.Err() != nil {
		return refused, nil
	}
	change := *asked
	change.Documents = slices.Clone(asked.Documents)
	refused, err := s.dryRun(ctx, &change)
	if err != nil || refused.Err() != nil {
		return refused, err
	}
	if len(asked.Records) > 0 && len(change.Records) == 0 { // the records are as they were asked to be
		return refused, nil
	}
	if refused := s.checkFollowed(ctx, &change); refused.Err() != nil { // the dry run has named the domains
		return refused, nil
	}
	if change.Principals == nil && change.Regions == nil { // the first policy version must not reset inline counts
		if err := s.pinInlineHash(ctx); err != nil {
			return Result{}, err
		}
	}
	label := s.labelClients(&change)
	entry, err := change.Entry()
	if err == nil {
		entry, err = s.worded(entry, func(st *state.State) *weirv1.AuditWords {
			return changeWords(st, &change, summary{terse: s.cfg.TerseAudit, label: label})
		})
	}
	if err != nil {
		return Result{}, err
	}
	return s.commit(ctx, entry)
}

// Plan says what Apply would do, by what this node has applied. An error in the documents is of
// type document.Problems; ErrStale says that one of the domains changed after if_version.
func (s *Store) Plan(change Change) (plan []document.PlanEntry, warnings []string, err error) {
	if err := s.begin(); err != nil {
		return nil, nil, err
	}
	defer s.work.Done()
	change.Time = s.cfg.Clock.Now()
	return s.compiler.Plan(s.force.Load(), s.applied.Load(), change)
}

// dryRun checks a change at the leader, once all that was committed before is in force. Its result
// carries the refusal if the change must not be appended.
func (s *Store) dryRun(ctx context.Context, change *Change) (Result, error) {
	if err := s.begin(); err != nil {
		return Result{}, err
	}
	defer s.work.Done()
	st := s.applied.Load()
	if err := s.await(ctx, func() bool { return s.triedVersion() >= st.Version }); err != nil {
		return Result{}, err
	}
	change.Time, change.Lead = s.cfg.Clock.Now(), clock.Lead(s.cfg.Clock)
	return s.compiler.DryRun(s.force.Load(), st, change), nil
}

// commit appends an entry to the log and returns its result once it is applied here.
func (s *Store) commit(ctx context.Context, entry []byte) (Result, error) {
	return s.commitThen(ctx, entry, func() {})
}

// commitThen is commit. It calls answered when raft is done with the entry, which may be after ctx has ended, and
// never if the store is closed.
func (s *Store) commitThen(ctx context.Context, entry []byte, answered func()) (Result, error) {
	var res any
	err := s.wait(ctx, func() error {
		defer answered()
		f := s.group.raft.Apply(entry, transportTimeout)
		err := f.Error()
		if err == nil {
			res = f.Response()
			err = s.damage() // the state machine may have skipped the entry
		}
		return err
	})
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return Result{}, s.notLeader()
	case err != nil:
		return Result{}, fmt.Errorf("append to the log: %w", err)
	}
	return res.(Result), nil
}

// wait runs f, which waits for raft, and returns when f or ctx ends. If ctx ends first, the
// goroutine of f goes on; Close waits for it while raft still runs, which ends it.
func (s *Store) wait(ctx context.Context, f func() error) error {
	if err := s.begin(); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() {
		defer s.work.Done()
		done <- f()
	}()
	for {
		news := s.news.Next()
		if err := s.diskError(); err != nil {
			return err
		}
		select {
		case err := <-done:
			return err
		case <-news:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.ctx.Done():
			return ErrClosed
		}
	}
}

// ChangeTable changes members and rows of the table, and returns the epoch of the table after
// it once that is applied here. Rows that changed before stay as they are; ErrStale says that
// the members or the term did, ErrNotLeader that this node does not lead. After any other error the change
// may or may not come into force.
func (s *Store) ChangeTable(ctx context.Context, c *ring.Change) (epoch ring.Epoch, err error) {
	if !s.Leading() {
		return 0, fmt.Errorf("change the table: %w", s.notLeader())
	}
	if len(s.applied.Load().Table.Members) == 0 {
		if err := s.pinInlineHash(ctx); err != nil {
			return 0, err
		}
	}
	entry, err := state.TableEntry(c)
	if err == nil {
		entry, err = s.worded(entry, func(st *state.State) *weirv1.AuditWords { return memberWords(st.Table, c, s.cfg.NodeID) })
	}
	if err != nil {
		return 0, fmt.Errorf("change the table: %w", err)
	}
	res, err := s.commit(ctx, entry)
	if err == nil {
		err = res.Err()
	}
	if errors.Is(err, ErrStale) {
		err = fmt.Errorf("%w: %w", ring.ErrStaleMembers, err)
	}
	if err != nil {
		return 0, fmt.Errorf("change the table: %w", err)
	}
	if err := s.await(ctx, func() bool { return s.Table().Epoch >= res.Epoch }); err != nil {
		return 0, fmt.Errorf("change the table: wait until it is applied: %w", err)
	}
	return res.Epoch, nil
}

// Apply makes documents the policies of their domains, through the leader wherever it is,
// and returns once this node applies the result too. A change that was refused is an error
// that wraps ErrInvalid, ErrStale, ErrSeeded, ErrFollowed or ErrAudit: nothing was changed. Without a
// leader it fails within 2 s with ErrNoLeader; after that and any other error the change may or may
// not have been made. A principal that ctx names becomes the actor.
func (s *Store) Apply(ctx context.Context, change Change) (Result, error) {
	takeCaller(ctx, &change.Origin)
	if err := s.checkByHand(&change).Err(); err != nil {
		return Result{}, fmt.Errorf("apply policies: %w", err)
	}
	return s.apply(ctx, change)
}

// apply is Apply for a change whose actor is settled.
func (s *Store) apply(ctx context.Context, change Change) (Result, error) {
	if _, err := rand.Read(change.ID[:]); err != nil {
		return Result{}, fmt.Errorf("apply policies: make an id for the change: %w", err)
	}
	if err := s.checkAudit(&change).Err(); err != nil {
		return Result{}, fmt.Errorf("apply policies: %w", err)
	}
	res, err := s.applyAnywhere(ctx, &change)
	if err == nil {
		err = res.Err()
	}
	if err != nil {
		return Result{}, fmt.Errorf("apply policies: %w", err)
	}
	if err := s.Follow(ctx, res.PolicyVersion); err != nil {
		return Result{}, fmt.Errorf("apply policies: version %d is committed but not active here yet: %w", res.PolicyVersion, err)
	}
	s.awaitRecord(ctx, res)
	for _, q := range s.Quarantined() {
		if err := s.Policies().Lacking[q.Domain]; err != nil && q.Version == res.PolicyVersion {
			return Result{}, fmt.Errorf("apply policies: version %d is committed, but %w", q.Version, err)
		}
		if q.Version == res.PolicyVersion && change.Rollout == nil { // a rollout reports it by its abort
			return Result{}, fmt.Errorf("apply policies: version %d is committed, but this node keeps the last good document of domain %s: %s", q.Version, q.Domain, q.Reason)
		}
	}
	return res, nil
}

// Follow returns once this node has dealt with a version that was committed. The log has to
// bring it within followWait; compiling may take as long as ctx allows.
func (s *Store) Follow(ctx context.Context, version bucket.PolicyVersion) error {
	soon, cancel := context.WithTimeoutCause(ctx, followWait, ErrLags)
	defer cancel()
	err := s.await(soon, func() bool { return s.applied.Load().Version >= version })
	switch disk := s.diskError(); {
	case err == nil:
		return s.await(ctx, func() bool { return s.triedVersion() >= version })
	case errors.Is(err, ErrClosed):
		return err
	case disk != nil:
		return fmt.Errorf("%w: %w", context.Cause(soon), disk)
	}
	return context.Cause(soon)
}

// applyAnywhere hands a change to the leader, and to the next one if that fails, until one
// answers.
func (s *Store) applyAnywhere(ctx context.Context, change *Change) (Result, error) {
	limit := leaderWait
	if end, ok := ctx.Deadline(); ok { // keep time to find out which voters are missing
		limit = min(limit, max(time.Until(end)-probeTime-retryEvery, time.Until(end)/2))
	}
	since := time.Now() // without a leader
	for {
		if err := s.over(); err != nil {
			return Result{}, err
		}
		news, began := s.news.Next(), time.Now()
		res, err := s.tryLeader(ctx, change)
		if err == nil && !errors.Is(res.Err(), ErrNotLeader) {
			return res, nil
		}
		if err == nil {
			err = res.Err()
		}
		switch cause := ctx.Err(); {
		case cause != nil && errors.Is(err, cause):
			return Result{}, err
		case cause != nil:
			return Result{}, fmt.Errorf("%w: %w: %w", ErrNoLeader, cause, err)
		}
		if disk := s.diskError(); disk != nil { // raft here may not hear of another leader
			return Result{}, fmt.Errorf("%w: %w", ErrNoLeader, disk)
		}
		if time.Since(began) > leaderLoss { // a leader was at work, maybe until just now
			since = time.Now().Add(-leaderLoss)
		}
		left := limit - time.Since(since)
		if left <= 0 {
			return Result{}, s.noLeader(ctx, err)
		}
		again := time.NewTimer(min(left, retryEvery))
		select {
		case <-news:
		case <-again.C:
		case <-ctx.Done():
		}
		again.Stop()
	}
}

// over returns why this store will never make a change again, nil while it can.
func (s *Store) over() error {
	if e := s.foreign.Load(); e != nil {
		return *e
	}
	if s.ctx.Err() != nil {
		return ErrClosed
	}
	return s.damage()
}

// errUnknownLeader is returned by tryLeader if there is no leader to ask.
var errUnknownLeader = errors.New("no leader is known")

// tryLeader has the present leader decide on a change. It gives up when another node
// becomes the leader.
func (s *Store) tryLeader(ctx context.Context, change *Change) (Result, error) {
	if s.Leading() {
		return s.proposeLocal(ctx, change)
	}
	id, _ := s.Leader()
	if id == "" || id == s.cfg.NodeID || s.cfg.Forward == nil {
		return Result{}, errUnknownLeader
	}
	entry, err := change.Entry()
	if err != nil {
		return Result{}, err
	}
	hop, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := make(chan struct{})
	defer close(stop)
	if err := s.begin(); err != nil {
		return Result{}, err
	}
	go func() {
		defer s.work.Done()
		s.watchLeader(id, stop, cancel)
	}()
	raw, err := s.cfg.Forward(hop, id, entry)
	if err != nil {
		if cause := context.Cause(hop); cause != nil {
			err = fmt.Errorf("%w: %w", cause, err)
		}
		return Result{}, fmt.Errorf("hand the change to the leader %s: %w", id, err)
	}
	res, err := state.DecodeResult(raw)
	if err != nil {
		return Result{}, fmt.Errorf("response of the leader %s: %w", id, err)
	}
	return res, nil
}

// watchLeader calls cancel once id does not lead any more or the store closes, and returns
// then or when stop is closed.
func (s *Store) watchLeader(id string, stop <-chan struct{}, cancel context.CancelCauseFunc) {
	for {
		news := s.news.Next()
		if now, _ := s.Leader(); now != id {
			cancel(fmt.Errorf("%s does not lead any more", id))
			return
		}
		select {
		case <-news:
		case <-stop:
			return
		case <-s.ctx.Done():
			cancel(ErrClosed)
			return
		}
	}
}

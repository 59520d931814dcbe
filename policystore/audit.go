package policystore

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ErrAudit is returned for a change that was not made because the audit log of this node or of the leader cannot
// be written.
var ErrAudit = state.ErrAudit

// An AuditLog stores the lines of the audit chain at this node.
type AuditLog interface {
	// Add is given lines in the order of the chain, and again when the log is replayed. It must not block.
	Add(lines []chain.Line)
	// Writable returns why lines cannot be stored, nil while they can.
	Writable() error
	// Flush waits for a short time until the lines that were added are stored.
	Flush(ctx context.Context)
}

// noAuditLog drops all lines.
type noAuditLog struct{}

func (noAuditLog) Add([]chain.Line)      {}
func (noAuditLog) Writable() error       { return nil }
func (noAuditLog) Flush(context.Context) {}

// maxName is how many bytes of a caller's name, credential and address are kept.
const maxName = 256

// takeCaller makes the caller of ctx the author of a change. A principal replaces the actor that the client claimed.
func takeCaller(ctx context.Context, o *Origin) {
	if c := auth.CallerOf(ctx); c != nil {
		o.Actor = cmp.Or(chain.Cut(c.Name, maxName), o.Actor)
		o.Credential, o.Address = chain.Cut(c.Credential, maxName), chain.Cut(c.Address, maxName)
	}
}

// checkAudit refuses a change while this node cannot write its audit log. The seed and the abort of a rollout by
// weir itself go on, since checks depend on them; their records wait in memory.
func (s *Store) checkAudit(c *Change) Result {
	aborts := c.Move.GetMove() == weirv1.RolloutMove_ROLLOUT_MOVE_ABORT && c.Actor == "weir" && c.Address == ""
	if err := s.cfg.Audit.Writable(); err != nil && !c.Seed && !aborts {
		return s.applied.Load().Refuse(ErrAudit, "node %s takes no change while its audit log cannot be written: %s",
			s.cfg.NodeID, chain.Cut(err.Error(), chain.MaxField))
	}
	return Result{}
}

// worded returns an entry with the words of its audit record; words may return nil for none.
func (s *Store) worded(entry []byte, words func(*state.State) *weirv1.AuditWords) ([]byte, error) {
	st := s.applied.Load()
	w := words(st)
	if w == nil {
		return entry, nil
	}
	w.TimeNanos = cmp.Or(w.GetTimeNanos(), s.cfg.Clock.Now())
	for _, text := range []*string{&w.Actor, &w.Action, &w.Object, &w.Before, &w.After, &w.Reason} {
		*text = chain.Cut(*text, chain.MaxField)
	}
	return st.WithWords(entry, w)
}

// Note adds a record to the audit chain for a change that is made outside the log. Of r it takes action, object,
// before, after, reason and outcome, and the actor unless ctx has a principal. It takes no policy version and does
// not wait for other changes. Unless awaitLeader is set, it fails at once if no leader is known.
//
// An error that wraps ErrAudit says that an audit log cannot be written. After any other error the record may or may not have been made.
func (s *Store) Note(ctx context.Context, r chain.Record, awaitLeader bool) error {
	o := Origin{Actor: r.Actor}
	takeCaller(ctx, &o)
	if _, err := rand.Read(o.ID[:]); err != nil {
		return fmt.Errorf("make an id for the record: %w", err)
	}
	cut := func(text string) string { return chain.Cut(text, chain.MaxField) }
	change := &Change{Note: &weirv1.AuditWords{
		ChangeId: o.ID[:], Actor: cut(o.Actor), Credential: o.Credential, Address: o.Address, Action: cut(r.Action), Object: cut(r.Object),
		Before: cut(r.Before), After: cut(r.After), Reason: cut(r.Reason), Outcome: cut(r.Outcome),
	}}
	if err := s.checkAudit(change).Err(); err != nil {
		return err
	}
	if id, _ := s.Leader(); id == "" && !awaitLeader {
		return ErrNoLeader
	}
	giveBack, err := s.takeToken(ctx, s.noting)
	if err != nil {
		return err
	}
	res, err := s.applyAnywhere(ctx, change)
	giveBack()
	err = cmp.Or(err, res.Err())
	if err == nil {
		s.awaitRecord(ctx, res)
	}
	return err
}

// maxNotes is how many notes a node hands to the leader at a time, and the leader to raft: one message to the followers,
// and the next. Pings, changes and failovers take the same ways, and would wait behind all further ones.
const maxNotes = 2 * batch

// takeToken waits for room among tokens, and returns what gives it back.
func (s *Store) takeToken(ctx context.Context, tokens chan struct{}) (giveBack func(), err error) {
	select {
	case tokens <- struct{}{}:
		return func() { <-tokens }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("more records come than the log can take: %w", ctx.Err())
	case <-s.ctx.Done():
		return nil, ErrClosed
	}
}

// proposeNote appends a note at the leader.
func (s *Store) proposeNote(ctx context.Context, note *Change) (Result, error) {
	answered, err := s.takeToken(ctx, s.notes)
	if err != nil {
		return Result{}, err
	}
	words := proto.CloneOf(note.Note)
	words.TimeNanos = s.cfg.Clock.Now()
	if s.cfg.TerseAudit && words.GetAction() == "keys.reset" {
		words.After = "fresh" // without the names of policies
	}
	entry, err := s.applied.Load().NoteEntry(words)
	if err != nil {
		answered()
		return Result{}, err
	}
	return s.commitThen(ctx, entry, answered)
}

// recordWait is how long a change that was committed waits for the log to bring its record to this node.
const recordWait = 250 * time.Millisecond

// awaitRecord waits for a short time until this node has stored the record of a change, so that its author finds it.
func (s *Store) awaitRecord(ctx context.Context, res Result) {
	soon, cancel := context.WithTimeout(ctx, recordWait)
	defer cancel()
	if s.await(soon, func() bool { return s.applied.Load().Index >= res.Index }) == nil {
		s.cfg.Audit.Flush(ctx)
	}
}

// AuditHead returns the end of the audit chain, as far as this node knows it.
func (s *Store) AuditHead() chain.Head {
	head, saved := s.applied.Load().Audit.Head(), s.force.Load().State.Audit.Head()
	if saved.Index > head.Index { // the log is not replayed yet
		return saved
	}
	return head
}

// recordOffline adds the record of a command that has rewritten a state in a data directory.
func recordOffline(st *state.State, action, nodeID string) {
	if st.Audit != nil {
		st.Audit = st.Audit.With(&chain.Record{
			Index: st.Index, Time: time.Unix(0, clock.NewSystem().Now()), Actor: nodeID, Action: action, Object: st.Identity.Cluster,
			After: fmt.Sprintf("the only voter is %s, at policy version %d", nodeID, st.Version), Outcome: "ok",
		})
	}
}

package policystore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime/debug"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// A machine is a Store as raft's state machine: raft calls it from one goroutine. It
// stores bytes; deliver and activate make tables and policies of them.
type machine Store

var _ raft.FSM = (*machine)(nil)

// Apply applies one entry and returns its state.Result. raft applies without
// recover, and again on replay: an entry that panicked here would stop every node for
// good. It is skipped instead.
func (m *machine) Apply(entry *raft.Log) (result any) {
	if (*Store)(m).damage() != nil {
		return nil // an earlier entry may be missing
	}
	before := m.applied.Load()
	defer func() {
		if r := recover(); r != nil {
			m.quarantined.Add(1)
			m.log.Error("log entry quarantined: applying it panicked", "index", entry.Index, "panic", r, "stack", string(debug.Stack()),
				condition.Event)
			result = before.Refuse(state.ErrQuarantined, "entry %d broke the state machine and was skipped: %v", entry.Index, r)
		}
	}()
	after, res := before.Apply(state.Position{Index: entry.Index, Term: entry.Term}, entry.Data)
	if err := res.Err(); errors.Is(err, state.ErrUnknown) {
		m.log.Warn("log entry skipped", "index", entry.Index, "reason", err, condition.Event)
	}
	if after.Version > before.Version && res.Err() == nil {
		m.changes.WithLabelValues(weirv1.Word(after.History[len(after.History)-1].Kind)).Inc()
		(*Store)(m).tellChange(before, after)
	}
	m.publish(before, after)
	return res
}

// publish makes a state the applied one and passes on what is new in it.
func (m *machine) publish(before, after *state.State) {
	ours := (*Store)(m).ours(after.Identity)
	if ours && after.Audit != before.Audit { // first, so that the lines of all that is applied can be read
		m.cfg.Audit.Add(after.Audit.Since(before.Audit.Head().Index))
	}
	m.applied.Store(after)
	if !ours {
		return // nothing of another cluster comes in force
	}
	if after.Principals != before.Principals {
		(*Store)(m).usePrincipals(after.Principals)
	}
	(*Store)(m).useRegions(after.Regions)
	if after.Protocol > m.protocol.Load() {
		m.protocol.Store(after.Protocol)
		broadcast.Notify(m.unsaved)
	}
	if after.Table != before.Table {
		m.tables <- after.Table // deliver receives until raft is down
	}
	changed := after.Version != before.Version || after.Hashed != before.Hashed || after.InlineHash != before.InlineHash
	if changed || (!before.Founded() && after.Founded()) {
		broadcast.Notify(m.recompile)
		broadcast.Notify(m.unsaved)
	}
	m.news.Send()
}

// Snapshot returns the state of now, which no later entry changes.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	if err := (*Store)(m).damage(); err != nil {
		return nil, err
	}
	return snapshot{m.applied.Load()}, nil
}

// Restore replaces the state by one that Snapshot wrote, here or at the leader.
func (m *machine) Restore(from io.ReadCloser) error {
	defer func() { _ = from.Close() }()
	var b bytes.Buffer
	if _, err := io.Copy(&b, from); err != nil {
		return fmt.Errorf("read a snapshot of the log: %w", err)
	}
	st, err := state.Decode(b.Bytes())
	if err != nil {
		return fmt.Errorf("read a snapshot of the log: %w", err)
	}
	before := m.applied.Load()
	if before.Founded() && before.Identity != st.Identity {
		return fmt.Errorf("refuse a snapshot of cluster %s: this node belongs to %s", st.Identity.Name(), before.Identity.Name())
	}
	m.publish(before, st)
	return nil
}

// A snapshot is an immutable state on its way to disk or to a node that lags.
type snapshot struct{ state *state.State }

// Persist writes the state down.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	b, err := s.state.Encode()
	if err == nil {
		_, err = sink.Write(b)
	}
	if err != nil {
		_ = sink.Cancel() // the first error says more
		return fmt.Errorf("write a snapshot of the log: %w", err)
	}
	return sink.Close()
}

// Release does nothing: a state holds only memory.
func (s snapshot) Release() {}

// stale reports whether a table is no newer than the one delivered: the log replays
// tables that the last-good bundle has overtaken.
func stale(t, delivered *ring.Table) bool { return t.Epoch <= delivered.Epoch }

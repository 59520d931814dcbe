package state

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/security/audit/chain"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of the lines that a state keeps. The newest is always kept.
const (
	maxTail      = 256
	maxTailBytes = 256 << 10
)

// An Audit is the end of the audit chain. It is immutable; nil is a chain that has not begun, or whose end
// this node does not know yet.
type Audit struct {
	head     chain.Head
	tail     []chain.Line // the newest is the last
	recorded []ID         // the newest changes; those that were refused have their first bit flipped
}

// Head returns the end of the chain.
func (a *Audit) Head() chain.Head {
	if a == nil {
		return chain.Head{Hash: chain.Origin}
	}
	return a.head
}

// Since returns those of the newest lines whose index is higher than index. The caller must not change them.
func (a *Audit) Since(index uint64) []chain.Line {
	if a == nil {
		return nil
	}
	i := len(a.tail)
	for i > 0 && a.tail[i-1].Index > index {
		i--
	}
	return a.tail[i:]
}

// Bare returns the chain without its lines.
func (a *Audit) Bare() *Audit {
	if a == nil {
		return nil
	}
	return &Audit{head: a.head}
}

// With returns the chain with one more record.
func (a *Audit) With(r *chain.Record) *Audit {
	head := a.Head()
	line := r.Line(head.Hash)
	tail := a.Since(0)
	first, size := len(tail), len(line.Text)
	for first > 0 && len(tail)-first < maxTail-1 && size+len(tail[first-1].Text) <= maxTailBytes {
		first--
		size += len(tail[first].Text)
	}
	next := &Audit{
		head: chain.Head{Index: line.Index, Hash: line.Hash, Records: head.Records + 1},
		tail: slices.Concat(tail[first:], []chain.Line{line}),
	}
	if a != nil {
		next.recorded = a.recorded
	}
	return next
}

// WithWords returns an entry that is recorded in these words. st is the leader's newest state.
func (st *State) WithWords(entry []byte, words *weirv1.AuditWords) ([]byte, error) {
	words = proto.CloneOf(words)
	words.Base = st.auditHead()
	more, err := encode(&weirv1.Command{Audit: words})
	return slices.Concat(entry, more), err // messages that follow each other are read as one
}

func (st *State) auditHead() *weirv1.AuditHead {
	head := st.Audit.Head()
	return &weirv1.AuditHead{AsOf: st.Index, Index: head.Index, Hash: head.Hash, Records: head.Records}
}

func headOf(m *weirv1.AuditHead) chain.Head {
	return chain.Head{Index: m.GetIndex(), Hash: m.GetHash(), Records: m.GetRecords()}
}

// auditAfter returns the chain after the entry at index, which st has not applied. Every release must compute
// the same here.
//
// A node that applied entries while it ran release 6bfe06e does not know the head. It takes the leader's, from
// the first entry before which no record can have come between.
func (st *State) auditAfter(index uint64, w *weirv1.AuditWords, res Result) *Audit {
	a, base := st.Audit, w.GetBase()
	switch {
	case base == nil:
		return a
	case a == nil && base.GetRecords() > 0 && base.GetAsOf() < st.Index:
		return nil
	case a == nil, base.GetAsOf() >= a.head.Index && headOf(base) != a.head:
		a = &Audit{head: headOf(base)}
	}
	var id ID
	copy(id[:], w.GetChangeId())
	named, outcome := id != ID{}, w.GetOutcome()
	switch {
	case res.Err() != nil:
		id[0], outcome = id[0]^0x80, "refused" // the same change may still be made at its next try
	case outcome == "":
		outcome = "ok"
	}
	if named && slices.Contains(a.recorded, id) {
		return a
	}
	a = a.With(&chain.Record{
		Index: index, Time: time.Unix(0, w.GetTimeNanos()), Actor: w.GetActor(), Credential: w.GetCredential(), Address: w.GetAddress(),
		Action: w.GetAction(), Object: w.GetObject(), Before: w.GetBefore(), After: w.GetAfter(), Reason: w.GetReason(), Outcome: outcome,
	})
	if named {
		a.recorded = slices.Concat(a.recorded[max(0, len(a.recorded)-maxAgain+1):], []ID{id})
	}
	return a
}

func (st *State) storedAudit() *weirv1.StoredAudit {
	m := &weirv1.StoredAudit{Head: st.auditHead()}
	for _, line := range st.Audit.tail {
		m.Lines = append(m.Lines, line.Text)
	}
	for _, id := range st.Audit.recorded {
		m.Recorded = append(m.Recorded, id[:]...)
	}
	return m
}

// addAudit adds a snapshot's record of the chain. It ignores one that release 6bfe06e has carried along while it
// applied further entries.
func (st *State) addAudit(payload []byte) error {
	var m weirv1.StoredAudit
	if err := proto.Unmarshal(payload, &m); err != nil {
		return err
	}
	if len(m.GetRecorded())%len(ID{}) != 0 {
		return errDamaged
	}
	if m.GetHead().GetAsOf() != st.Index {
		return nil
	}
	a := &Audit{head: headOf(m.GetHead())}
	for _, text := range m.GetLines() {
		line, _, err := chain.Parse(text)
		if err != nil {
			return err
		}
		a.tail = append(a.tail, line)
	}
	for id := range slices.Chunk(m.GetRecorded(), len(ID{})) {
		a.recorded = append(a.recorded, ID(id))
	}
	st.Audit = a
	return nil
}

// NoteEntry returns an entry that only adds a record. It has no origin, so it takes no policy version.
func (st *State) NoteEntry(words *weirv1.AuditWords) ([]byte, error) {
	entry, err := encode(noteCommand(nil))
	if err != nil {
		return nil, err
	}
	return st.WithWords(entry, words)
}

func noteCommand(words *weirv1.AuditWords) *weirv1.Command {
	return &weirv1.Command{Kind: &weirv1.Command_Note{Note: &weirv1.AuditNote{}}, Audit: words}
}

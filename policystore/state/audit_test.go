package state

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func applyNext(st *State, entry []byte) *State {
	st, _ = st.Apply(Position{Index: st.Index + 1}, entry)
	return st
}

func noteAt(t *testing.T, leader *State, id byte) []byte {
	return must(t)(leader.NoteEntry(&weirv1.AuditWords{ChangeId: []byte{1, id}, Action: "keys.reset", Outcome: "accepted"}))
}

func readAgain(t *testing.T, st *State) *State {
	read, err := Decode(must(t)(st.Encode()))
	if err != nil {
		t.Fatal(err)
	}
	return read
}

func TestAChangeIsOneRecordWithItsOutcome(t *testing.T) {
	st, _ := run(initEntry(t, "c"))
	c := change(text("shop", "a"))
	c.ID, c.IfVersion = ID{9}, new(bucket.PolicyVersion(5))
	words := &weirv1.AuditWords{ChangeId: c.ID[:], Action: "policies.apply"}
	stale := must(t)(st.WithWords(changeEntry(t, c), words))
	c.IfVersion = nil
	good, note := must(t)(st.WithWords(changeEntry(t, c), words)), noteAt(t, st, 1)
	for _, entry := range [][]byte{stale, stale, good, note, good, note} {
		st = readAgain(t, applyNext(st, entry))
	}
	lines := st.Audit.Since(0)
	if len(lines) != 3 || st.Version != 1 || st.Audit.Head().Records != 3 {
		t.Fatalf("policy version %d with the lines %v, want version 1 and 3 lines", st.Version, lines)
	}
	for i, outcome := range []string{"refused", "ok", "accepted"} {
		if !strings.Contains(lines[i].Text, `"outcome":"`+outcome+`"`) || i > 0 && lines[i].Prev != lines[i-1].Hash {
			t.Errorf("line %d = %s, want the outcome %s behind the line before it", i, lines[i].Text, outcome)
		}
	}
}

func TestTheStateKeepsABoundedTail(t *testing.T) {
	st, _ := run(initEntry(t, "c"))
	for range maxTail + 10 {
		st = applyNext(st, must(t)(st.NoteEntry(&weirv1.AuditWords{})))
	}
	if got := len(st.Audit.Since(0)); got != maxTail || st.Audit.Head().Records != maxTail+10 {
		t.Errorf("%d lines of %d records, want %d", got, st.Audit.Head().Records, maxTail)
	}
}

// Release 6bfe06e carries the record of the chain along in its snapshots, and does not advance it.
func TestANodeThatMissedRecordsTakesTheLeadersHead(t *testing.T) {
	leader, _ := run(initEntry(t, "c"))
	leader = applyNext(leader, noteAt(t, leader, 1))
	carried := must(t)(proto.Marshal(leader.storedAudit()))
	missed, concurrent := noteAt(t, leader, 2), noteAt(t, leader, 3)
	leader = applyNext(leader, missed)
	old := *leader
	old.Audit, old.foreign = nil, []record{{recordAudit, carried}}
	old.Unknown = []Entry{{Index: leader.Index, Raw: missed}}

	upgraded := applyNext(readAgain(t, &old), concurrent)
	leader = applyNext(leader, concurrent)
	if upgraded.Audit != nil {
		t.Fatalf("the upgraded node computes a chain of its own: %v", upgraded.Audit.Head())
	}
	next := noteAt(t, leader, 4)
	if got, want := applyNext(upgraded, next).Audit.Head(), applyNext(leader, next).Audit.Head(); got != want || want.Records != 4 {
		t.Errorf("head = %v, the leader's is %v, want both of 4 records", got, want)
	}
}

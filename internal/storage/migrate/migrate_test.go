package migrate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Package compat opens directories that 0215ba2 wrote. These tests have the cases that a running cluster
// rarely makes.

var identity = &weirv1.InitCluster{ClusterId: "c1", Secret: []byte("0123456789abcdef")}

func field(number protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
}

func encoded(m proto.Message) []byte {
	b, _ := proto.Marshal(m) // all strings are ASCII
	return b
}

// policies returns a command of 0215ba2. A negative ifVersion stands for none.
func policies(domain, text string, ifVersion int) []byte {
	c := field(1, encoded(&weirv1.Document{Domain: domain, Text: text}))
	if ifVersion >= 0 {
		c = protowire.AppendVarint(protowire.AppendTag(c, 2, protowire.VarintType), uint64(ifVersion))
	}
	return field(commandPolicies, c)
}

// replay applies commands of 0215ba2 to a new cluster.
func replay(t *testing.T, commands ...[]byte) *state.State {
	t.Helper()
	st := state.New()
	for i, command := range append([][]byte{field(commandInit, encoded(identity))}, commands...) {
		entry, err := translateCommand(st, command)
		if err != nil {
			t.Fatal(err)
		}
		if entry != nil {
			st, _ = st.Apply(state.Position{Index: uint64(i + 1)}, entry)
		}
	}
	return st
}

// state0 returns a state of 0215ba2 at a version, with documents and changes whose texts were left out.
func state0(version uint64, documents []*weirv1.Document, history ...*weirv1.Document) []byte {
	b := []byte(state0Line)
	record := func(kind byte, payload []byte) { b = protowire.AppendBytes(append(b, kind), payload) }
	record(recordPosition, binary.BigEndian.AppendUint64(nil, 2000))
	record(recordIdentity, encoded(identity))
	record(recordVersion, encoded(&weirv1.CommandResult{PolicyVersion: version}))
	for _, d := range documents {
		record(recordDocument, encoded(d))
	}
	for _, d := range history {
		record(recordChange, field(1, encoded(d)))
	}
	return sealed(b)
}

func sealed(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

// Entries that 0215ba2 refused or ignored take no version. Its if_version was that of the whole cluster.
func TestEntriesDoWhatTheyDid(t *testing.T) {
	st := replay(t,
		policies("a", "one", 0),
		policies("b", "refused, although b has not changed", 0),
		policies("a", "one", -1),
		policies("never", "", -1),
		field(commandTable, nil),
		policies("b", "two", 1),
	)
	docs, err := st.Documents()
	got := fmt.Sprint(st.Version, " ", len(st.History))
	for _, d := range docs {
		got += fmt.Sprintf(" %s@%d=%s", d.Domain, d.Version, d.Text)
	}
	if want := "2 2 a@1=one b@2=two"; got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// One node has the whole log, and another a snapshot that knows nothing of a domain that was emptied. They have
// one hash and give the same answer to a change, also after their next snapshots.
func TestEmptiedDomainDividesNoCluster(t *testing.T) {
	byLog := replay(t, policies("gone", "one", -1), policies("gone", "", -1), policies("shop", "three", -1))
	bySnapshot, err := decodeState0(state0(3, []*weirv1.Document{{Domain: "shop", Text: "three", Version: 3}}))
	if err != nil {
		t.Fatal(err)
	}
	again := &state.Change{Origin: state.Origin{IfVersion: new(bucket.PolicyVersion(0))}, Documents: []state.Document{{Domain: "gone"}}}
	for name, st := range map[string]*state.State{"log": byLog, "snapshot": bySnapshot} {
		raw, err := st.Encode()
		if err == nil {
			st, err = state.Decode(raw)
		}
		if err != nil {
			t.Fatal(err)
		}
		if refused := st.Check(again).Err(); st.Hash() != bySnapshot.Hash() || refused != nil {
			t.Errorf("by the %s: hash %s, and a change gives %v; want %s and no error", name, st.Hash(), refused, bySnapshot.Hash())
		}
	}
}

func TestAbortedRolloutOfAnEmptiedDomain(t *testing.T) {
	byLog := replay(t, policies("gone", "one", -1), policies("gone", "", -1))
	bySnapshot, err := decodeState0(state0(2, nil))
	if err != nil {
		t.Fatal(err)
	}
	hashAfterAbort := func(st *state.State) string {
		apply := func(c *state.Change) {
			entry, err := c.Entry()
			var res state.Result
			if st, res = st.Apply(state.Position{Index: st.Index + 1}, entry); err != nil || res.Err() != nil {
				t.Fatal(err, res.Err())
			}
		}
		apply(&state.Change{
			Documents: []state.Document{{Domain: "gone", Text: "two"}}, Rollout: &weirv1.RolloutTerms{Stages: []uint32{25, 100}},
		})
		apply(&state.Change{Move: &weirv1.MoveRollout{Move: weirv1.RolloutMove_ROLLOUT_MOVE_ABORT, Seen: st.Rollout("gone").GetRollout()}})
		return st.Hash()
	}
	if a, b := hashAfterAbort(byLog), hashAfterAbort(bySnapshot); a != b {
		t.Errorf("the hash is %s by the log and %s by the snapshot", a, b)
	}
}

// A text that the snapshot does not have is not kept; it is never taken for an empty domain.
func TestEarlierTextsOfASnapshot(t *testing.T) {
	documents := []*weirv1.Document{{Domain: "a", Text: "x", Version: 9}, {Domain: "b", Text: "y", Version: 3}}
	st, err := decodeState0(state0(9, documents, &weirv1.Document{Domain: "a", Version: 8}, &weirv1.Document{Domain: "a", Version: 9}))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		domain  string
		version bucket.PolicyVersion
		want    error
	}{{"a", 9, nil}, {"a", 8, state.ErrNotKept}, {"a", 1, state.ErrNotKept}, {"b", 3, nil}, {"b", 2, state.ErrNotKept}} {
		if text, err := st.Domain(tt.domain).At(tt.version); !errors.Is(err, tt.want) || err == nil && text == nil {
			t.Errorf("%s at version %d: %v, %v; want the error %v", tt.domain, tt.version, text, err, tt.want)
		}
	}
}

func TestDamagedState(t *testing.T) {
	whole := state0(1, []*weirv1.Document{{Domain: "a", Text: "x", Version: 1}})
	for at := len(state0Head); at < len(whole); at++ {
		flipped := append([]byte(nil), whole...)
		flipped[at] ^= 1
		for what, b := range map[string][]byte{"changed": flipped, "cut": whole[:at]} {
			if _, err := migrateState(b); !errtest.Contains(err, "damaged or cut short") {
				t.Errorf("a state that is %s at byte %d is migrated, or the error is wrong: %v", what, at, err)
			}
		}
	}
}

// Whatever is migrated without an error can be read.
func FuzzState(f *testing.F) {
	whole := state0(2, []*weirv1.Document{{Domain: "a", Text: "x", Version: 1}}, &weirv1.Document{Domain: "b", Version: 2})
	f.Add(whole[len(state0Head) : len(whole)-crc32.Size])
	f.Fuzz(func(t *testing.T, records []byte) {
		migrated, err := migrateState(sealed(append([]byte(state0Head), records...)))
		if err != nil {
			return
		}
		if _, err := state.Decode(migrated); err != nil {
			t.Error(err)
		}
	})
}

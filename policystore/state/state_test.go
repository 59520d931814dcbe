package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/test/errtest"
	_ "github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

func initEntry(t testing.TB, id string) []byte {
	return must(t)(Identity{Cluster: id, Secret: policy.Secret{7}}.Entry())
}

// tableEntry returns the entry by which members become those of a table.
func tableEntry(t testing.TB, from *ring.Table, members []ring.Member) []byte {
	return must(t)(TableEntry(from.Next(members, ring.Place(members), ring.Avoid{}).Change))
}

func changeEntry(t testing.TB, c *Change) []byte { return must(t)(c.Entry()) }

func must(t testing.TB) func([]byte, error) []byte {
	return func(b []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
}

func text(domain, content string) Document { return Document{Domain: domain, Text: content} }

func change(docs ...Document) *Change {
	return &Change{Documents: docs, Origin: Origin{Actor: "ann", Reason: "test"}}
}

func members(ids ...string) []ring.Member {
	var ms []ring.Member
	for _, id := range ids {
		ms = append(ms, ring.Member{ID: id, Boot: 1, State: ring.Up, PeerAddr: id + ":1"})
	}
	return ms
}

// run applies entries from index 1 on and returns the state and the last result.
func run(entries ...[]byte) (*State, Result) {
	st, res := New(), Result{}
	for i, e := range entries {
		st, res = st.Apply(Position{Index: uint64(i + 1)}, e)
	}
	return st, res
}

func TestVersions(t *testing.T) {
	founded := initEntry(t, "c1")
	a, b, gone := text("a", "1"), text("b", "2"), text("a", "")
	pol := func(docs ...Document) []byte { return changeEntry(t, change(docs...)) }
	cas := func(v bucket.PolicyVersion, docs ...Document) []byte {
		c := change(docs...)
		c.IfVersion = &v
		return changeEntry(t, c)
	}
	seed := func(docs ...Document) []byte {
		c := change(docs...)
		c.Seed = true
		return changeEntry(t, c)
	}
	again := func(v bucket.PolicyVersion, docs ...Document) []byte { // a change with an id
		c := change(docs...)
		c.ID, c.IfVersion = ID{1}, &v
		return changeEntry(t, c)
	}
	for _, tt := range []struct {
		name    string
		entries [][]byte
		version bucket.PolicyVersion
		err     error
		docs    string // domain@version, sorted
	}{
		{"first", [][]byte{founded, pol(a)}, 1, nil, "a@1"},
		{"before the cluster has a name", [][]byte{pol(a)}, 0, ErrIdentity, ""},
		{"named twice", [][]byte{founded, initEntry(t, "c2")}, 0, ErrIdentity, ""},
		{"two at once, any order", [][]byte{founded, pol(b, a)}, 1, nil, "a@1 b@1"},
		{"others stay", [][]byte{founded, pol(a), pol(b)}, 2, nil, "a@1 b@2"},
		{"the same again", [][]byte{founded, pol(a), pol(a)}, 1, nil, "a@1"},
		{"half of it the same", [][]byte{founded, pol(a), pol(a, b)}, 2, nil, "a@1 b@2"},
		{"emptied", [][]byte{founded, pol(a, b), pol(gone)}, 2, nil, "b@1"},
		{"emptied though empty", [][]byte{founded, pol(b), pol(gone)}, 1, nil, "b@1"},
		{"if current", [][]byte{founded, pol(a), cas(1, b)}, 2, nil, "a@1 b@2"},
		{"if other domains changed", [][]byte{founded, pol(a), pol(b), cas(1, text("a", "3"))}, 3, nil, "a@3 b@2"},
		{"if the domain changed", [][]byte{founded, pol(a), pol(b), cas(1, gone, text("b", "3"))}, 2, ErrStale, "a@1 b@2"},
		{"if the domain was emptied", [][]byte{founded, pol(a), pol(gone), cas(1, a)}, 2, ErrStale, ""},
		{"of a version to come", [][]byte{founded, pol(a), cas(2, b)}, 1, ErrStale, "a@1"},
		{"if nothing was ever applied", [][]byte{founded, cas(0, b)}, 1, nil, "b@1"},
		{"if the domain never had policies, but it had", [][]byte{founded, pol(a), cas(0, a)}, 1, ErrStale, "a@1"},
		{"proposed twice", [][]byte{founded, pol(a), again(1, b), again(1, b)}, 2, nil, "a@1 b@2"},
		{"proposed twice, another change between", [][]byte{founded, pol(a), again(1, b), pol(gone), again(1, b)}, 3, nil, "b@2"},
		{"seed", [][]byte{founded, seed(a)}, 1, nil, "a@1"},
		{"seed twice", [][]byte{founded, seed(a), seed(b)}, 1, ErrSeeded, "a@1"},
		{"seed after all was emptied", [][]byte{founded, pol(a), pol(gone), seed(b)}, 2, ErrSeeded, ""},
		{"a domain twice", [][]byte{founded, pol(a, a)}, 0, ErrInvalid, ""},
		{"no domain", [][]byte{founded, pol(text("", "1"))}, 0, ErrInvalid, ""},
		{"unknown kind", [][]byte{founded, pol(a), nil}, 1, ErrUnknown, "a@1"},
		{"of a newer version", [][]byte{founded, pol(a), {0xa2, 0x06, 0x01, 0x41}}, 1, ErrUnknown, "a@1"},
		{"nonsense", [][]byte{founded, pol(a), {0xff}}, 1, ErrInvalid, "a@1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st, res := run(tt.entries...)
			var docs []string
			for _, d := range st.Domains {
				if newest := d.Newest(); !newest.Text.Empty() {
					docs = append(docs, fmt.Sprintf("%s@%d", d.Name, newest.Version))
				}
			}
			if got := strings.Join(docs, " "); got != tt.docs || st.Version != tt.version || !errors.Is(res.Err(), tt.err) {
				t.Errorf("documents %q at version %d, error %v; want %q at %d with %v", got, st.Version, res.Err(), tt.docs, tt.version, tt.err)
			}
			if len(st.History) != int(st.Version) {
				t.Errorf("%d revisions at version %d", len(st.History), st.Version)
			}
			sent := must(t)(res.Encode())
			if got, err := DecodeResult(sent); err != nil || got != res || !errors.Is(got.Err(), tt.err) {
				t.Errorf("sent as %v, received as %v (%v)", res, got, err)
			}
		})
	}
}

func TestStatesAreImmutable(t *testing.T) {
	st, _ := run(initEntry(t, "c"), changeEntry(t, change(text("a", "1"), text("b", "1"))), tableEntry(t, ring.Empty(0), members("n1")))
	before, err := st.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range [][]byte{
		changeEntry(t, change(text("a", ""), text("b", "2"), text("aa", "3"))),
		tableEntry(t, st.Table, members("n1", "n2")),
	} {
		st.Apply(Position{Index: 4}, e)
	}
	if after, err := st.Encode(); err != nil || !bytes.Equal(after, before) {
		t.Errorf("applying to a state changed it (%v)", err)
	}
}

func TestHistoryOfPoliciesOutlastsOtherChanges(t *testing.T) {
	for protocol, want := range map[uint32]bucket.PolicyVersion{format.KeptRevisions - 1: 3, format.KeptRevisions: 1} {
		st, _ := run(initEntry(t, "c"), must(t)(ProtocolEntry(protocol)), changeEntry(t, change(text("shop", "1"))))
		for st.Version < maxHistory {
			st.Version++
			st.History = append(st.History, &Revision{Version: st.Version, Kind: weirv1.ChangeKind_CHANGE_KIND_CLIENTS, Domains: []string{"shop"}})
		}
		for i := range 2 {
			st, _ = st.Apply(Position{Index: uint64(i + 4)}, changeEntry(t, change(text("blog", fmt.Sprint(i)))))
		}
		if len(st.History) != maxHistory || st.History[0].Version != want || st.History[1].Version != 4 {
			t.Errorf("protocol %d: %d changes that begin with versions %d and %d, want %d and 4",
				protocol, len(st.History), st.History[0].Version, st.History[1].Version, want)
		}
	}
}

func TestHistoryIsBounded(t *testing.T) {
	st, _ := run(initEntry(t, "c"))
	const earlier, changes = maxHistory - 200, maxHistory + 3
	st.Version = earlier
	for i := range earlier {
		st.History = append(st.History, &Revision{Version: bucket.PolicyVersion(i + 1), Domains: []string{"gone"}})
	}
	entries := [][]byte{changeEntry(t, change(text("a", "0"))), changeEntry(t, change(text("a", "1")))}
	for i := range changes - earlier {
		st, _ = st.Apply(Position{Index: uint64(i + 2)}, entries[i%2])
	}
	if n := len(st.History); n != maxHistory {
		t.Fatalf("%d changes remembered, want %d", n, maxHistory)
	}
	if last := st.History[maxHistory-1]; last.Version != changes || last.Actor != "ann" || last.Reason != "test" || !slices.Equal(last.Domains, []string{"a"}) {
		t.Errorf("the newest is %+v, want version %d by ann", last, changes)
	}
	for i, want := range map[int]bool{0: false, maxHistory - maxTexts - 1: false, maxHistory - maxTexts: true, maxHistory - 1: true} {
		if got := st.TextKept(st.History[i]); got != want {
			t.Errorf("text of version %d kept: %t, want %t", st.History[i].Version, got, want)
		}
	}
}

// Each text can be had as it was written, until it is dropped; then that is said.
func TestTextsOfVersions(t *testing.T) {
	st, _ := run(initEntry(t, "c"))
	for i := range maxTexts + 10 { // versions from 1 on
		st, _ = st.Apply(Position{Index: uint64(i + 2)}, changeEntry(t, change(text("a", fmt.Sprint("text ", i+1)))))
	}
	st, _ = st.Apply(Position{Index: 1000}, changeEntry(t, change(text("b", "other"))))
	st, _ = st.Apply(Position{Index: 1001}, changeEntry(t, change(text("a", ""))))
	d := st.Domain("a")
	for version, want := range map[uint64]string{12: "text 12", 110: "text 110", 111: "text 110", 112: "", 0: "none"} {
		got, err := d.At(bucket.PolicyVersion(version))
		if err != nil {
			t.Errorf("version %d: %v", version, err)
			continue
		}
		if want == "none" {
			if got != nil {
				t.Errorf("version %d: %v, want none", version, got)
			}
			continue
		}
		if text, err := got.Text.Unpack(); text != want || err != nil {
			t.Errorf("version %d: %q, %v, want %q", version, text, err, want)
		}
	}
	if _, err := d.At(11); !errors.Is(err, ErrNotKept) {
		t.Errorf("a text that was dropped: %v, want ErrNotKept", err)
	}
	if got, err := st.Domain("b").At(5); got != nil || err != nil {
		t.Errorf("before the domain's first text: %v, %v, want none", got, err)
	}
}

// The newest text of a domain is never dropped, the oldest of all goes first.
func TestTextsHaveABudget(t *testing.T) {
	st, _ := run(initEntry(t, "c"))
	for i := range 24 {
		packed := bytes.Repeat([]byte{byte(i)}, 3<<20)
		change := &weirv1.ChangePolicies{Documents: []*weirv1.StoredDocument{{Domain: fmt.Sprint("d", i%2), Packed: packed}}}
		st, _ = st.Apply(Position{Index: uint64(i + 2)}, must(t)(encode(&weirv1.Command{Kind: &weirv1.Command_Policies{Policies: change}, Origin: &weirv1.Origin{}})))
	}
	total := 0
	for _, d := range st.Domains {
		for _, v := range d.Texts {
			total += v.Text.Size()
		}
		if d.Newest().Text.Empty() || d.Dropped == 0 || d.Dropped >= d.Texts[0].Version {
			t.Errorf("domain %s: dropped up to %d, oldest kept %d", d.Name, d.Dropped, d.Texts[0].Version)
		}
	}
	if total > maxTextBytes || total < maxTextBytes-4<<20 {
		t.Errorf("%d bytes of texts are kept, want at most and nearly %d", total, maxTextBytes)
	}
}

// A change of records is made whole or not at all, and snapshots hold records.
func TestRecords(t *testing.T) {
	client := func(id string) *weirv1.RecordChange {
		return &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: []byte(`{"domain":"shop","id":"` + id + `","tier":"gold"}`)}}
	}
	apply := func(st *State, changes ...*weirv1.RecordChange) (*State, Result) {
		return st.Apply(Position{Index: st.Index + 1}, changeEntry(t, &Change{Origin: Origin{Time: 5e9}, Records: changes}))
	}
	st, _ := run(initEntry(t, "c"))
	st, res := apply(st, client("a"), client("b"))
	if res.Err() != nil || res.PolicyVersion != 1 {
		t.Fatalf("%v, %v", res, res.Err())
	}
	remove := &weirv1.RecordChange{What: &weirv1.RecordChange_RemoveClient{RemoveClient: &weirv1.RecordName{Domain: "shop", Name: "nobody"}}}
	for name, changes := range map[string][]*weirv1.RecordChange{
		"nothing": nil, "half of it wrong": {client("c"), remove}, "no record": {{What: &weirv1.RecordChange_Client{Client: []byte("{")}}},
		"clients and lists": {client("c"), {What: &weirv1.RecordChange_List{List: []byte(`{"domain":"shop","name":"l","attribute":"user","entries":[]}`)}}},
	} {
		entry := must(t)(encode(&weirv1.Command{Kind: &weirv1.Command_Records{Records: &weirv1.ChangeRecords{Changes: changes}}, Origin: &weirv1.Origin{}}))
		after, res := st.Apply(Position{Index: 9}, entry)
		if clients, _ := after.Records.Counts(); !errors.Is(res.Err(), ErrInvalid) || clients != 2 || after.Version != 1 {
			t.Errorf("%s: %v, %d clients", name, res.Err(), clients)
		}
	}
	encoded := must(t)(st.Encode())
	back, err := Decode(encoded)
	if err != nil {
		t.Fatal(err)
	}
	if c := back.Records.GetClient("shop", "a"); c == nil || c.Version != 1 || c.Updated.Unix() != 5 || c.Tier != "gold" {
		t.Errorf("read back: %+v", c)
	}
	if again := must(t)(back.Encode()); !bytes.Equal(again, encoded) {
		t.Error("a snapshot of a snapshot differs")
	}
}

// The state keeps entries that this version does not know, in snapshots too. A version that
// knows them applies them when it reads the snapshot.
func TestUnknownEntriesAreKept(t *testing.T) {
	unknown := must(t)(proto.Marshal(&weirv1.Command{Origin: &weirv1.Origin{Actor: "eve"}}))
	unknown = append(unknown, 0xa2, 0x06, 0x01, 0x41) // field 100
	st, res := run(initEntry(t, "c"), changeEntry(t, change(text("a", "1"))), unknown, changeEntry(t, change(text("b", "1"))))
	if res.PolicyVersion != 3 || len(st.Unknown) != 1 || st.Unknown[0].Version != 2 {
		t.Fatalf("version %d, kept %v; want that the entry took version 2", res.PolicyVersion, st.Unknown)
	}
	st.foreign = []record{{kind: 99, payload: []byte("x")}}
	encoded := must(t)(st.Encode())
	back, err := Decode(encoded)
	if err != nil || len(back.Unknown) != 1 || !bytes.Equal(back.Unknown[0].Raw, unknown) {
		t.Fatalf("read back: %v, %v", back, err)
	}
	if again := must(t)(back.Encode()); !bytes.Equal(again, encoded) {
		t.Error("a snapshot of a snapshot lacks what is unknown")
	}
	// An older version kept this change.
	st.Unknown[0].Raw = changeEntry(t, change(text("c", "2")))
	back, err = Decode(must(t)(st.Encode()))
	if err != nil || len(back.Unknown) != 0 || back.Version != 3 || back.changed("c") != 2 || back.changed("b") != 3 || len(back.History) != 3 || back.History[1].Version != 2 {
		t.Errorf("after the upgrade: %+v, %v; want domain c at version 2", back, err)
	}
}

func TestTableRefusals(t *testing.T) {
	good := func() *weirv1.ChangeTable {
		m, _ := TableToProto(ring.Place(members("n1", "n2")))
		return &weirv1.ChangeTable{Replace: true, Members: m, Rows: []*weirv1.RowChange{{Partition: 5, Owner: 0, Replica: 1, Target: -1}}}
	}
	for _, tt := range []struct {
		name  string
		spoil func(*weirv1.ChangeTable)
		err   error
	}{
		{"good", func(*weirv1.ChangeTable) {}, nil},
		{"nobody", func(c *weirv1.ChangeTable) { c.Members, c.Rows = nil, nil }, nil},
		{"for other members", func(c *weirv1.ChangeTable) { c.MembersEpoch = 9 }, ErrStale},
		{"rows without members", func(c *weirv1.ChangeTable) { c.Members = nil }, ErrInvalid},
		{"unsorted", func(c *weirv1.ChangeTable) { slices.Reverse(c.Members) }, ErrInvalid},
		{"twice", func(c *weirv1.ChangeTable) { c.Members[1].NodeId = "n1" }, ErrInvalid},
		{"no id", func(c *weirv1.ChangeTable) { c.Members[0].NodeId = "" }, ErrInvalid},
		{"id with #", func(c *weirv1.ChangeTable) { c.Members[1].NodeId = "n2#1" }, ErrInvalid},
		{"owner out of range", func(c *weirv1.ChangeTable) { c.Rows[0].Owner = 2 }, ErrInvalid},
		{"owner far out of range", func(c *weirv1.ChangeTable) { c.Rows[0].Owner = 1 << 16 }, ErrInvalid},
		{"replica below none", func(c *weirv1.ChangeTable) { c.Rows[0].Replica = -2 }, ErrInvalid},
		{"partition out of range", func(c *weirv1.ChangeTable) { c.Rows[0].Partition = 1 << 31 }, ErrInvalid},
		{"member state", func(c *weirv1.ChangeTable) { c.Members[0].State = 0 }, ErrInvalid},
		{"member state out of range", func(c *weirv1.ChangeTable) { c.Members[0].State = 257 }, ErrInvalid},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := good()
			tt.spoil(c)
			st, res := run(must(t)(encode(&weirv1.Command{Kind: &weirv1.Command_Table{Table: c}})))
			if !errors.Is(res.Err(), tt.err) || (st.Table.Epoch == 1) != (tt.err == nil) {
				t.Errorf("error %v, epoch %d; want %v", res.Err(), st.Table.Epoch, tt.err)
			}
		})
	}
}

func TestTableThroughProto(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := &ring.Table{Epoch: ring.Epoch(rapid.Uint64().Draw(t, "epoch"))}
		n := rapid.IntRange(1, 9).Draw(t, "members")
		for i := range n {
			want.Members = append(want.Members, ring.Member{
				ID: fmt.Sprintf("n%d", i), Boot: ring.Boot(rapid.Uint64().Draw(t, "boot")), Zone: rapid.SampledFrom([]string{"", "z"}).Draw(t, "zone"),
				PeerAddr: "p:1", GRPCAddr: "g:1", HTTPAddr: "h:1", State: ring.MemberState(rapid.IntRange(1, 3).Draw(t, "state")),
			})
		}
		place := rapid.Int16Range(-1, int16(n-1))
		for p := range want.Rows {
			want.Rows[p] = ring.Row{Owner: place.Draw(t, "owner"), Replica: int16(p % n), Target: ring.None, State: ring.RowState(1 + p%3), Since: ring.Epoch(p), ReplicaSince: 3, TargetSince: 4, Epoch: 5}
		}
		m, r := TableToProto(want)
		got, err := TableFromProto(want.Epoch, m, r)
		if err != nil || got.Rows != want.Rows || !slices.Equal(got.Members, want.Members) || got.Epoch != want.Epoch {
			t.Fatalf("got %v, %v", got, err)
		}
		owned := 0
		for _, m := range m {
			owned += int(m.GetOwned())
		}
		for _, row := range want.Rows {
			if row.Owner == ring.None {
				owned++
			}
		}
		if owned != ring.Partitions {
			t.Fatalf("owned and unowned rows add up to %d, want %d", owned, ring.Partitions)
		}
	})
}

func TestDamagedStates(t *testing.T) {
	st, _ := run(initEntry(t, "c"), changeEntry(t, change(text("a", "1"))))
	good, err := st.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Decode(good); err != nil {
		t.Fatalf("whole: %v", err)
	}
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 0x10
		if _, err := Decode(bad); !errtest.Contains(err, "damaged or cut short") {
			t.Fatalf("byte %d of %d flipped and not noticed, or the error is wrong: %v", i, len(good), err)
		}
		if _, err := Decode(good[:i]); !errtest.Contains(err, "damaged or cut short") {
			t.Fatalf("cut at %d of %d and not noticed, or the error is wrong: %v", i, len(good), err)
		}
	}
}

func FuzzApply(f *testing.F) {
	start := change(text("a", "2"))
	start.Rollout = &weirv1.RolloutTerms{Stages: []uint32{25, 100}}
	for move := range weirv1.RolloutMove(4) {
		f.Add(changeEntry(f, change(text("a", "1"))), changeEntry(f, start),
			changeEntry(f, &Change{Move: &weirv1.MoveRollout{Move: move, Seen: &weirv1.Rollout{Domain: "a", Version: 2, Percent: 25}}}))
	}
	f.Add(changeEntry(f, &Change{Emergency: &weirv1.ChangeEmergency{Name: "e", ForNanos: 1, Bypass: []string{"a/p"}}}),
		changeEntry(f, &Change{Records: []*weirv1.RecordChange{{What: &weirv1.RecordChange_Client{Client: []byte(`{"domain":"a","id":"c"}`)}}}}),
		changeEntry(f, &Change{Records: []*weirv1.RecordChange{{What: &weirv1.RecordChange_List{List: []byte(`{"domain":"a","name":"l","attribute":"u","entries":[{"value":"x"}]}`)}}}}))
	f.Fuzz(func(t *testing.T, a, b, c []byte) {
		one, two := New(), New()
		for i, e := range [][]byte{initEntry(t, "fuzz"), a, b, c, b} {
			var r1, r2 Result
			one, r1 = one.Apply(Position{Index: uint64(i + 1)}, e)
			two, r2 = two.Apply(Position{Index: uint64(i + 1)}, e)
			if r1 != r2 {
				t.Fatalf("entry %d gave %v and %v", i, r1, r2)
			}
			var err error // the second node restarts from a snapshot after every entry
			if two, err = Decode(must(t)(two.Encode())); err != nil {
				t.Fatalf("restore after entry %d: %v", i, err)
			}
		}
		e1, err1 := one.Encode()
		e2, err2 := two.Encode()
		if err1 != nil || err2 != nil || !bytes.Equal(e1, e2) {
			t.Fatalf("two nodes differ (%v, %v)", err1, err2)
		}
		back, err := Decode(e1)
		if err != nil {
			t.Fatalf("decode: %v", err)
		}
		if e3, err := back.Encode(); err != nil || !bytes.Equal(e1, e3) {
			t.Fatalf("a snapshot of a snapshot differs (%v)", err)
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := Decode(b); err != nil {
			_, _ = Decode(seal(b)) // past the checksum; it must not panic
		}
	})
}

// seal makes bytes whose checksum is right.
func seal(records []byte) []byte {
	return sum(append([]byte(magic), records...))
}

package policystore

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/policystore/active"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/history"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// The interfaces through which other packages use a Store, as those packages declare
// them.
var (
	_ interface {
		Leading() bool
		Table() *ring.Table
		ChangeTable(ctx context.Context, c *ring.Change) (epoch ring.Epoch, err error)
		Term() uint64
		NoLeader(ctx context.Context) error
	} = (*Store)(nil)
	_ interface {
		Servers() ([]ring.Server, error)
		AddServer(ctx context.Context, s ring.Server) error
		RemoveServer(ctx context.Context, id string) error
	} = (*Store)(nil)
	_ interface {
		Fresh() bool
		Bootstrap(voters []ring.Server) error
		ClusterID() string
	} = (*Store)(nil)
	_ interface {
		ProposeLocal(ctx context.Context, command []byte) (result []byte, err error)
		Leader() (id, addr string)
		TransferLead(ctx context.Context) error
	} = (*Store)(nil)
)

func (c *testCluster) lone(path string) *testNode {
	c.t.Helper()
	n := c.start("n1", path)
	if err := n.Bootstrap([]ring.Server{{ID: n.id, Addr: n.addr, Voter: true}}); err != nil {
		c.t.Fatal(err)
	}
	return c.leader(n)
}

func TestDamagedBundle(t *testing.T) { bubble.Run(t, testDamagedBundle) }

func testDamagedBundle(t *testing.T) {
	c := newTestCluster(t)
	n := c.lone(t.TempDir())
	n.mustApply(change(documentOf("shop", "a")))
	n.stop()
	bundle := n.dir.BundleFile()
	raw, err := os.ReadFile(bundle)
	if err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string][]byte{"cut": raw[:len(raw)/2], "empty": {}, "flipped": append([]byte{raw[0] ^ 1}, raw[1:]...)} {
		if err := os.WriteFile(bundle, spoil, 0o600); err != nil {
			t.Fatal(err)
		}
		n = c.start("n1", n.path)
		eventually(t, name+": the log has what the bundle lost", func() bool { return n.Policies().Version == 1 })
		n.stop()
		if mended, err := os.ReadFile(bundle); err != nil || len(mended) != len(raw) {
			t.Errorf("%s: the bundle is not mended: %d of %d bytes, %v", name, len(mended), len(raw), err)
		}
	}
}

func TestLaggingNodeGetsASnapshot(t *testing.T) { bubble.Run(t, testLaggingNodeGetsASnapshot) }

func testLaggingNodeGetsASnapshot(t *testing.T) {
	c := newTestCluster(t)
	n := c.lone("")
	for i := range 8 {
		n.mustList(fmt.Sprintf("m%d", i))
	}
	again, err := nameCluster() // entries that change nothing push the others out of the log
	if err != nil {
		t.Fatal(err)
	}
	for range keptEntries + 2 {
		if _, err := n.commit(within(t, long), again); err != nil {
			t.Fatal(err)
		}
	}
	n.mustApply(change(documentOf("shop", "a")))
	if err := n.group.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	late := c.start("n2", t.TempDir())
	if err := n.AddServer(within(t, long), ring.Server{ID: "n2", Addr: late.addr}); err != nil {
		t.Fatal(err)
	}
	agree(t, n, late)
	late.mu.Lock()
	delivered := len(late.epochs)
	late.mu.Unlock()
	if delivered != 1 {
		t.Errorf("%d tables delivered, want the snapshot's alone: it followed the log instead", delivered)
	}
	// A restart begins with that snapshot.
	late.stop()
	n.mustApply(change(documentOf("shop", "b")))
	late = c.start("n2", late.path)
	agree(t, n, late)

	// If the answer to the first entry behind the snapshot was lost, the leader asks about
	// the snapshot's end once more.
	newest, err := late.group.logs.(snapshotLog).snapshots.List()
	if err != nil || len(newest) == 0 || newest[0].Index >= late.group.raft.LastIndex() {
		t.Fatalf("snapshots %v, %v, and a log up to %d: the log must go on behind the snapshot", newest, err, late.group.raft.LastIndex())
	}
	n.stop()
	var answer raft.AppendEntriesResponse
	err = late.group.transport.AppendEntries("n2", raft.ServerAddress(late.addr), &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: []byte(n.addr)},
		Term:      late.group.raft.CurrentTerm() + 1, PrevLogEntry: newest[0].Index, PrevLogTerm: newest[0].Term,
	}, &answer)
	if err != nil || !answer.Success {
		t.Errorf("asked about the end of its snapshot it answers %+v, %v", answer, err)
	}
}

// A document that a node cannot put in force holds back its own domain alone.
func TestQuarantineIsByDomain(t *testing.T) { bubble.Run(t, testQuarantineIsByDomain) }

func testQuarantineIsByDomain(t *testing.T) {
	c := newTestCluster(t)
	c.beforeCompile = func(docs []*document.Document) {
		for _, d := range docs {
			if len(d.Policies) > 0 && d.Policies[0].Name == "boom" {
				panic("boom")
			}
		}
	}
	n := c.lone(t.TempDir())
	n.mustApply(change(documentOf("shop", "a"), documentOf("poison", "a")))
	// The documents skip the dry run, as if a leader of another version had accepted them.
	past := func(docs ...Document) {
		t.Helper()
		if res, err := n.commit(within(t, long), entryOf(t, change(docs...))); err != nil || res.Err() != nil {
			t.Fatalf("%v, %v", res, err)
		}
	}
	inForce := func(want string) {
		t.Helper()
		eventually(t, "the newest version is dealt with", func() bool { return n.State().Founded() && n.Policies().Version == n.State().Version })
		got := ""
		for _, d := range n.documents() {
			got += fmt.Sprintf("%s@%d ", d.Domain, d.Version)
		}
		for _, q := range n.Quarantined() {
			got += fmt.Sprintf("!%s@%d ", q.Domain, q.Version)
		}
		if got != want {
			t.Errorf("in force and quarantined %q, want %q", got, want)
		}
	}
	boom := documentOf("poison", "boom")
	boom.Domain = "poison"
	past(Document{Domain: "broken", Text: "nonsense: [\n"}, boom)
	inForce("poison@1 shop@1 !broken@2 !poison@2 ")
	n.mustApply(change(documentOf("shop", "b")))
	inForce("poison@1 shop@3 !broken@2 !poison@2 ")
	eventually(t, "the last-good bundle is written", func() bool {
		st, err := readBundle(n.dir)
		return err == nil && st != nil && st.Version == 3
	})
	n.stop()
	n = c.start("n1", n.path)
	inForce("poison@1 shop@3 !broken@2 !poison@2 ")
	c.leader(n)
	n.mustApply(change(documentOf("poison", "b"), documentOf("broken", "b")))
	inForce("broken@4 poison@4 shop@3 ")
}

// A domain can be shown, compared and brought back as it was at each version.
func TestVersionsOfADomain(t *testing.T) { bubble.Run(t, testVersionsOfADomain) }

func testVersionsOfADomain(t *testing.T) {
	n := newTestCluster(t).lone("")
	first := documentOf("shop", "a")
	first.Text += "# exactly as it was written\n"
	begin := change(first)
	begin.IfVersion = new(bucket.PolicyVersion(0))
	if _, _, err := n.Plan(begin); err != nil {
		t.Errorf("plan of the first change: %v", err)
	}
	n.mustApply(change(first))
	n.mustApply(change(documentOf("other", "x")))
	n.mustApply(change(documentOf("shop", "a", "b")))
	n.mustApply(change(documentOf("shop")))
	st := n.State()
	if d, err := history.At(st, "shop", 2); err != nil || d.Text != first.Text || d.Version != 1 || d.Actor != "ann" {
		t.Errorf("shop at version 2: %+v, %v", d, err)
	}
	if _, err := history.At(st, "shop", 9); !errors.Is(err, history.ErrNoVersion) {
		t.Errorf("shop at version 9: %v, want history.ErrNoVersion", err)
	}
	if plan, err := history.Diff(st, "shop", 1, 3); err != nil || len(plan) != 1 || plan[0].Policy != "b" || plan[0].Action != document.Add {
		t.Errorf("from 1 to 3: %v, %v", plan, err)
	}
	back, err := history.Rollback(st, "shop", 1)
	if err != nil {
		t.Fatal(err)
	}
	back.Actor, back.Reason = "bob", "too early"
	if got := n.mustApply(back); got != 5 || len(n.documents()) != 2 || n.documents()[1].Text != first.Text {
		t.Errorf("rolled back as version %d to %+v", got, n.documents())
	}
	empty, err := history.Rollback(n.State(), "other", 1)
	if err != nil {
		t.Fatal(err)
	}
	n.mustApply(empty)
	if docs := n.documents(); len(docs) != 1 || docs[0].Domain != "shop" {
		t.Errorf("rolled back to before its first document: %+v", docs)
	}
	r := n.State().History[4]
	if r.RollbackTo != 1 || r.Actor != "bob" || r.Reason != "too early" || !slices.Equal(r.Plan, []string{"+ shop/a"}) {
		t.Errorf("the history has %+v", r)
	}
}

// Records change what policies say, one by one, and survive a restart.
func TestRecords(t *testing.T) { bubble.Run(t, testRecords) }

func testRecords(t *testing.T) {
	c := newTestCluster(t)
	n := c.lone(t.TempDir())
	put := func(record string) error {
		ch := change()
		ch.Records = []*weirv1.RecordChange{{What: &weirv1.RecordChange_Client{Client: []byte(record)}}}
		_, err := n.Apply(within(t, long), ch)
		return err
	}
	list := change()
	list.Records = []*weirv1.RecordChange{{What: &weirv1.RecordChange_List{List: []byte(`{"domain":"shop","name":"vips","attribute":"user","entries":[{"value":"ann"}]}`)}}}
	needs := Document{Text: "domain: shop\npolicies:\n  - {name: a, match: {user: {list: vips}}, key: [client], limits: [{name: pace, algorithm: token_bucket, rate: 10/s}]}\n"}
	if _, err := n.Apply(within(t, long), change(needs)); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "weir lists put") {
		t.Errorf("a document whose list is missing: %v", err)
	}
	n.mustApply(list)
	n.mustApply(change(needs))
	for record, want := range map[string]string{
		`{"domain":"shop","id":"acme","limits":{"a":{"pace":{"rate":"500/s"}}}}`: "",
		`{"domain":"shop","id":"acme","limits":{"b":{"pace":{"rate":"500/s"}}}}`: "no policy of that name",
		`{"domain":"shop","id":"acme","colour":"red"}`:                           "colour",
	} {
		if err := put(record); want == "" && err != nil || want != "" && (!errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", record, err, want)
		}
	}
	gone := change()
	gone.Records = []*weirv1.RecordChange{{What: &weirv1.RecordChange_RemoveList{RemoveList: &weirv1.RecordName{Domain: "shop", Name: "vips"}}}}
	if _, err := n.Apply(within(t, long), gone); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "in use") {
		t.Errorf("a list in use is removed: %v", err)
	}
	if _, warnings, err := n.Plan(change(documentOf("shop", "b"))); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "acme") {
		t.Errorf("a change that orphans the limits of a client: %q, %v", warnings, err)
	}
	if n.Policies().Version != 3 || n.State().History[2].Plan[0] != "~ client shop/acme" {
		t.Errorf("version %d, history %+v", n.Policies().Version, n.State().History)
	}
	n.stop()
	n = c.start("n1", n.path)
	if r := n.Records().GetClient("shop", "acme"); r == nil || r.Version != 3 || !n.Records().InList("shop", "vips", "ann", 0) {
		t.Errorf("after a restart: %+v", r)
	}
}

// Emergencies tighten what is in force or switch it off, and end by the clock of each node,
// without a leader too.
func TestEmergencies(t *testing.T) { bubble.Run(t, testEmergencies) }

func testEmergencies(t *testing.T) {
	c, now := newTestCluster(t), &setClock{}
	c.clock = now
	nodes := c.voters(3)
	nodes[0].mustApply(change(documentOf("shop", "a", "b")))
	agree(t, nodes...)
	inForce := func(n *testNode) (names []string) {
		for _, p := range n.Policies().Policies {
			if p.Mode != document.Off {
				names = append(names, p.Name)
			}
		}
		return names
	}
	start := func(name string, lasts time.Duration, docs []Document, bypass ...string) error {
		t.Helper()
		ch, err := active.StartEmergency(name, lasts, docs, bypass)
		if err != nil {
			return err
		}
		ch.Reason = "test"
		_, err = nodes[0].Apply(within(t, long), ch)
		return err
	}
	if err := start("flood", time.Hour, []Document{documentOf("shop", "tight")}); err != nil {
		t.Fatal(err)
	}
	if err := start("off", 3*time.Second, nil, "shop/a"); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		eventually(t, "the emergencies are in force", func() bool { return slices.Equal(inForce(n), []string{"b", "emergency:flood:tight"}) })
	}
	for name, err := range map[string]error{
		"runs already":   start("flood", time.Hour, []Document{documentOf("shop", "tight")}),
		"no such policy": start("x", time.Hour, nil, "shop/none"),
		"1 s to 7 days":  start("x", 8*24*time.Hour, nil, "shop/a"),
		"does not run":   second(nodes[0].Apply(within(t, long), active.EndEmergency("x"))),
	} {
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), name) {
			t.Errorf("got %v, want %q", err, name)
		}
	}
	if hash := nodes[0].Policies().Hash; hash != nodes[1].Policies().Hash || hash != nodes[0].State().Hash() {
		t.Errorf("hash %s: it is to be that of the documents on all nodes, whatever an emergency adds", hash)
	}
	nodes[1].stop()
	nodes[2].stop() // there is no quorum any more
	now.Add(int64(3 * time.Second))
	eventually(t, "the bypass ends", func() bool { return slices.Equal(inForce(nodes[0]), []string{"a", "b", "emergency:flood:tight"}) })
	if docs := nodes[0].documents(); len(docs) != 1 || docs[0].Text != documentOf("shop", "a", "b").Text {
		t.Errorf("documents %+v, want them as they were written", docs)
	}
}

func TestForeignLogIsRefused(t *testing.T) { bubble.Run(t, testForeignLogIsRefused) }

func testForeignLogIsRefused(t *testing.T) {
	c := newTestCluster(t)
	path := t.TempDir()
	d := openDir(t, path, "n2")
	if err := d.SetClusterID("another"); err != nil {
		t.Fatal(err)
	}
	closeDir(t, d)
	n := c.lone("")
	n.mustApply(change(documentOf("shop", "a")))
	n.mustList("n1")
	stray := c.start("n2", path)
	if err := n.AddServer(within(t, long), ring.Server{ID: "n2", Addr: stray.addr}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the stray node says so", func() bool { return stray.Status().Err != nil })
	if _, err := stray.Apply(within(t, long), change(documentOf("shop", "a"))); err == nil || !strings.Contains(err.Error(), "belongs to cluster another") {
		t.Errorf("apply: %v", err)
	}
	if stray.Policies().Version != 0 || len(stray.Table().Members) != 0 {
		t.Errorf("policies of version %d and a table of %d members are in force, want nothing of the other cluster", stray.Policies().Version, len(stray.Table().Members))
	}
}

// lossy forwards, but loses the first answer.
func lossy(c *testCluster) func(context.Context, string, []byte) ([]byte, error) {
	lost := false
	return func(ctx context.Context, leader string, entry []byte) ([]byte, error) {
		res, err := c.forward(ctx, leader, entry)
		if err == nil && !lost {
			lost = true
			return nil, errors.New("connection reset")
		}
		return res, err
	}
}

func TestLostAnswerIsNoRefusal(t *testing.T) { bubble.Run(t, testLostAnswerIsNoRefusal) }

func testLostAnswerIsNoRefusal(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	for i, spoil := range []func(*Change){
		func(ch *Change) { ch.IfVersion = new(bucket.PolicyVersion(1)) },
		func(*Change) {},
	} {
		agree(t, nodes...)
		at := nodes[1]
		at.cfg.Forward = lossy(c)
		ch := change(documentOf("shop", fmt.Sprintf("b%d", i)))
		spoil(&ch)
		if got, want := at.mustApply(ch), uint64(i+2); got != want {
			t.Errorf("version %d, want %d", got, want)
		}
	}
	// A change that is really refused stays refused, however often it is retried.
	at := nodes[1]
	agree(t, nodes...)
	at.cfg.Forward = lossy(c)
	ch := change(documentOf("shop", "other"))
	ch.IfVersion = new(bucket.PolicyVersion(1))
	if _, err := at.Apply(within(t, long), ch); !errors.Is(err, ErrStale) {
		t.Errorf("stale after a lost answer: %v", err)
	}
}

// A change that came too late is refused, although a change that differs from it in its
// documents alone was made at the version that both name.
func TestAnotherChangeIsNotMine(t *testing.T) { bubble.Run(t, testAnotherChangeIsNotMine) }

func testAnotherChangeIsNotMine(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	agree(t, nodes...)
	mine, theirs := change(documentOf("shop", "b")), change(documentOf("shop", "c"))
	mine.IfVersion, theirs.IfVersion = new(bucket.PolicyVersion(1)), new(bucket.PolicyVersion(1))
	lose := lossy(c)
	nodes[1].cfg.Forward = func(ctx context.Context, leader string, entry []byte) ([]byte, error) {
		if nodes[0].Policies().Version == 1 {
			nodes[0].mustApply(theirs)
		}
		return lose(ctx, leader, entry)
	}
	if res, err := nodes[1].Apply(within(t, long), mine); !errors.Is(err, ErrStale) {
		t.Errorf("version %d, %v; want ErrStale", res.PolicyVersion, err)
	}
}

func TestPlan(t *testing.T) { bubble.Run(t, testPlan) }

func testPlan(t *testing.T) {
	n := newTestCluster(t).lone("")
	n.mustApply(change(documentOf("shop", "a")))
	plan, _, err := n.Plan(change(documentOf("other", "b")))
	if err != nil || len(plan) != 1 || plan[0].Domain != "other" {
		t.Errorf("plan %v, %v", plan, err)
	}
	if _, warnings, err := n.Plan(change(documentOf("shop"))); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "domain shop has no policy") {
		t.Errorf("plan of an empty domain: %q, %v", warnings, err)
	}
	stale := change(documentOf("shop", "b"))
	stale.IfVersion = new(bucket.PolicyVersion(9))
	if _, _, err := n.Plan(stale); !errors.Is(err, ErrStale) {
		t.Errorf("stale plan: %v", err)
	}
	if _, _, err := n.Plan(change(documentOf("shop", "a"), Document{Text: "nonsense: 1\n", File: "bad.yaml"}, documentOf("shop", "b"))); err == nil || !strings.Contains(err.Error(), "bad.yaml") || !strings.Contains(err.Error(), "shop") {
		t.Errorf("plan of three bad documents: %v", err)
	}
	if n.Policies().Version != 1 || len(n.documents()) != 1 {
		t.Error("a plan changed what is in force")
	}
}

// The error for thousands of invalid documents has a bounded size: it names the first
// problems and says that there are more.
func TestProblemsAreBounded(t *testing.T) { bubble.Run(t, testProblemsAreBounded) }

func testProblemsAreBounded(t *testing.T) {
	n := newTestCluster(t).lone("")
	bad := change()
	for range 5000 {
		bad.Documents = append(bad.Documents, Document{Text: "nonsense: 1\n"})
	}
	_, _, err := n.Plan(bad)
	if err == nil || len(err.Error()) > 32<<10 || !strings.Contains(err.Error(), "documents[7]") || !strings.Contains(err.Error(), "correct these first") {
		t.Errorf("%d bytes: %.200v; want the first problems, and that there are more", len(fmt.Sprint(err)), err)
	}
}

// The leader parses documents before they have come through the log, and must show what
// all others show.
func TestDocumentsAreThoseOfTheLog(t *testing.T) { bubble.Run(t, testDocumentsAreThoseOfTheLog) }

func testDocumentsAreThoseOfTheLog(t *testing.T) {
	n := newTestCluster(t).lone("")
	named := documentOf("c", "c")
	named.File = "c.yaml"
	n.mustApply(change(documentOf("a", "a"), documentOf("b", "b"), named))
	for i, d := range n.documents() {
		if logged, err := history.At(n.State(), d.Domain, 0); err != nil || *d != *logged {
			t.Errorf("document %d: %+v; the log has %+v, %v", i, d, logged, err)
		}
	}
	for i, d := range n.force.Load().Docs {
		if l, err := history.At(n.State(), d.Domain, 0); err != nil || d.File != l.File || d.Version != l.Version || string(d.Text) != l.Text {
			t.Errorf("parsed document %d: %s of %q, version %d; the log has %+v, %v", i, d.Domain, d.File, d.Version, l, err)
		}
	}
}

func TestClosedStore(t *testing.T) { bubble.Run(t, testClosedStore) }

func testClosedStore(t *testing.T) {
	n := newTestCluster(t).lone("")
	n.stop()
	for name, err := range map[string]error{
		"apply":     second(n.Apply(within(t, long), change(documentOf("shop", "a")))),
		"propose":   second(n.ProposeLocal(within(t, long), entryOf(t, change(documentOf("shop", "a"))))),
		"table":     second(n.ChangeTable(within(t, long), &ring.Change{})),
		"bootstrap": n.Bootstrap(nil),
		"add":       n.AddServer(within(t, long), ring.Server{ID: "x", Addr: "x:1"}),
	} {
		if !errtest.Contains(err, "the log is closed", "does not lead") {
			t.Errorf("%s at a closed store succeeds, or the error is wrong: %v", name, err)
		}
	}
	if err := n.Close(); err != nil {
		t.Errorf("closed twice: %v", err)
	}
}

func second[T any](_ T, err error) error { return err }

func TestOpenRefusesWhatCannotWork(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	d := openDir(t, t.TempDir(), "n2")
	defer closeDir(t, d)
	for want, cfg := range map[string]Config{
		"has no id": {Layer: layer{l}}, "has no connections": {NodeID: "n1"}, "in the data dir of": {NodeID: "n1", Layer: layer{l}, Dir: d},
	} {
		if _, err := Open(cfg); !errtest.Contains(err, want) {
			t.Errorf("Open = %v, want an error with %q", err, want)
		}
	}
}

func TestDamagedLogIsAnError(t *testing.T) { bubble.Run(t, testDamagedLogIsAnError) }

func testDamagedLogIsAnError(t *testing.T) {
	c := newTestCluster(t)
	n := c.lone(t.TempDir())
	n.mustApply(change(documentOf("shop", "a")))
	n.stop()
	if err := os.WriteFile(n.dir.RaftLog(), slices.Repeat([]byte("nonsense"), 4096), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.tryStart("n1", n.path); err == nil || !strings.Contains(err.Error(), "raft.db") {
		t.Errorf("started on a damaged log: %v", err)
	}
}

func TestDeadlineIsKept(t *testing.T) { bubble.Run(t, testDeadlineIsKept) }

func testDeadlineIsKept(t *testing.T) {
	n := newTestCluster(t).start("n1", "")
	done := bubble.Within(t, 300*time.Millisecond)
	_, err := n.Apply(within(t, 300*time.Millisecond), change(documentOf("shop", "a")))
	done("the refusal")
	if !errors.Is(err, ErrNoLeader) {
		t.Errorf("apply: %v", err)
	}
}

func openDir(t *testing.T, path, id string) *datadir.Dir {
	t.Helper()
	d, err := datadir.Open(path, id)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func closeDir(t *testing.T, d *datadir.Dir) {
	t.Helper()
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestDirIsPrivate(t *testing.T) { bubble.Run(t, testDirIsPrivate) }

func testDirIsPrivate(t *testing.T) {
	c := newTestCluster(t)
	n := c.voters(1)[0]
	n.mustApply(change(documentOf("shop", "a")))
	if err := n.group.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	n.stop()
	for _, name := range []string{filepath.Join(n.path, "node.json"), n.dir.BundleFile(), n.dir.RaftFolder(), n.dir.RaftLog()} {
		info, err := os.Stat(name)
		if err != nil {
			t.Error(err)
			continue
		}
		if info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v: others may read the secret", name, info.Mode())
		}
	}
}

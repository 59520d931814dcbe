package policystore

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

func TestAloneInMemory(t *testing.T) { bubble.Run(t, testAloneInMemory) }

func testAloneInMemory(t *testing.T) {
	n := newTestCluster(t).start("n1", "")
	if _, err := n.Apply(within(t, long), change(documentOf("shop", "a"))); !errors.Is(err, ErrNoLeader) || !strings.Contains(err.Error(), "follows no log") {
		t.Errorf("apply before bootstrap: %v", err)
	}
	if err := n.Bootstrap([]ring.Server{{ID: n.id, Addr: n.addr, Voter: true}}); err != nil {
		t.Fatal(err)
	}
	n.c.leader(n)
	if len(n.ClusterID()) != 16 {
		t.Errorf("cluster id %q, want 16 hex digits", n.ClusterID())
	}
	if got := n.mustApply(change(documentOf("shop", "a"))); got != 1 {
		t.Errorf("version %d, want 1", got)
	}
	if err := n.Bootstrap([]ring.Server{{ID: n.id, Addr: n.addr, Voter: true}}); !errtest.Contains(err, "has a log already") {
		t.Errorf("bootstrapped twice, or the error is wrong: %v", err)
	}
	if st := n.Status(); st.State != "leader" || st.PolicyVersion != 1 || st.Leader != "n1" || st.Err != nil {
		t.Errorf("status %+v", st)
	}
}

func TestEveryNodeAppliesAndAgrees(t *testing.T) { bubble.Run(t, testEveryNodeAppliesAndAgrees) }

func testEveryNodeAppliesAndAgrees(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	follower := c.start("n4", "")
	if err := nodes[1].AddServer(within(t, long), ring.Server{ID: "n4", Addr: follower.addr}); !errors.Is(err, ErrNotLeader) {
		t.Errorf("a follower adds a server: %v, want ErrNotLeader", err)
	}
	if err := nodes[0].AddServer(within(t, long), ring.Server{ID: "n4", Addr: follower.addr}); err != nil {
		t.Fatal(err)
	}
	all := append(nodes, follower)
	for i, n := range all {
		eventually(t, n.id+" knows the leader", func() bool { id, _ := n.Leader(); return id != "" })
		if got, want := n.mustApply(change(documentOf("shop", "a"), documentOf(n.id, "b"))), uint64(i+1); got != want {
			t.Errorf("apply at %s: version %d, want %d", n.id, got, want)
		}
	}
	agree(t, all...)
	if docs := follower.documents(); len(docs) != 5 || docs[4].Domain != "shop" || docs[4].Version != 1 || docs[3].Version != 4 {
		t.Errorf("documents %v", docs)
	}
	if err := nodes[0].AddServer(within(t, long), ring.Server{ID: "n4", Addr: follower.addr, Voter: true}); err != nil {
		t.Fatalf("promote: %v", err)
	}
	if servers, err := nodes[0].Servers(); err != nil || len(servers) != 4 || !servers[3].Voter {
		t.Errorf("servers %v, %v", servers, err)
	}
	if err := nodes[0].RemoveServer(within(t, long), "n4"); err != nil {
		t.Errorf("remove: %v", err)
	}
}

func TestLeaderDies(t *testing.T) { bubble.Run(t, testLeaderDies) }

func testLeaderDies(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	nodes[1].mustApply(change(documentOf("shop", "a")))
	nodes[0].stop()
	died := time.Now()
	if got := nodes[2].mustApply(change(documentOf("shop", "b"))); got != 2 {
		t.Errorf("version %d, want 2", got)
	}
	t.Logf("written %v after the leader died", time.Since(died))
	agree(t, nodes[1:]...)
}

func TestLeadershipTransfer(t *testing.T) { bubble.Run(t, testLeadershipTransfer) }

func testLeadershipTransfer(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	if err := nodes[0].TransferLead(within(t, long)); err != nil {
		t.Fatal(err)
	}
	if nodes[0].Leading() {
		t.Error("leads after it handed the lead on")
	}
	nodes[0].mustApply(change(documentOf("shop", "a")))
	agree(t, nodes...)
	if _, err := nodes[0].ChangeTable(within(t, long), &ring.Change{}); !errors.Is(err, ErrNotLeader) {
		t.Errorf("change the table at a follower: %v, want ErrNotLeader", err)
	}
}

func TestNoQuorumNamesTheMissing(t *testing.T) { bubble.Run(t, testNoQuorumNamesTheMissing) }

func testNoQuorumNamesTheMissing(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	nodes[1].stop()
	nodes[2].stop()
	for range 2 { // as a leader that does not know yet, then as a follower that does
		done := bubble.Within(t, 2*time.Second)
		_, err := nodes[0].Apply(within(t, long), change(documentOf("shop", "a")))
		done("the refusal")
		if !errors.Is(err, ErrNoLeader) || !strings.Contains(err.Error(), nodes[1].id) || !strings.Contains(err.Error(), nodes[2].id) || strings.Contains(err.Error(), nodes[0].id) {
			t.Errorf("error %v, want one that names %s and %s", err, nodes[1].id, nodes[2].id)
		}
	}
}

func TestRestartKeepsAll(t *testing.T) { bubble.Run(t, testRestartKeepsAll) }

func testRestartKeepsAll(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	nodes[0].mustList("n1", "n2", "n3")
	agree(t, nodes...)
	id, epoch, hash := nodes[0].ClusterID(), nodes[0].Table().Epoch, nodes[0].Policies().Hash
	boot := nodes[0].dir.Boot()
	for _, n := range nodes {
		n.stop()
	}
	// A single node has no quorum and serves the policies that were last in force.
	lone := c.start(nodes[0].id, nodes[0].path)
	if lone.Fresh() || lone.dir.Boot() <= boot || lone.dir.ClusterID() != id {
		t.Errorf("fresh %t, boot %d, cluster %q of %q", lone.Fresh(), lone.dir.Boot(), lone.dir.ClusterID(), id)
	}
	if lone.ClusterID() != id || lone.Table().Epoch != epoch || lone.Policies().Hash != hash || lone.Policies().Version != 1 || len(lone.documents()) != 1 {
		t.Errorf("without quorum: cluster %q epoch %d policies %+v", lone.ClusterID(), lone.Table().Epoch, lone.Policies())
	}
	again := []*testNode{lone, c.start(nodes[1].id, nodes[1].path), c.start(nodes[2].id, nodes[2].path)}
	leader := c.leader(again...)
	if got := leader.mustApply(change(documentOf("shop", "b"))); got != 2 {
		t.Errorf("version %d after the restart, want 2", got)
	}
	agree(t, again...)
	if got := len(leader.applied.Load().History); got != 2 {
		t.Errorf("%d changes in the history, want 2", got)
	}
}

// Of changes that were made for the same list of members, the first replaces it.
func TestOneTableOfMany(t *testing.T) { bubble.Run(t, testOneTableOfMany) }

func testOneTableOfMany(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	const racers = 8
	errs := make([]error, racers)
	list := members("n1")
	change := ring.Empty(0).Next(list, ring.Place(list), ring.Avoid{}).Change
	leader := c.leader(nodes...)
	var wg sync.WaitGroup
	for i := range racers {
		wg.Go(func() { _, errs[i] = leader.ChangeTable(within(t, long), change) })
	}
	wg.Wait()
	won := 0
	for _, err := range errs {
		if err == nil {
			won++
		} else if !errors.Is(err, ring.ErrStaleMembers) {
			t.Errorf("a change failed with %v, want ErrStaleMembers", err)
		}
	}
	if won != 1 || leader.Table().MembersEpoch == 0 {
		t.Errorf("%d of %d changes made for the same members were applied, want 1", won, racers)
	}
	agree(t, nodes...)
}

func TestRefusals(t *testing.T) { bubble.Run(t, testRefusals) }

func testRefusals(t *testing.T) {
	c := newTestCluster(t)
	nodes := c.voters(3)
	at := nodes[1]
	at.mustApply(change(documentOf("shop", "a")))
	stale := change(documentOf("shop", "b"))
	stale.IfVersion = new(bucket.PolicyVersion(7))
	seed := change(documentOf("shop", "c"))
	seed.Seed = true
	for _, tt := range []struct {
		name   string
		change Change
		err    error
		says   string
	}{
		{"stale", stale, ErrStale, "version 1, not yet at 7"},
		{"seed", seed, ErrSeeded, "policies already"},
		{"bad document", change(Document{Text: "nonsense: 1\n", File: "x.yaml"}), ErrInvalid, "x.yaml"},
		{"a domain twice", change(documentOf("shop", "a"), documentOf("shop", "b")), ErrInvalid, "shop"},
		{"another domain", change(Document{Domain: "other", Text: documentOf("shop", "a").Text}), ErrInvalid, "other"},
	} {
		bubble.Step(t, tt.name, func(t *testing.T) {
			if _, err := at.Apply(within(t, long), tt.change); !errors.Is(err, tt.err) || !strings.Contains(err.Error(), tt.says) || at.Policies().Version != 1 {
				t.Errorf("got %v; want %v saying %q", err, tt.err, tt.says)
			}
		})
	}
	if got := at.mustApply(change(documentOf("shop", "a"))); got != 1 {
		t.Errorf("the same again: version %d, want 1", got)
	}
	if got := at.mustApply(change(documentOf("shop"))); got != 2 || len(at.documents()) != 0 {
		t.Errorf("emptied: version %d, documents %v", got, at.documents())
	}
	for name, p := range map[string]struct {
		at    *testNode
		entry []byte
		want  error
	}{
		"nonsense":      {nodes[0], []byte("\x0a\x02zz"), ErrInvalid},
		"at a follower": {nodes[1], entryOf(t, change(documentOf("shop", "b"))), ErrNotLeader},
	} {
		raw, err := p.at.ProposeLocal(within(t, long), p.entry)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if res, err := state.DecodeResult(raw); err != nil || !errors.Is(res.Err(), p.want) {
			t.Errorf("%s: %v, %v; want %v", name, res.Err(), err, p.want)
		}
	}
}

func entryOf(t testing.TB, c Change) []byte {
	t.Helper()
	entry, err := c.Entry()
	if err != nil {
		t.Fatal(err)
	}
	return entry
}

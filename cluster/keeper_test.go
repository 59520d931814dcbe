package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/ring"
)

// A fakeLeader is a leader's keeper; what it sees and what it changes are fakes. Its table lists every
// candidate as up, as the control plane would have it in the end, and others as silent until
// they are given up.
type fakeLeader struct {
	*keeper
	mu      sync.Mutex
	leading bool
	version bucket.PolicyVersion
	table   *ring.Table
	fails   error // of AddServer and RemoveServer
	servers []ring.Server
	changes []string // of servers
	nodes   map[string]*seenNode
}

// seenNode is a node as the leader sees it.
type seenNode struct {
	nodeinfo.Info
	peer.State
	dead bool
}

var errFake = errors.New("fake failure")

// newLeader makes a keeper at node a, leading and sole voter of cluster c.
func newLeader(change func(*keeperConfig)) *fakeLeader {
	w := &fakeLeader{leading: true, table: ring.Empty(0), nodes: map[string]*seenNode{}, servers: []ring.Server{{ID: "a", Addr: "a:1", Voter: true}}}
	self := w.meet("a")
	cfg := keeperConfig{
		Self: self.Member, Durable: true, Voters: 1, Log: w, Quorum: w, ClusterID: func() string { return "c" },
		Alive: w.alive, Peer: w.peer, PolicyVersion: func() bucket.PolicyVersion { w.mu.Lock(); defer w.mu.Unlock(); return w.version },
	}
	if change != nil {
		change(&cfg)
	}
	w.keeper = newKeeper(cfg)
	return w
}

// meet adds a node that is alive, agrees and is up to date.
func (w *fakeLeader) meet(id string) *seenNode {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &seenNode{
		Info:  nodeinfo.Info{Member: ring.Member{ID: id, Boot: 1, PeerAddr: id + ":1"}, Durable: true, ClusterID: "c"},
		State: peer.State{Agrees: true, Answers: true, Epoch: 1 << 40, PolicyVersion: 1 << 40},
	}
	w.nodes[id] = s
	return s
}

// seenNode returns a node that was met, or nil.
func (w *fakeLeader) seenNode(id string) *seenNode {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[id]
}

// change changes what the leader sees, and wakes it.
func (w *fakeLeader) change(f func()) {
	w.mu.Lock()
	f()
	w.mu.Unlock()
	w.wake()
}

func (w *fakeLeader) alive() []nodeinfo.Info {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []nodeinfo.Info
	for _, id := range slices.Sorted(maps.Keys(w.nodes)) {
		if !w.nodes[id].dead {
			all = append(all, w.nodes[id].Info)
		}
	}
	return all
}

func (w *fakeLeader) peer(p event.Process) peer.State {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s := w.nodes[p.ID]; s != nil && s.Boot == p.Boot && !s.dead {
		return s.State
	}
	return peer.State{}
}

func (w *fakeLeader) Leading() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leading
}

func (w *fakeLeader) Table() *ring.Table {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.keeper == nil {
		return w.table
	}
	c := w.candidates.Load()
	next := ring.Empty(w.table.Epoch)
	for _, m := range c.List {
		m.State = ring.Up
		next.Members = append(next.Members, m)
	}
	for _, m := range w.table.Members {
		if next.Find(m.ID) < 0 && !slices.Contains(c.Gone, m.ID) {
			m.State = ring.Silent
			next.Members = append(next.Members, m)
		}
	}
	slices.SortFunc(next.Members, func(a, b ring.Member) int { return strings.Compare(a.ID, b.ID) })
	if !slices.Equal(next.Members, w.table.Members) {
		next.Epoch++
		w.table = next
	}
	return w.table
}

func (*fakeLeader) Term() uint64 { return 1 }

func (*fakeLeader) NoLeader(context.Context) error { return errFake }

func (*fakeLeader) ChangeTable(context.Context, *ring.Change) (ring.Epoch, error) {
	return 0, errors.New("the keeper changes no table")
}

func (w *fakeLeader) Servers() ([]ring.Server, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.servers), nil
}

func (w *fakeLeader) AddServer(ctx context.Context, s ring.Server) error {
	if _, bounded := ctx.Deadline(); !bounded {
		return errors.New("a call without a deadline")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fails != nil {
		return w.fails
	}
	if i := slices.IndexFunc(w.servers, func(o ring.Server) bool { return o.ID == s.ID }); i >= 0 {
		w.servers[i] = s
	} else {
		w.servers = append(w.servers, s)
	}
	role := map[bool]string{true: "voter", false: "non-voter"}[s.Voter]
	w.changes = append(w.changes, fmt.Sprintf("%s %s@%s", role, s.ID, s.Addr))
	return nil
}

func (w *fakeLeader) DemoteServer(ctx context.Context, id string) error {
	return w.AddServer(ctx, ring.Server{ID: id, Addr: id + ":1"})
}

func (w *fakeLeader) RemoveServer(ctx context.Context, id string) error {
	if _, bounded := ctx.Deadline(); !bounded {
		return errors.New("a call without a deadline")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.fails != nil {
		return w.fails
	}
	w.servers = slices.DeleteFunc(w.servers, func(s ring.Server) bool { return s.ID == id })
	w.changes = append(w.changes, "remove "+id)
	return nil
}

// start runs the keeper in a bubble until the test ends.
func (w *fakeLeader) start(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { w.run(ctx) })
	t.Cleanup(func() {
		stop()
		wg.Wait()
	})
	synctest.Wait()
}

// pass lets time go by and the keeper act.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// serverChanges returns the changes of raft's servers since the last call.
func (w *fakeLeader) serverChanges() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := strings.Join(w.changes, ", ")
	w.changes = nil
	return all
}

// expect checks the candidates for membership.
func (w *fakeLeader) expect(t *testing.T, when, want string) {
	t.Helper()
	var names []string
	for _, m := range w.candidates.Load().List {
		names = append(names, nodeinfo.Name(event.Process{ID: m.ID, Boot: m.Boot}))
	}
	if got := strings.Join(names, ", "); got != want {
		t.Errorf("%s: candidates %q, want %q", when, got, want)
	}
}

// settle meets nodes, and lets the first table come.
func (w *fakeLeader) settle(t *testing.T, ids ...string) {
	t.Helper()
	for _, id := range ids {
		w.meet(id)
	}
	w.start(t)
	pass(2 * time.Second)
	if got := len(w.Table().Members); got != len(ids)+1 {
		t.Fatalf("%d members at the start, want %d", got, len(ids)+1)
	}
}

// A first table is for all nodes that are in sight, if they come soon enough.
func TestFirstCandidates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLeader(nil)
		w.start(t)
		w.expect(t, "alone, at once", "a#1")
	})
	for _, late := range []time.Duration{400 * time.Millisecond, 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w := newLeader(nil)
			w.meet("b").Answers = false
			w.start(t)
			w.expect(t, "while b is silent", "")
			pass(late)
			if late > time.Second {
				w.expect(t, "b does not come", "a#1")
			}
			w.change(func() { w.nodes["b"].Answers = true })
			pass(time.Second)
			w.expect(t, "once all are there", "a#1, b#1")
		})
	}
}

func TestJoinerMustBeCurrent(t *testing.T) {
	for name, lag := range map[string]func(*seenNode){
		"does not agree":     func(s *seenNode) { s.Agrees = false },
		"does not respond":   func(s *seenNode) { s.Answers = false },
		"old table":          func(s *seenNode) { s.Epoch = 0 },
		"old policies":       func(s *seenNode) { s.PolicyVersion = 6 },
		"another cluster":    func(s *seenNode) { s.ClusterID = "d" },
		"in no cluster":      func(s *seenNode) { s.ClusterID = "" },
		"no address for log": func(s *seenNode) { s.PeerAddr = "" },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newLeader(nil)
				w.version = 7
				w.settle(t)
				b := w.meet("b")
				w.change(func() { lag(b) })
				pass(time.Minute)
				w.expect(t, "while it lags", "a#1")
				// It need not run after what came since it was first seen.
				w.change(func() {
					w.version = 9
					b.State = peer.State{Agrees: true, Answers: true, Epoch: 1, PolicyVersion: 7}
					b.ClusterID, b.PeerAddr = "c", "b:1"
					if name == "another cluster" || name == "in no cluster" || name == "no address for log" || name == "does not agree" || name == "does not respond" {
						b.PolicyVersion = 9 // it was not looked at before
					}
				})
				pass(3 * time.Second)
				w.expect(t, "once it does not", "a#1, b#1")
			})
		})
	}
}

// A node that does not live is no candidate, and is given up after ten minutes.
func TestDeadNodeIsGivenUp(t *testing.T) {
	gone := func(w *fakeLeader) bool { return w.Table().Find("c") < 0 }
	synctest.Test(t, func(t *testing.T) {
		w := newLeader(nil)
		w.settle(t, "b", "c")
		w.change(func() { w.nodes["c"].dead = true })
		pass(9 * time.Minute)
		w.expect(t, "dead", "a#1, b#1")
		if gone(w) {
			t.Error("given up too soon")
		}
		w.change(func() { w.nodes["c"].dead, w.nodes["c"].Boot = false, 2 })
		pass(time.Second)
		w.expect(t, "back", "a#1, b#1, c#2")
		w.change(func() { w.nodes["c"].dead = true })
		// Another leader counts anew.
		pass(9 * time.Minute)
		w.change(func() { w.leading = false })
		pass(2 * time.Second)
		w.expect(t, "not leading", "")
		w.change(func() { w.leading = true })
		pass(9 * time.Minute)
		if gone(w) {
			t.Error("the node was given up for its silence during an earlier term")
		}
		pass(time.Minute + 2*time.Second)
		if !gone(w) {
			t.Error("not given up after ten minutes")
		}
	})
}

// After random failures, restarts and changes of the leader, raft has one or three voters, and
// each live node is a candidate.
func TestKeeperAtRandom(t *testing.T) {
	seeds := testenv.Rand(t)
	for range 20 {
		seed := seeds.Uint64()
		r := rand.New(rand.NewPCG(seed, 0))
		synctest.Test(t, func(t *testing.T) {
			defer func() {
				if t.Failed() {
					t.Logf("seed %d", seed)
				}
			}()
			w := newLeader(func(c *keeperConfig) { c.Voters = 3 })
			w.start(t)
			ids := []string{"b", "c", "d", "e"}
			for range 60 {
				id := ids[r.IntN(len(ids))]
				n := w.seenNode(id)
				if n == nil {
					n = w.meet(id)
				}
				switch r.IntN(6) {
				case 0, 1:
					w.change(func() { n.dead = !n.dead })
				case 2:
					w.change(func() { n.Boot++ })
				case 3:
					w.change(func() { n.Answers = !n.Answers })
				case 4:
					w.change(func() { w.leading = !w.leading })
					pass(0)
					w.change(func() { w.leading = true })
				}
				pass(time.Duration(r.IntN(2000)) * time.Millisecond)
			}
			w.change(func() {
				for _, n := range w.nodes {
					n.dead, n.Answers, n.Boot = false, true, n.Boot+1
				}
				w.nodes["a"].Boot = 1
			})
			pass(20 * time.Second)
			var want []string
			for _, n := range w.alive() {
				want = append(want, nodeinfo.Name(n.Process()))
			}
			w.expect(t, "at the end", strings.Join(want, ", "))
			voters := 0
			servers, err := w.Servers()
			for _, s := range servers {
				if s.Voter {
					voters++
				}
			}
			if err != nil || voters != 1 && voters != 3 {
				t.Errorf("%d voters: %+v, %v", voters, servers, err)
			}
		})
	}
}

package bootstrap

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/cluster/nodeinfo"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/ring"
)

// A network is nodes that try to found a cluster. Each has a view of the others of its own,
// which may be old or lack some.
type network struct {
	fail  func(format string, args ...any)
	now   time.Duration
	nodes map[string]*node
}

// A node is a Machine and what it has done.
type node struct {
	*Machine
	id       string
	in       *network
	told     []nodeinfo.Info // all that it ever told of itself, oldest first
	sees     map[string]int  // by id: how much of what others told has arrived
	lost     map[string]bool // others that count as dead
	fresh    bool
	cluster  string
	voters   string // those that its log was started with
	waits    string
	refused  error // outcome of its requests, and of starting a log
	asksUpon []string
}

func newNetwork(t interface{ Fatalf(string, ...any) }) *network {
	return &network{fail: t.Fatalf, nodes: map[string]*node{}}
}

// add starts a node that no other one has seen yet.
func (w *network) add(id string, change func(*Config, *nodeinfo.Info, *node)) *node {
	n := &node{id: id, in: w, sees: map[string]int{}, lost: map[string]bool{}, fresh: true}
	cfg := Config{Self: id, Expect: 3, Voters: 3, Joins: true}
	self := nodeinfo.Info{Member: ring.Member{ID: id, Boot: 1, PeerAddr: id + ":1"}, Durable: true, Fresh: true}
	if change != nil {
		change(&cfg, &self, n)
	}
	self.Expect, self.Fresh, self.ClusterID = cfg.Expect, n.fresh, n.cluster
	n.told = []nodeinfo.Info{self}
	n.Machine = New(cfg, !n.fresh, n.cluster)
	w.nodes[id] = n
	return n
}

// meet shows every node the newest of every other one.
func (w *network) meet() {
	for _, n := range w.nodes {
		for id, other := range w.nodes {
			n.sees[id], n.lost[id] = len(other.told), false
		}
	}
}

// settle steps all nodes until nothing changes. Each node sees all others.
func (w *network) settle() {
	for range 20 {
		w.now += time.Second
		w.meet()
		for _, id := range slices.Sorted(maps.Keys(w.nodes)) {
			w.nodes[id].look()
		}
	}
}

// look steps the node, carries the effects out and reports whether it is in a cluster.
func (n *node) look() bool {
	for {
		e := n.Step(n.in.now, View{Nodes: n.view(), ClusterID: n.cluster})
		self := n.told[len(n.told)-1]
		self.Fresh, self.ClusterID, self.Founders, self.Round = e.Tell.Fresh, e.Tell.ClusterID, e.Tell.Founders, e.Tell.Round
		if self != n.told[len(n.told)-1] {
			n.told = append(n.told, self)
		}
		n.waits = e.Waits
		switch {
		case e.Bootstrap != nil:
			n.Bootstrapped(n.in.now, n.bootstrap(e.Bootstrap))
		case e.Ask != "":
			n.asksUpon = append(n.asksUpon, e.Ask)
			if n.refused == nil {
				n.cluster = n.in.nodes[e.Ask].told[n.sees[e.Ask]-1].ClusterID
			}
			n.Asked(n.in.now, e.Ask, n.refused)
		default:
			return e.Done
		}
	}
}

func (n *node) bootstrap(voters []ring.Server) error {
	if n.refused != nil {
		return n.refused
	}
	var ids []string
	for _, v := range voters {
		ids = append(ids, v.ID+"@"+v.Addr)
	}
	n.voters = strings.Join(ids, " ")
	for _, other := range n.in.nodes {
		if other.voters != "" && other.voters != n.voters {
			n.in.fail("%s was founded with %s, %s with %s", n.id, n.voters, other.id, other.voters)
		}
	}
	return nil
}

// elect makes a log that was started name its cluster.
func (n *node) elect() {
	if n.voters != "" && n.cluster == "" {
		n.cluster = "cluster of " + n.voters
	}
}

// view returns what the node sees of the others.
func (n *node) view() []nodeinfo.Info {
	var all []nodeinfo.Info
	for id, other := range n.in.nodes {
		switch seen := n.sees[id]; {
		case id == n.id:
			all = append(all, n.told[len(n.told)-1])
		case seen > 0 && !n.lost[id]:
			all = append(all, other.told[seen-1])
		}
	}
	slices.SortFunc(all, func(a, b nodeinfo.Info) int { return strings.Compare(a.ID, b.ID) })
	return all
}

func TestThreeFoundOneCluster(t *testing.T) {
	for _, c := range []struct {
		name   string
		expect int
		voters int
		nodes  []string
		want   string // voters
	}{
		{"three", 3, 3, []string{"c", "a", "b"}, "a@a:1 b@b:1 c@c:1"},
		{"one voter", 3, 1, []string{"a", "b", "c"}, "a@a:1"},
		{"two of three vote as one", 2, 3, []string{"a", "b"}, "a@a:1"},
		{"four, and three vote", 4, 3, []string{"a", "b", "c", "d"}, "a@a:1 b@b:1 c@c:1"},
		{"five of six", 5, 5, []string{"a", "b", "c", "d", "e", "f"}, "a@a:1 b@b:1 c@c:1 d@d:1 e@e:1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newNetwork(t)
			for _, id := range c.nodes {
				w.add(id, func(cfg *Config, _ *nodeinfo.Info, _ *node) { cfg.Expect, cfg.Voters = c.expect, c.voters })
			}
			w.settle()
			for id, n := range w.nodes {
				if isVoter := strings.Contains(c.want, id+"@"); isVoter != (n.voters != "") || isVoter && n.voters != c.want {
					t.Errorf("%s was bootstrapped with %q, want %q", id, n.voters, c.want)
				}
				n.elect()
			}
			w.settle()
			for id, n := range w.nodes {
				told := n.told[len(n.told)-1]
				if n.cluster != "cluster of "+c.want || told.ClusterID != n.cluster || told.Fresh {
					t.Errorf("%s is in %q and tells %+v", id, n.cluster, told)
				}
				if waits := n.waits; waits != "" {
					t.Errorf("%s waits: %s", id, waits)
				}
			}
		})
	}
}

func TestWhatANodeWaitsFor(t *testing.T) {
	type setup = func(cfg *Config, self *nodeinfo.Info, n *node)
	seen := func(change func(*nodeinfo.Info)) nodeinfo.Info {
		n := nodeinfo.Info{Member: ring.Member{ID: "b", Boot: 1, PeerAddr: "b:1"}, Durable: true, Fresh: true, Expect: 3}
		change(&n)
		return n
	}
	for _, c := range []struct {
		name  string
		setup setup
		other *nodeinfo.Info
		want  string
	}{
		{"alone", nil, nil, "no address of --join responds: 1 of 3 expected nodes seen"},
		{"alone, joins", func(cfg *Config, _ *nodeinfo.Info, _ *node) { cfg.Expect = 0 }, nil, "no address of --join responds: give the gossip address of a member"},
		{"two", nil, new(seen(func(*nodeinfo.Info) {})), "2 of 3 expected nodes seen"},
		{"no node founds", func(cfg *Config, _ *nodeinfo.Info, _ *node) { cfg.Expect = 0 }, new(seen(func(*nodeinfo.Info) {})), "no node that responds has a cluster: give --bootstrap-expect to found one"},
		{"another number", nil, new(seen(func(n *nodeinfo.Info) { n.Expect = 5 })), "1 of 3 expected nodes seen; b expects 5: give all the same --bootstrap-expect"},
		{"no node votes", func(cfg *Config, self *nodeinfo.Info, _ *node) { cfg.Expect, self.Durable = 2, false }, new(seen(func(n *nodeinfo.Info) { n.Expect, n.Durable = 2, false })), "none of the 2 expected nodes can vote: give --data-dir"},
		{"agreement", func(cfg *Config, _ *nodeinfo.Info, _ *node) { cfg.Expect = 2 }, new(seen(func(n *nodeinfo.Info) { n.Expect = 2 })), "all 2 expected nodes seen, agreement awaited from b"},
		{"not its turn", func(cfg *Config, _ *nodeinfo.Info, _ *node) { cfg.Expect = 1 }, new(seen(func(n *nodeinfo.Info) { n.ID, n.Expect = "0", 1 })), "it looks for a cluster before it founds one"},
		{"refused", func(_ *Config, _ *nodeinfo.Info, n *node) { n.refused = errors.New("no") }, new(seen(func(n *nodeinfo.Info) { n.ClusterID = "x" })), "asked b to join: no"},
		{"a log without a name", nil, new(seen(func(n *nodeinfo.Info) { n.Fresh = false })), "b has a log that does not name its cluster yet"},
		{"its own log", func(_ *Config, _ *nodeinfo.Info, n *node) { n.fresh = false }, nil, "its log does not name its cluster yet: a majority of its voters must be up"},
		{"a lost log", func(_ *Config, _ *nodeinfo.Info, n *node) { n.cluster = "mine" }, new(seen(func(n *nodeinfo.Info) { n.ClusterID = "other" })), "no member of its cluster mine responds, and its data directory has lost the log"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newNetwork(t)
			n := w.add("a", c.setup)
			if c.other != nil {
				w.nodes[c.other.ID] = &node{id: c.other.ID, in: w, told: []nodeinfo.Info{*c.other}}
				n.sees[c.other.ID] = 1
			}
			if n.look() {
				t.Error("the node is in a log")
			}
			if got := n.waits; got != c.want {
				t.Errorf("waits for %q, want %q", got, c.want)
			}
		})
	}
}

func TestFreshNodeJoinsWhatItSees(t *testing.T) {
	w := newNetwork(t)
	for _, id := range []string{"x", "y"} {
		w.add(id, func(_ *Config, _ *nodeinfo.Info, n *node) { n.fresh, n.cluster = false, "one" })
	}
	for _, id := range []string{"a", "b", "c"} { // expect each other, and may not found
		w.add(id, nil)
	}
	w.settle()
	for id, n := range w.nodes {
		if n.cluster != "one" || n.voters != "" {
			t.Errorf("%s is in cluster %q, bootstrapped %q", id, n.cluster, n.voters)
		}
	}
	w.add("z", func(_ *Config, _ *nodeinfo.Info, n *node) { n.fresh, n.cluster = false, "two" })
	lost := w.add("d", func(_ *Config, _ *nodeinfo.Info, n *node) { n.cluster = "two" }) // and lost its log
	torn := w.add("e", nil)
	w.settle()
	if !slices.Equal(lost.asksUpon, []string{"z"}) {
		t.Errorf("d asked %v, want z of its own cluster", lost.asksUpon)
	}
	if got, want := torn.waits, "nodes of several clusters respond, one and two: give the seeds of only one cluster"; got != want {
		t.Errorf("e waits for %q, want %q", got, want)
	}
}

func TestFoundedAlone(t *testing.T) {
	w := newNetwork(t)
	n := w.add("a", func(cfg *Config, self *nodeinfo.Info, _ *node) {
		cfg.Expect, cfg.Joins, self.Durable = 1, false, false
	})
	n.look()
	if n.voters != "a@a:1" {
		t.Errorf("bootstrapped with %q, want itself", n.voters)
	}
	n.elect()
	if !n.look() {
		t.Errorf("not in its log: %s", n.waits)
	}
}

// A promise is kept while its proposer is out of sight: it may just have founded.
func TestPromiseIsKept(t *testing.T) {
	w := newNetwork(t)
	for _, id := range []string{"a", "b", "c", "d"} {
		w.add(id, nil)
	}
	a, b := w.nodes["a"], w.nodes["b"]
	w.meet()
	a.look()
	w.meet()
	b.look()
	if b.current.proposer.ID != "a" || b.current.hash != a.current.hash {
		t.Fatalf("b has promised %+v, a proposes %+v", b.current, a.current)
	}
	for _, id := range []string{"b", "c", "d"} {
		w.nodes[id].lost["a"] = true
	}
	for range 5 {
		for _, id := range []string{"b", "c", "d"} {
			w.nodes[id].look()
			w.nodes[id].sees = map[string]int{"b": len(b.told), "c": len(w.nodes["c"].told), "d": len(w.nodes["d"].told)}
		}
	}
	for id, n := range w.nodes {
		if n.voters != "" {
			t.Errorf("%s founded with %s while b's promise to a stands", id, n.voters)
		}
	}
	if b.current.proposer.ID != "a" {
		t.Errorf("b has broken its promise for %+v", b.current)
	}
	// a comes back as a new process that holds nothing: b is free.
	again := a.told[0]
	again.Boot = 2
	a.told = append(a.told, again)
	w.settle()
	if b.voters == "" {
		t.Errorf("b waits for %q after a came back", b.waits)
	}
}

// However late or one-sided gossip is, at most one cluster is founded and none of its founders
// joins another. Once all nodes see each other, all are in that cluster.
func TestNeverTwoClusters(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		// Steps are drawn evenly: failures take many steps, and rapid prefers few.
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		w := newNetwork(t)
		expect := 3 + r.IntN(4)/3
		ids := []string{"a", "b", "c", "d"}
		for _, id := range ids {
			w.add(id, func(cfg *Config, _ *nodeinfo.Info, _ *node) { cfg.Expect = expect })
		}
		old := r.IntN(4) == 0 // a cluster is near, and seldom seen
		if old {
			w.add("x", func(_ *Config, _ *nodeinfo.Info, n *node) { n.fresh, n.cluster = false, "old" })
		}
		all := slices.Sorted(maps.Keys(w.nodes))
		deaf := map[string]int{} // pairs in which one node does not hear of the other for a while: 1 keeps what it saw, 2 calls it dead
		for range r.IntN(300) {
			n := w.nodes[ids[r.IntN(len(ids))]]
			if r.IntN(12) == 0 {
				for _, id := range ids {
					for _, other := range all {
						deaf[id+other] = max(0, r.IntN(4)-1)
						if other == "x" && r.IntN(4) > 0 {
							deaf[id+other] = 2
						}
					}
				}
			}
			if r.IntN(20) == 0 {
				n.elect()
			}
			for _, id := range all {
				news := len(w.nodes[id].told)
				switch what := r.IntN(4); {
				case deaf[n.id+id] == 2:
					n.lost[id] = true
				case deaf[n.id+id] == 1 || what == 0:
				case what == 1: // something newer, not always the newest
					n.sees[id], n.lost[id] = n.sees[id]+r.IntN(news-n.sees[id]+1), false
				default:
					n.sees[id], n.lost[id] = news, false
				}
			}
			n.look()
		}
		for _, n := range w.nodes {
			for _, id := range ids {
				if strings.Contains(n.voters, id+"@") && w.nodes[id].cluster == "old" {
					t.Fatalf("%s counts on %s, which has joined the old cluster", n.id, id)
				}
			}
		}
		if old {
			return
		}
		w.settle()
		for _, n := range w.nodes {
			n.elect()
		}
		w.settle()
		for id, n := range w.nodes {
			if n.cluster == "" || n.cluster != w.nodes["a"].cluster {
				t.Fatalf("%s is in %q, a in %q; %s waits for %q", id, n.cluster, w.nodes["a"].cluster, id, n.waits)
			}
		}
	})
}

// Only one cluster is ever chosen to write to a node's log.
func TestChosenCluster(t *testing.T) {
	self := nodeinfo.Info{Member: ring.Member{ID: "a", PeerAddr: "a:1"}, Durable: true}
	one, two := nodeinfo.Info{Member: ring.Member{ID: "x"}, ClusterID: "one"}, nodeinfo.Info{Member: ring.Member{ID: "y"}, ClusterID: "two"}
	for _, c := range []struct {
		name        string
		founded     bool
		view        View
		chosen, ask string
	}{
		{"one in sight", false, View{Nodes: []nodeinfo.Info{self, one}}, "one", "x"},
		{"seeds not tried yet", false, View{Nodes: []nodeinfo.Info{self, one}, Searching: true}, "", ""},
		{"two in sight", false, View{Nodes: []nodeinfo.Info{self, one, two}}, "", ""},
		{"one of two is pinned", false, View{Nodes: []nodeinfo.Info{self, one, two}, Pinned: "two"}, "two", "y"},
		{"the pinned one is gone", false, View{Nodes: []nodeinfo.Info{self}, Pinned: "two"}, "", ""},
		{"it has founded another", true, View{Nodes: []nodeinfo.Info{self, one}}, "", ""},
	} {
		m := New(Config{Self: "a", Expect: 1, Voters: 1}, false, "")
		if c.founded {
			m.Step(0, View{Nodes: []nodeinfo.Info{self}})
			m.Bootstrapped(0, nil)
		}
		if e := m.Step(0, c.view); e.Chosen != c.chosen || e.Ask != c.ask || e.Bootstrap != nil {
			t.Errorf("%s: chooses %q, asks %q, founds with %v; want %q, %q, nobody", c.name, e.Chosen, e.Ask, e.Bootstrap, c.chosen, c.ask)
		}
	}
}

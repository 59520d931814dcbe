package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"go.uber.org/goleak"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/suite"
	"github.com/weir-io/weir/ring"
)

func TestMain(m *testing.M) {
	suite.Main(m)
}

// testGossip is a gossip of a test.
type testGossip struct {
	*Gossip
	changes atomic.Int64
}

func gossipOf(t testing.TB, id string, boot ring.Boot, join ...string) Config {
	return Config{
		Self: nodeinfo.Info{Member: ring.Member{ID: id, Boot: boot, Zone: "z", PeerAddr: "127.0.0.1:1"}, Fresh: true, Expect: 3},
		Bind: "127.0.0.1:0", Join: join, Logger: testLog(t, id),
	}
}

const longest = 30 * time.Second // bounds every wait; a test that runs into it has failed

// await waits until done returns true.
func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	poll.Eventually(t, what, poll.True(done))
}

func testLog(t testing.TB, id string) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelInfo})).With("node", id)
}

func startGossip(t testing.TB, cfg Config) *testGossip {
	t.Helper()
	h := &testGossip{}
	cfg.Changed = func() { h.changes.Add(1) }
	g, err := Start(cfg)
	if err != nil {
		t.Fatalf("start gossip of %s: %v", cfg.Self.ID, err)
	}
	h.Gossip = g
	t.Cleanup(g.Close)
	return h
}

// sees waits until a node sees these, as "id#boot id#boot".
func (h *testGossip) sees(t testing.TB, want string) {
	t.Helper()
	var got string
	defer func() {
		if t.Failed() {
			t.Logf("%s sees %q, want %q", h.name, got, want)
		}
	}()
	await(t, h.name+" sees "+want, func() bool {
		var names []string
		for _, n := range h.Alive() {
			names = append(names, nodeinfo.Name(n.Process()))
		}
		got = strings.Join(names, " ")
		return got == want
	})
}

func TestGossipReportsMembers(t *testing.T) { bubble.Run(t, testGossipReportsMembers) }

func testGossipReportsMembers(t *testing.T) {
	a := startGossip(t, gossipOf(t, "a", 1))
	b := startGossip(t, gossipOf(t, "b", 7, a.Addr()))
	c := startGossip(t, gossipOf(t, "c", 3, a.Addr()))
	for _, h := range []*testGossip{a, b, c} {
		h.sees(t, "a#1 b#7 c#3")
	}
	before := c.changes.Load()
	b.Update(func(self *nodeinfo.Info) {
		self.ID, self.Boot = "x", 9 // no business of an update
		self.Fresh, self.ClusterID, self.Founders = false, "0123456789abcdef", 42
	})
	want := b.cfg.Self
	want.Fresh, want.ClusterID, want.Founders = false, "0123456789abcdef", 42
	await(t, "c to hear what b tells", func() bool {
		got, ok := c.Find("b")
		return ok && got == want
	})
	await(t, "Changed to be called for the update", func() bool { return c.changes.Load() != before })
	if got, ok := b.Find("b"); !ok || got != want {
		t.Errorf("b tells itself %+v, want %+v", got, want)
	}
	if _, ok := a.Find("d"); ok {
		t.Error("a finds a node that never existed")
	}

	if err := b.Leave(longest); err != nil {
		t.Errorf("leave: %v", err)
	}
	b.Close()
	a.sees(t, "a#1 c#3")
	c.Close() // as a crash: it is found out
	a.sees(t, "a#1")
	b.Close()
	if err := b.Leave(longest); err != nil {
		t.Errorf("leave after close: %v", err)
	}
}

func TestGossipUpdatesInOrder(t *testing.T) { bubble.Run(t, testGossipUpdatesInOrder) }

func testGossipUpdatesInOrder(t *testing.T) {
	a := startGossip(t, gossipOf(t, "a", 1))
	b := startGossip(t, gossipOf(t, "b", 1, a.Addr()))
	a.sees(t, "a#1 b#1")
	for i := range 50 {
		b.Update(func(self *nodeinfo.Info) { self.Round = uint32(i + 1) })
	}
	await(t, "the last of many updates", func() bool {
		n, ok := a.Find("b")
		return ok && n.Round == 50
	})
}

func TestSeedThatComesLater(t *testing.T) { bubble.Run(t, testSeedThatComesLater) }

func testSeedThatComesLater(t *testing.T) {
	addr := freeaddr.Free(t)
	a := startGossip(t, gossipOf(t, "a", 1, "127.0.0.1:1", "no such name", addr))
	cfg := gossipOf(t, "b", 2)
	cfg.Bind = addr
	startGossip(t, cfg)
	a.sees(t, "a#1 b#2")
}

func TestLastKnownIsFoundAgain(t *testing.T) { bubble.Run(t, testLastKnownIsFoundAgain) }

func testLastKnownIsFoundAgain(t *testing.T) {
	a := startGossip(t, gossipOf(t, "a", 1))
	first := gossipOf(t, "b", 1, a.Addr())
	first.Bind = freeaddr.Free(t) // a port that the system does not reuse while b is away
	b := startGossip(t, first)
	a.sees(t, "a#1 b#1")
	b.Close()
	a.sees(t, "a#1")
	again := gossipOf(t, "b", 2) // has no seeds: it can only be found
	again.Bind = b.Addr()
	startGossip(t, again).sees(t, "a#1 b#2")
	a.sees(t, "a#1 b#2")
}

func TestRestartIsNoConflict(t *testing.T) { bubble.Run(t, testRestartIsNoConflict) }

func testRestartIsNoConflict(t *testing.T) {
	a := startGossip(t, gossipOf(t, "a", 1))
	b := startGossip(t, gossipOf(t, "b", 1, a.Addr()))
	a.sees(t, "a#1 b#1")
	b.Close()
	again := startGossip(t, gossipOf(t, "b", 2, a.Addr())) // before the first is called dead
	a.sees(t, "a#1 b#2")
	await(t, "the predecessor to be called dead", func() bool {
		if err := again.Conflict(); err != nil {
			t.Fatal(err)
		}
		again.mu.Lock()
		defer again.mu.Unlock()
		return len(again.seen) == 1
	})
}

// Of two live nodes with one id, the later one ends, and does not take the place of the first.
func TestNodeWithDuplicateIDStops(t *testing.T) { bubble.Run(t, testNodeWithDuplicateIDStops) }

func testNodeWithDuplicateIDStops(t *testing.T) {
	witness := startGossip(t, gossipOf(t, "w", 1))
	cfg := gossipOf(t, "n", 1, witness.Addr())
	cfg.Self.ClusterID, cfg.Self.Fresh = "one", false
	first := startGossip(t, cfg)
	witness.sees(t, "n#1 w#1")
	ended := make(chan error, 2)
	for boot, cluster := range map[uint64]string{2: "", 3: "one"} { // typed wrong, and a copied directory
		cfg := gossipOf(t, "n", ring.Boot(boot), witness.Addr())
		cfg.Self.ClusterID, cfg.Ends = cluster, func(why error) { ended <- why }
		startGossip(t, cfg)
	}
	for range 2 {
		if why := (<-ended).Error(); !strings.Contains(why, "another node is called n and responds at 127.0.0.1:") {
			t.Errorf("it ends because %s", why)
		}
	}
	if err := first.Conflict(); err != nil {
		t.Errorf("the first: %v", err)
	}
	witness.sees(t, "n#1 w#1")
}

// Nodes of other clusters are refused, whichever side dials, and whenever a node got its cluster.
func TestClustersDoNotMix(t *testing.T) { bubble.Run(t, testClustersDoNotMix) }

func testClustersDoNotMix(t *testing.T) {
	start := func(id string, boot ring.Boot, cluster string, join ...string) *testGossip {
		cfg := gossipOf(t, id, boot, join...)
		cfg.Self.ClusterID, cfg.Self.Fresh = cluster, cluster == ""
		return startGossip(t, cfg)
	}
	a1 := start("n1", 1, "A")
	a2 := start("n2", 1, "A", a1.Addr())
	b1 := start("n1", 2, "B")
	b2 := start("n2", 2, "B", a1.Addr(), b1.Addr()) // one seed is wrong
	a2.sees(t, "n1#1 n2#1")
	b2.sees(t, "n1#2 n2#2")
	b3 := start("n3", 2, "B", a1.Addr()) // all seeds are
	await(t, "b3 to say so", func() bool { return b3.Stranded() != nil })
	if got := b3.Stranded().Error(); !strings.Contains(got, "cluster B") || !strings.Contains(got, "cluster A") || !strings.Contains(got, "--join") {
		t.Errorf("b3 says %q", got)
	}
	await(t, "b2 to try its seeds", b2.Searched)
	if err := errors.Join(b2.Stranded(), b2.Misled()); err != nil {
		t.Errorf("b2, which found its cluster: %v", err)
	}
	b3.Close() // it would find its cluster through the next node
	// A node without a cluster sees both, until it belongs to one.
	fresh := start("n4", 3, "", a1.Addr(), b1.Addr())
	fresh.sees(t, "n1#1 n1#2 n2#1 n2#2 n4#3")
	a2.sees(t, "n1#1 n2#1 n4#3")
	b2.sees(t, "n1#2 n2#2 n4#3")
	fresh.Update(func(self *nodeinfo.Info) { self.ClusterID, self.Fresh = "B", false })
	fresh.sees(t, "n1#2 n2#2 n4#3")
	a2.sees(t, "n1#1 n2#1")
	b2.sees(t, "n1#2 n2#2 n4#3")
}

// A node whose address another cluster calls has met foreign nodes, but has no foreign seeds.
func TestForeignCallerIsNoForeignSeed(t *testing.T) { bubble.Run(t, testForeignCallerIsNoForeignSeed) }

func testForeignCallerIsNoForeignSeed(t *testing.T) {
	start := func(cluster string, join ...string) *testGossip {
		cfg := gossipOf(t, "n1", 1, join...)
		cfg.Self.ClusterID, cfg.Self.Fresh = cluster, false
		return startGossip(t, cfg)
	}
	called := start("A")
	caller := start("B", called.Addr())
	await(t, "both to have met", func() bool {
		return called.searched.Load() && caller.searched.Load() && called.Stranded() != nil && caller.misled.Load()
	})
	if a, b := called.SeedsMayBeForeign(), caller.SeedsMayBeForeign(); a || !b {
		t.Errorf("seeds may be foreign: %t at the called node and %t at the caller, want false and true", a, b)
	}
}

// A few bytes that promise a long list do not make the node reserve memory for it.
func TestStreamsAreBounded(t *testing.T) { bubble.Run(t, testStreamsAreBounded) }

func testStreamsAreBounded(t *testing.T) {
	a := startGossip(t, gossipOf(t, "a", 1))
	head := func(nodes, state int) []byte {
		var b bytes.Buffer
		b.WriteByte(pushPullMessage)
		list := struct {
			Nodes, UserStateLen int
			Join                bool
		}{nodes, state, true}
		if err := codec.NewEncoder(&b, &codec.MsgpackHandle{}).Encode(&list); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, says := range [][]byte{head(1<<20, 0), head(1, 20<<20), {9, 1, 2, 3}} {
		for range 2 * maxInbound {
			c, err := netstack.Dial(t.Context(), "tcp", a.Addr())
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.Write(says); err != nil {
				t.Fatal(err)
			}
			_ = c.SetReadDeadline(time.Now().Add(longest))
			_, _ = io.Copy(io.Discard, c) // until it is closed
			_ = c.Close()
		}
	}
	runtime.ReadMemStats(&after)
	if grown := after.TotalAlloc - before.TotalAlloc; grown > 32<<20 {
		t.Errorf("%d MiB were allocated", grown>>20)
	}
	startGossip(t, gossipOf(t, "b", 1, a.Addr())).sees(t, "a#1 b#1")
}

func TestLostNodesAreBounded(t *testing.T) {
	g := &Gossip{seen: map[string]heard{}, known: map[string]lastKnown{"live": {}}}
	for i := range 3 * maxKnown {
		g.loseLocked(heard{Info: nodeinfo.Info{Member: ring.Member{ID: fmt.Sprint(i)}}, addr: "x"})
	}
	if _, live := g.known["live"]; len(g.known) != maxKnown+1 || !live {
		t.Errorf("%d known, the live one %t; want %d", len(g.known), live, maxKnown+1)
	}
}

func TestGossipRefusesToStart(t *testing.T) { bubble.Run(t, testGossipRefusesToStart) }

func testGossipRefusesToStart(t *testing.T) {
	udp, err := netstack.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = udp.Close() }()
	tcp, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tcp.Close() }()
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	for name, taken := range map[string]string{"tcp": tcp.Addr().String(), "udp": udp.LocalAddr().String()} {
		cfg := gossipOf(t, "a", 1)
		cfg.Bind = taken
		if _, err := Start(cfg); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("%s port taken: %v, want %v inside", name, err, syscall.EADDRINUSE)
		}
	}
	for want, spoil := range map[string]func(*Config){
		"is not id#boot":       func(c *Config) { c.Self.ID = "" },
		`name "a#b#1"`:         func(c *Config) { c.Self.ID = "a#b" },
		`zone "zzz`:            func(c *Config) { c.Self.Zone = strings.Repeat("z", nodeinfo.MaxBytes) },
		"bytes of gossip":      func(c *Config) { c.Self.Zone = strings.Repeat("z", nodeinfo.MaxBytes-100) },
		"binds every address":  func(c *Config) { c.Bind = "0.0.0.0:0" },
		"--advertise: look up": func(c *Config) { c.Advertise = "no such name" },
		"missing port":         func(c *Config) { c.Bind = "127.0.0.1" },
	} {
		cfg := gossipOf(t, "a", 1)
		spoil(&cfg)
		g, err := Start(cfg)
		if err == nil {
			g.Close()
		}
		if !errtest.Contains(err, want) {
			t.Errorf("Start = %v, want an error with %q", err, want)
		}
	}
}

func TestGossipAdvertises(t *testing.T) { bubble.Run(t, testGossipAdvertises) }

func testGossipAdvertises(t *testing.T) {
	cfg := gossipOf(t, "a", 1)
	cfg.Bind, cfg.Advertise = "0.0.0.0:0", "127.0.0.1"
	a := startGossip(t, cfg)
	_, port, err := net.SplitHostPort(a.Addr())
	if err != nil {
		t.Fatal(err)
	}
	b := startGossip(t, gossipOf(t, "b", 1, "127.0.0.1:"+port))
	b.sees(t, "a#1 b#1")
	b.mu.Lock()
	defer b.mu.Unlock()
	if got, want := b.seen["a#1"].addr, "127.0.0.1:"+port; got != want {
		t.Errorf("a is dialled at %s, want %s", got, want)
	}
}

// A node that is closed while it waits for a seed's answer leaves nothing running.
func TestGossipCloses(t *testing.T) { bubble.Run(t, testGossipCloses) }

func testGossipCloses(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	silent, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	g, err := Start(gossipOf(t, "a", 1, silent.Addr().String()))
	if err != nil {
		t.Fatal(err)
	}
	c, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	g.Close()
}

// A removed node is dialled only if it is a seed, and no failure is reported. The removal may come before
// gossip has lost the node.
func TestRemovedNodeIsNotSearched(t *testing.T) { bubble.Run(t, testRemovedNodeIsNotSearched) }

func testRemovedNodeIsNotSearched(t *testing.T) {
	const seed, other = "127.0.0.1:1", "127.0.0.1:2"
	g := startGossip(t, gossipOf(t, "a", 1, seed))
	lose := func(id, addr string) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.loseLocked(heard{Info: nodeinfo.Info{Member: ring.Member{ID: id}}, addr: addr})
	}
	expect := func(fails bool, want ...string) {
		t.Helper()
		got, _ := g.absent()
		if err := g.rejoin(); !slices.Equal(got, want) || !errtest.ContainsIf(fails, err, "connection refused") {
			t.Errorf("dials %v with error %v, want %v and an error: %v", got, err, want, fails)
		}
	}
	lose("b", seed)
	lose("c", other)
	g.Forget("b")
	expect(true, seed, other)
	g.Forget("c")
	expect(false, seed)
	lose("c", other)
	expect(false, seed)
}

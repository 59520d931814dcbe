package policystore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/suite"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/raftdisk"
	"github.com/weir-io/weir/policystore/raftnet"
	"github.com/weir-io/weir/ring"
)

func TestMain(m *testing.M) { suite.Main(m) }

const long = 20 * time.Second // bounds every wait; a test that runs into it has failed

// layer is raft over plain TCP.
type layer struct{ net.Listener }

func (l layer) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return netstack.Dial(ctx, "tcp", raftnet.Unnamed(addr))
}

// A memberLayer dials the running nodes of one cluster only: another test may have the port of a stopped one.
type memberLayer struct {
	layer
	c *testCluster
}

func (l memberLayer) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	l.c.mu.Lock()
	n := l.c.byAddr[raftnet.Unnamed(addr)]
	l.c.mu.Unlock()
	if n == nil {
		return nil, fmt.Errorf("dial %s: connection refused", addr)
	}
	return l.layer.Dial(addr, timeout)
}

// testCluster is stores that call each other's ProposeLocal.
type testCluster struct {
	keys   map[string]*seal.Keys // by node id
	t      testing.TB
	mu     sync.Mutex
	byAddr map[string]*testNode // guarded by mu; those that run

	// Of the nodes that start from now on: see Config.
	wrapDisk      func(raftdisk.Store) raftdisk.Store
	beforeCompile func([]*document.Document)
	protocols     func() map[string]uint32
	clock         clock.Clock
}

type testNode struct {
	*Store
	id, addr, path string
	c              *testCluster
	dir            *datadir.Dir
	mu             sync.Mutex
	epochs         []ring.Epoch           // guarded by mu; of the tables delivered
	damages        atomic.Int32           // calls of OnDamage
	ahead          bool                   // guarded by mu; Table returned a table before OnTable saw it
	versions       []bucket.PolicyVersion // guarded by mu; of the policies that came into force
}

func newTestCluster(t testing.TB) *testCluster {
	return &testCluster{t: t, byAddr: map[string]*testNode{}}
}

// start opens a store; path "" keeps it in memory.
func (c *testCluster) start(id, path string) *testNode {
	c.t.Helper()
	n, err := c.tryStart(id, path)
	if err != nil {
		c.t.Fatalf("start %s: %v", id, err)
	}
	c.t.Cleanup(n.stop)
	return n
}

func (c *testCluster) tryStart(id, path string) (*testNode, error) {
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	log, _ := condition.Attach(slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})))
	n := &testNode{id: id, addr: l.Addr().String(), path: path, c: c}
	if path != "" {
		if n.dir, err = datadir.OpenSealed(path, id, c.keys[id]); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	boot := uint64(1)
	if n.dir != nil {
		boot = n.dir.Boot()
	}
	opened, err := Open(Config{
		NodeID: id, Boot: ring.Boot(boot), Dir: n.dir, wrapDisk: c.wrapDisk, beforeCompile: c.beforeCompile, Layer: memberLayer{layer{l}, c}, Forward: c.forward, Address: c.address,
		Protocols: c.protocols, Clock: c.clock, OnTable: n.onTable, OnPolicies: n.onPolicies, OnDamage: func(error) { n.damages.Add(1) },
		Log: log.With("node", id),
	})
	if err != nil {
		if n.dir != nil {
			err = errors.Join(err, n.dir.Close())
		}
		return nil, err
	}
	n.mu.Lock()
	n.Store = opened
	n.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byAddr[n.addr] = n
	return n, nil
}

func (c *testCluster) forward(ctx context.Context, leader string, entry []byte) ([]byte, error) {
	addr := c.address(leader)
	c.mu.Lock()
	n := c.byAddr[addr]
	c.mu.Unlock()
	if n == nil {
		return nil, fmt.Errorf("dial %s: connection refused", leader)
	}
	return n.ProposeLocal(ctx, entry)
}

func (c *testCluster) address(id string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for addr, n := range c.byAddr {
		if n.id == id {
			return addr
		}
	}
	return ""
}

func (n *testNode) onTable(t *ring.Table) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.epochs = append(n.epochs, t.Epoch)
	if n.Store != nil && n.Table().Epoch >= t.Epoch {
		n.ahead = true
	}
}

func (n *testNode) onPolicies(s *policy.Snapshot) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.versions = append(n.versions, s.Version)
}

// stop closes the store; it may be called again.
func (n *testNode) stop() {
	n.c.mu.Lock()
	running := n.c.byAddr[n.addr] == n
	delete(n.c.byAddr, n.addr)
	n.c.mu.Unlock()
	if !running {
		return
	}
	if err := n.Close(); err != nil {
		n.c.t.Errorf("close %s: %v", n.id, err)
	}
	time.Sleep(time.Millisecond) // raft names its snapshots by the millisecond, and work takes no virtual time
	if n.dir != nil {
		if err := n.dir.Close(); err != nil {
			n.c.t.Errorf("close dir of %s: %v", n.id, err)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.IsSorted(n.epochs) || !slices.IsSorted(n.versions) || n.ahead {
		n.c.t.Errorf("%s: tables %v (ahead of OnTable: %t) or policies %v went backwards", n.id, n.epochs, n.ahead, n.versions)
	}
}

// voters starts n voters with directories as one cluster and returns its leader first.
func (c *testCluster) voters(n int) []*testNode {
	c.t.Helper()
	var nodes []*testNode
	var servers []ring.Server
	for i := range n {
		node := c.start(fmt.Sprintf("n%d", i+1), volume.InMemory(c.t))
		nodes = append(nodes, node)
		servers = append(servers, ring.Server{ID: node.id, Addr: node.addr, Voter: true})
	}
	for _, node := range nodes {
		if !node.Fresh() {
			c.t.Fatalf("%s is not fresh", node.id)
		}
		if err := node.Bootstrap(servers); err != nil {
			c.t.Fatal(err)
		}
	}
	leader := c.leader(nodes...)
	slices.SortFunc(nodes, func(a, b *testNode) int {
		switch {
		case a == leader:
			return -1
		case b == leader:
			return 1
		}
		return 0
	})
	return nodes
}

// leader waits until one of nodes leads and all of them know the cluster.
func (c *testCluster) leader(nodes ...*testNode) *testNode {
	c.t.Helper()
	var leader *testNode
	eventually(c.t, "a leader", func() bool {
		for _, n := range nodes {
			if n.Leading() {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

func eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	poll.Eventually(t, what, poll.True(done))
}

// within returns a context that ends before the test has failed.
func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// documentOf returns a valid document of a domain with policies of these names.
func documentOf(domain string, names ...string) Document {
	text := "domain: " + domain + "\npolicies:\n"
	if len(names) == 0 {
		text = "domain: " + domain + "\npolicies: []\n"
	}
	for _, name := range names {
		text += "  - name: " + name + "\n    key: [user]\n    limits: [{algorithm: token_bucket, rate: 10/s}]\n"
	}
	return Document{Text: text}
}

func change(docs ...Document) Change {
	return Change{Documents: docs, Origin: Origin{Actor: "ann", Reason: "test"}}
}

// mustApply applies a change that is not to be refused and returns the version. It tries again
// without a leader: an election may take longer than a change waits for it.
func (n *testNode) mustApply(c Change) uint64 {
	n.c.t.Helper()
	ctx := within(n.c.t, long)
	res, err := n.Apply(ctx, c)
	for errors.Is(err, ErrNoLeader) && ctx.Err() == nil {
		res, err = n.Apply(ctx, c)
	}
	if err != nil {
		n.c.t.Fatalf("apply at %s: %v", n.id, err)
	}
	if v := n.Policies().Version; v < res.PolicyVersion {
		n.c.t.Fatalf("apply at %s returned version %d while %d is in force", n.id, res.PolicyVersion, v)
	}
	return uint64(res.PolicyVersion)
}

// agree waits until all nodes have the same policies and table.
func agree(t testing.TB, nodes ...*testNode) {
	t.Helper()
	eventually(t, "all nodes agree", func() bool {
		for _, n := range nodes {
			if n.Policies().Version != nodes[0].Policies().Version || n.Policies().Hash != nodes[0].Policies().Hash || n.Table().Epoch != nodes[0].Table().Epoch || n.ClusterID() != nodes[0].ClusterID() || n.ClusterID() == "" {
				return false
			}
		}
		return true
	})
}

func members(ids ...string) []ring.Member {
	var ms []ring.Member
	for _, id := range ids {
		ms = append(ms, ring.Member{ID: id, Boot: 1, State: ring.Up, PeerAddr: id + ":1"})
	}
	return ms
}

// documents returns the documents in force.
func (n *testNode) documents() []*Document {
	docs, _ := n.Documents()
	return docs
}

// mustList makes the processes of these nodes the members of the table.
func (n *testNode) mustList(ids ...string) {
	n.c.t.Helper()
	list := members(ids...)
	if _, err := n.ChangeTable(within(n.c.t, long), n.Table().Next(list, ring.Place(list), ring.Avoid{}).Change); err != nil {
		n.c.t.Fatal(err)
	}
}

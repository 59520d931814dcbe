// Package nodetest runs clusters of package local inside a test.
//
// All functions end the test instead of returning errors, and everything they start is
// stopped when the test ends. Nodes use real sockets and the real clock, except inside [InVirtualTime].
package nodetest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/local"
)

// A Cluster is nodes that know each other.
type Cluster struct {
	*local.Cluster
	t     testing.TB
	ports *gossipPorts
}

// A Node is one running node and a connection to its gRPC server.
type Node = local.Node

// Config returns the settings of a node that listens on free loopback ports and keeps
// its data in a folder of the test.
func Config(t testing.TB, id string) node.Config {
	cfg := node.Default()
	cfg.NodeID, cfg.DataDir = id, volume.InMemory(t)
	cfg.GRPCAddr, cfg.PeerAddr, cfg.HTTPAddr, cfg.GossipAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Logger = logger(t)
	settle(&cfg)
	return cfg
}

// settle sets what all nodes of tests have in common.
func settle(cfg *node.Config) {
	cfg.BucketMemory, cfg.RESPAddr = 64<<20, "127.0.0.1:0"
	if bubble.Network() != nil {
		return // virtual time has no stalls, so the timeouts of production hold
	}
	// All nodes of a test share one process, and the machine with other tests: an owner
	// that gets no CPU for a quarter of a second is not what they are about.
	cfg.ForwardTimeout, cfg.CheckTimeout = 2*time.Second, 5*time.Second
}

// logger logs to the test's own log, which is shown when it fails.
func logger(t testing.TB) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), nil))
}

// Start starts n nodes as one cluster and waits until all are ready and agree. changes are applied
// to the settings of each node.
func Start(t testing.TB, n int, changes ...func(*node.Config)) *Cluster {
	t.Helper()
	ports := &gossipPorts{t: t}
	change := func(cfg *node.Config) {
		settle(cfg)
		for _, f := range changes {
			f(cfg)
		}
		ports.choose(cfg)
	}
	started, err := local.Start(t.Context(), local.Config{Nodes: n, Dir: volume.InMemory(t), Logger: logger(t), Change: change})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := started.Close(); err != nil {
			t.Error(err)
		}
	})
	for _, n := range started.Nodes {
		ports.forget(n)
	}
	return &Cluster{started, t, ports}
}

// Join starts one more node that joins the cluster, and waits until it is ready.
func (c *Cluster) Join(id string) *Node {
	c.t.Helper()
	n := must(c.t, c.Cluster.Join, id)
	c.ports.forget(n)
	return n
}

// Restart starts a stopped node again with its data directory and waits until it is ready.
func (c *Cluster) Restart(old *Node) *Node {
	c.t.Helper()
	return c.again(c.Cluster.Restart, *old)
}

// StartAgain starts a stopped node again with its data directory. It may be ready only
// when others are back too.
func (c *Cluster) StartAgain(old *Node) *Node {
	c.t.Helper()
	return c.again(c.Cluster.StartAgain, *old)
}

// again starts a stopped node at a new gossip address.
func (c *Cluster) again(start func(context.Context, *Node) (*Node, error), old Node) *Node {
	c.t.Helper()
	c.ports.choose(&old.Config)
	n := must(c.t, start, &old)
	c.ports.forget(n)
	return n
}

// must starts a node, or ends the test.
func must[Arg any](t testing.TB, start func(context.Context, Arg) (*Node, error), arg Arg) *Node {
	t.Helper()
	n, err := start(t.Context(), arg)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Leave stops a node the graceful way.
func (c *Cluster) Leave(n *Node) {
	c.t.Helper()
	if err := c.Cluster.Leave(context.WithoutCancel(c.t.Context()), n); err != nil {
		c.t.Error(err)
	}
}

// WaitReady waits until every running node is ready and the table of each names all of
// them.
func (c *Cluster) WaitReady() {
	c.t.Helper()
	if err := c.Cluster.WaitReady(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// Agree waits, at most within, until all running nodes report the same table epoch,
// policy version and policy hash.
func (c *Cluster) Agree(within time.Duration) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), within)
	defer cancel()
	if err := c.Cluster.Agree(ctx); err != nil {
		c.t.Fatal(err)
	}
}

// Apply applies a policy document through a node and waits until all nodes have it.
func (c *Cluster) Apply(n *Node, document string) {
	c.t.Helper()
	if _, err := c.Cluster.Apply(c.t.Context(), n, document); err != nil {
		c.t.Fatal(err)
	}
}

// Dial connects to the gRPC server of a node until the test ends.
func Dial(t testing.TB, addr string) *grpc.ClientConn {
	t.Helper()
	conn, err := local.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// Eventually waits until check returns nil, and ends the test if that takes too long.
func Eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	poll.Eventually(t, what, check)
}

// EventuallyWithin is Eventually with a time limit of its own.
func EventuallyWithin(t testing.TB, within time.Duration, what string, check func() error) {
	t.Helper()
	poll.Within(t, within, what, check)
}

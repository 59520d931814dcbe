// Package local runs clusters of real nodes in one process: real sockets on loopback,
// real data directories, nothing replaced. The demo, the benchmark and the tests of
// clusters use it; tests through package nodetest, which ends the test on an error.
//
// A Cluster is for one goroutine. Its nodes serve as any others do, and their connections
// may be used by many goroutines. Waiting methods return when ctx ends, or after a minute.
package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
	"github.com/weir-io/weir/node"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// patience bounds every wait.
	patience = time.Minute
	// bucketMemory is what each node has for its buckets, unless Config.Change says
	// otherwise: room for about a million.
	bucketMemory = 128 << 20
	// maxAnswer is how large an answer may grow, in bytes.
	maxAnswer = 8 << 20
	// deadAddr is an address at which no node listens. The first node of several needs one:
	// without any address to join it would start a cluster by itself.
	deadAddr = "127.0.0.1:1"
)

// Config says which cluster to start. The zero Config is a cluster of one.
type Config struct {
	Nodes  int          // 0 = 1
	Dir    string       // keeps a folder for each node's data; "" = a temporary one, which Close removes
	Logger *slog.Logger // gets the lines of all nodes, each with its id; nil discards
	// Change, unless it is nil, changes the settings of a node before it starts.
	Change func(*node.Config)
}

// A Cluster is nodes that know each other.
type Cluster struct {
	Nodes []*Node // in order of their start; stopped ones stay

	cfg       Config
	temporary bool // cfg.Dir is to be removed
}

// A Node is one node and a connection to its gRPC server. The connection has no credential: if auth is on, put a key
// into the metadata of each call's context, also for [Cluster.Apply]. If the node's GRPCAddr is empty, Conn, Limiter and
// Admin are nil.
type Node struct {
	*node.Node
	Config  node.Config
	Conn    *grpc.ClientConn
	Limiter weirv1.LimiterClient
	Admin   weirv1.AdminClient
	stopped bool
}

// Start starts a cluster and waits until all nodes are ready and the table of each names
// all of them. If it returns an error nothing is left running.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Cluster{cfg: cfg}
	if cfg.Dir == "" {
		dir, err := os.MkdirTemp("", "weir-")
		if err != nil {
			return nil, fmt.Errorf("temporary folder for data: %w", err)
		}
		c.cfg.Dir, c.temporary = dir, true
	}
	if err := c.startAll(ctx, max(cfg.Nodes, 1)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) startAll(ctx context.Context, n int) error {
	for i := range n {
		cfg := c.config(fmt.Sprintf("n%d", i+1))
		if n > 1 {
			cfg.BootstrapExpect = n
			if cfg.Join = c.seeds(); len(cfg.Join) == 0 {
				cfg.Join = []string{deadAddr}
			}
		}
		if _, err := c.start(ctx, cfg); err != nil {
			return err
		}
	}
	return c.WaitReady(ctx)
}

// config returns the settings of a node of this cluster.
func (c *Cluster) config(id string) node.Config {
	cfg := node.Default()
	cfg.NodeID, cfg.DataDir = id, filepath.Join(c.cfg.Dir, id)
	cfg.GRPCAddr, cfg.PeerAddr, cfg.HTTPAddr, cfg.GossipAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.BucketMemory = bucketMemory
	cfg.Logger = c.cfg.Logger.With("node", id)
	if c.cfg.Change != nil {
		c.cfg.Change(&cfg)
	}
	return cfg
}

func (c *Cluster) start(ctx context.Context, cfg node.Config) (*Node, error) {
	cfg.Registry = prometheus.NewRegistry() // running nodes cannot share one
	started, err := node.Start(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", cfg.NodeID, err)
	}
	n := &Node{Node: started, Config: cfg}
	c.Nodes = append(c.Nodes, n)
	if cfg.GRPCAddr == "" {
		return n, nil
	}
	if n.Conn, err = dial(started.Addresses().GRPC, transportOf(&cfg)); err != nil {
		return nil, err
	}
	n.Limiter, n.Admin = weirv1.NewLimiterClient(n.Conn), weirv1.NewAdminClient(n.Conn)
	return n, nil
}

// Dial connects to the gRPC server of one node; the connection is made by the first call.
func Dial(addr string) (*grpc.ClientConn, error) { return dial(addr, insecure.NewCredentials()) }

func dial(addr string, transport credentials.TransportCredentials) (*grpc.ClientConn, error) {
	conn, err := grpcdial.NewClient("passthrough:///"+addr, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(transport), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer)))
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	return conn, nil
}

// Join starts one more node that joins the cluster, and waits until it is ready.
func (c *Cluster) Join(ctx context.Context, id string) (*Node, error) {
	cfg := c.config(id)
	cfg.Join = c.seeds()
	n, err := c.start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return n, n.waitReady(ctx)
}

// Restart starts a stopped node again with its data directory and waits until it is ready.
func (c *Cluster) Restart(ctx context.Context, old *Node) (*Node, error) {
	n, err := c.StartAgain(ctx, old)
	if err != nil {
		return nil, err
	}
	return n, n.waitReady(ctx)
}

// StartAgain starts a stopped node again with its data directory. It may be ready only
// when others are back too.
func (c *Cluster) StartAgain(ctx context.Context, old *Node) (*Node, error) {
	cfg := old.Config
	if seeds := c.seeds(); len(seeds) > 0 {
		cfg.Join = seeds
	}
	return c.start(ctx, cfg)
}

// seeds returns the gossip addresses of the running nodes.
func (c *Cluster) seeds() []string {
	var seeds []string
	for _, n := range c.Running() {
		seeds = append(seeds, n.Addresses().Gossip)
	}
	return seeds
}

// Running returns the nodes that were not stopped.
func (c *Cluster) Running() []*Node {
	var running []*Node
	for _, n := range c.Nodes {
		if !n.stopped {
			running = append(running, n)
		}
	}
	return running
}

// Leave stops a node the graceful way.
func (c *Cluster) Leave(ctx context.Context, n *Node) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	n.stopped = true
	if err := errors.Join(n.Close(ctx), n.closeConn()); err != nil {
		return fmt.Errorf("%s leaves: %w", n.Config.NodeID, err)
	}
	return nil
}

// Kill stops a node as a crash would.
func (c *Cluster) Kill(n *Node) {
	n.stopped = true
	n.Kill()
	_ = n.closeConn() // its server has stopped
}

func (n *Node) closeConn() error {
	if n.Conn == nil {
		return nil
	}
	return n.Conn.Close()
}

// Close kills all nodes at once, since no other code uses them, and removes the data if it
// lies in a temporary folder.
func (c *Cluster) Close() error {
	var wg sync.WaitGroup
	for _, n := range c.Running() {
		wg.Go(func() { c.Kill(n) })
	}
	wg.Wait()
	if !c.temporary {
		return nil
	}
	if err := os.RemoveAll(c.cfg.Dir); err != nil {
		return fmt.Errorf("remove the data of the nodes: %w", err)
	}
	return nil
}

// WaitReady waits until every running node is ready and the table of each names all of
// them as owners.
func (c *Cluster) WaitReady(ctx context.Context) error {
	for _, n := range c.Running() {
		if err := n.waitReady(ctx); err != nil {
			return err
		}
	}
	return until(ctx, "every table to name every running node", func() error {
		running := c.Running()
		for _, n := range running {
			m, err := n.members(ctx)
			if err != nil {
				return err
			}
			owners := 0
			for _, member := range m.GetMembers() {
				if member.GetState() == weirv1.Member_STATE_UP && member.GetOwned() > 0 {
					owners++
				}
			}
			if owners != len(running) {
				return fmt.Errorf("%s: %d members own partitions, want %d", n.Config.NodeID, owners, len(running))
			}
		}
		return nil
	})
}

// members asks the node for its members: over its connection, unless it has none or that may need a credential.
func (n *Node) members(ctx context.Context) (*weirv1.ListMembersResponse, error) {
	// With a certificate, auth is on by default beyond loopback.
	if n.Conn == nil || n.Config.Auth == "on" || n.Config.TLSCert != "" {
		return n.Members(ctx)
	}
	return n.Admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
}

func (n *Node) waitReady(ctx context.Context) error {
	return until(ctx, n.Config.NodeID+" to be ready", n.Ready)
}

// Agree waits until all running nodes report the same table epoch, policy version and
// policy hash.
func (c *Cluster) Agree(ctx context.Context) error {
	return until(ctx, "all nodes to agree on table and policies", func() error {
		var first *weirv1.ListMembersResponse
		for _, n := range c.Running() {
			m, err := n.members(ctx)
			if err != nil {
				return err
			}
			if first == nil {
				first = m
			}
			if m.GetTableEpoch() != first.GetTableEpoch() || m.GetPolicyVersion() != first.GetPolicyVersion() || m.GetPolicyHash() != first.GetPolicyHash() {
				return fmt.Errorf("%s: epoch %d version %d hash %s; %s: epoch %d version %d hash %s",
					first.GetNodeId(), first.GetTableEpoch(), first.GetPolicyVersion(), first.GetPolicyHash(),
					m.GetNodeId(), m.GetTableEpoch(), m.GetPolicyVersion(), m.GetPolicyHash())
			}
		}
		return nil
	})
}

// Apply makes a document the policies of its domain, through node n, and waits until all
// nodes apply them. It returns the policy version.
func (c *Cluster) Apply(ctx context.Context, n *Node, document string) (version uint64, err error) {
	if n.Conn == nil {
		return 0, fmt.Errorf("apply policies at %s: it has no gRPC listener: apply them at another node", n.Config.NodeID)
	}
	call, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	r, err := n.Admin.ApplyPolicies(call, &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: document}}, Actor: "local cluster"})
	if err != nil {
		return 0, fmt.Errorf("apply policies at %s: %w", n.Config.NodeID, err)
	}
	return r.GetPolicyVersion(), c.Agree(ctx)
}

// until is await.Until, bounded by patience.
func until(ctx context.Context, what string, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return await.Until(ctx, what, check)
}

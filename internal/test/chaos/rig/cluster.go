package rig

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/test/chaos/trace"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// maxAnswer is the largest answer of a node, in bytes.
const maxAnswer = 8 << 20

// Config says which cluster to start.
type Config struct {
	Binary string // a static weir, built with the tag faultinject
	Dir    string // keeps data, logs and traces; absolute, and must exist
	Nodes  int    // that found the cluster
	Later  int    // that may join it
}

// A Cluster is the nodes of one cluster.
type Cluster struct {
	Nodes  []*Node // n1, n2 and so on; those that may join come last
	Driver Driver
	cfg    Config
	traces map[string][]trace.Record // of the processes that have ended
	closed bool
}

// Start starts the nodes that found the cluster, and waits until they are ready and every
// partition has an owner and a replica. If it returns an error nothing is left running.
func Start(ctx context.Context, d Driver, cfg Config) (*Cluster, error) {
	c := &Cluster{cfg: cfg, Driver: d, traces: map[string][]trace.Record{}}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) (err error) {
	var specs []*Spec
	for i := range c.cfg.Nodes + c.cfg.Later {
		n := c.newNode(i)
		// local.Dial would link the whole node into every program that uses this package.
		n.conn, err = grpc.NewClient("passthrough:///"+n.Addr(), grpc.WithNoProxy(),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer)))
		if err != nil {
			return fmt.Errorf("connect to %s: %w", n.Addr(), err)
		}
		n.Admin, n.Limiter = weirv1.NewAdminClient(n.conn), weirv1.NewLimiterClient(n.conn)
		c.Nodes, specs = append(c.Nodes, n), append(specs, n.Spec)
	}
	if err := c.Driver.Open(ctx, c.cfg, specs); err != nil {
		return err
	}
	for _, n := range c.Nodes[:c.cfg.Nodes] {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.WaitSettled(ctx)
}

func at(ip netip.Addr, port uint16) string { return netip.AddrPortFrom(ip, port).String() }

func (c *Cluster) newNode(i int) *Node {
	n := &Node{cluster: c, Spec: &Spec{ID: fmt.Sprintf("n%d", i+1), Place: c.Driver.Place(i), Later: i >= c.cfg.Nodes}}
	var join []string
	for founder := range c.cfg.Nodes {
		join = append(join, at(c.Driver.Place(founder).Advertised, GossipPort))
	}
	n.Args = []string{
		"serve", "--node-id", n.ID, "--data-dir", n.path(""), "--bucket-memory", "64MiB", "--log-level", "debug",
		"--grpc-addr", n.Addr(), "--http-addr", at(n.Clients, httpPort), "--peer-addr", at(n.Peers, PeerPort), "--gossip-addr", at(n.Peers, GossipPort),
		"--advertise", n.Advertised.String(), "--join", strings.Join(join, ","),
	}
	if !n.Later {
		n.Args = append(n.Args, "--bootstrap-expect", fmt.Sprint(c.cfg.Nodes))
	}
	if !n.Clients.IsLoopback() { // containers, whose networks have no way out
		n.Args = append(n.Args, "--insecure")
	}
	n.Env = []string{"WEIR_ROW_TRACE=" + n.path(".trace"), "WEIR_CLOCK_FAULT=" + n.path(".clock"), "GOMAXPROCS=2"}
	return n
}

// Close ends all processes and waits for them. It is an error if one had ended by itself. Close may be
// called again.
func (c *Cluster) Close() error {
	if c.closed {
		return nil
	}
	c.closed = true
	var errs []error
	for _, n := range c.Nodes {
		if n.Running() {
			errs = append(errs, n.Kill())
		}
		errs = append(errs, n.conn.Close())
	}
	return errors.Join(append(errs, c.Driver.Close())...)
}

// Running returns the nodes that have a process.
func (c *Cluster) Running() []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !n.Running() })
}

// Node returns a node by its id, nil if there is none.
func (c *Cluster) Node(id string) *Node {
	if i := slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.ID == id }); i >= 0 {
		return c.Nodes[i]
	}
	return nil
}

const (
	lookEvery = 250 * time.Millisecond // more frequent looks would load the cluster that is measured
	steadyFor = time.Second            // a table that is so old is not a step of a move
)

// Until waits until check returns nil. The error says what was awaited.
func Until(ctx context.Context, what string, check func() error) error {
	return await.Every(ctx, lookEvery, what, check)
}

// Stop tells all running nodes to end at once, and waits for them. It is an error if an exit code is not 0.
func (c *Cluster) Stop(ctx context.Context) (err error) {
	running := c.Running()
	for _, n := range running {
		if err := n.signal(syscall.SIGTERM); err != nil {
			return err
		}
	}
	for _, n := range running {
		err = errors.Join(err, n.Wait(ctx))
	}
	return err
}

// WaitReady waits until every running node is ready.
func (c *Cluster) WaitReady(ctx context.Context) error {
	for _, n := range c.Running() {
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// WaitSettled waits until every running node is ready and owns partitions, and every partition has an
// owner and a replica and does not move.
func (c *Cluster) WaitSettled(ctx context.Context) error {
	if err := c.WaitReady(ctx); err != nil {
		return err
	}
	running := c.Running()
	epoch, since := uint64(0), time.Now()
	return Until(ctx, "every partition to be where it belongs", func() error {
		if err := c.Agree(ctx); err != nil {
			return err
		}
		t, err := running[0].Admin.GetTable(ctx, &weirv1.GetTableRequest{})
		if err != nil {
			return err
		}
		if t.GetEpoch() != epoch {
			epoch, since = t.GetEpoch(), time.Now()
		}
		if time.Since(since) < steadyFor || slices.ContainsFunc(t.GetRows(), func(r *weirv1.Row) bool { return r.GetReplica() < 0 || r.GetTarget() >= 0 }) {
			return errors.New("a partition moves, or has no replica")
		}
		for _, m := range t.GetMembers() {
			if runs := c.Node(m.GetNodeId()).Running(); runs != (m.GetOwned() > 0) {
				return fmt.Errorf("%s owns %d partitions; it runs: %v", m.GetNodeId(), m.GetOwned(), runs)
			}
		}
		return nil
	})
}

// Agree returns nil if all running nodes have the same table and the same policies.
func (c *Cluster) Agree(ctx context.Context) error {
	var first *weirv1.ListMembersResponse
	for _, n := range c.Running() {
		m, err := n.Admin.ListMembers(ctx, &weirv1.ListMembersRequest{})
		if err != nil {
			return fmt.Errorf("ask %s for the members: %w", n.ID, err)
		}
		if first == nil {
			first = m
		}
		if m.GetTableEpoch() != first.GetTableEpoch() || m.GetPolicyHash() != first.GetPolicyHash() {
			return fmt.Errorf("%s and %s have different tables or policies", first.GetNodeId(), n.ID)
		}
	}
	return nil
}

// Owners reads the traces of all processes. It returns the times in which two processes decided for
// the same partition, and those in which none did. It must be called after Close.
func (c *Cluster) Owners() (overlaps []trace.Overlap, gaps []trace.Gap, err error) {
	if len(c.traces) == 0 {
		return nil, nil, errors.New("no process wrote a trace: build weir with -tags faultinject")
	}
	overlaps, gaps = trace.Check(c.traces, ring.Partitions)
	return overlaps, gaps, nil
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/cli/bench"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/node/local"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type benchCmd struct {
	Addr        []string      `placeholder:"HOST:PORT" help:"gRPC addresses of nodes; without it a node is started in this process. WEIR_ADDR is not read, so that no cluster is loaded by accident."`
	Nodes       int           `default:"1" placeholder:"N" help:"Without --addr, nodes to start in this process; with several, one gets all calls, and its local and forwarded checks are reported separately."`
	Mode        string        `enum:"unary,batch,stream" default:"unary" help:"One call per check (unary), one call per batch (batch), or a stream of batches (stream)."`
	Batch       int           `default:"100" placeholder:"N" help:"Checks in a batch (default ${default})."`
	Concurrency int           `default:"0" placeholder:"N" help:"Concurrent calls; 0 means 64 in unary mode and 8 otherwise."`
	Connections int           `default:"2" placeholder:"N" help:"Connections to each node (default ${default})."`
	Duration    time.Duration `default:"5s" placeholder:"TIME" help:"How long to measure checks; empty calls are measured for the same time."`
	Turns       int           `default:"0" placeholder:"N" help:"How often checks and empty calls alternate; 0 means every second, and at least five times. With fewer turns, the result includes more of the work that follows checks, such as replication."`
	Keys        int           `default:"10000" placeholder:"N" help:"Number of distinct keys, chosen at random (default ${default})."`
	Rate        int           `default:"0" placeholder:"N" help:"Calls per second, sent on schedule even if earlier calls are unanswered; 0 means as fast as responses arrive."`
	Domain      string        `default:"bench" help:"Domain of the checks."`
	Attribute   string        `name:"key-attribute" default:"key" placeholder:"NAME" help:"Attribute that holds the key (default ${default})."`
	Attributes  []string      `name:"attribute" sep:"none" placeholder:"NAME=VALUE" help:"Extra attribute for every check; repeatable. NAME without a value acts as --key-attribute."`

	nodes.Security `group:"TLS and key"`
}

// Help is shown by --help.
func (benchCmd) Help() string {
	return `Alternates between checks and empty calls (gRPC health checks) to the same servers over the same connections, so that their ratio is comparable across machines. Without --rate it is a closed loop and shows throughput; with --rate, calls are due at fixed times and latency counts from then, so that a stall is not hidden.

Without --addr a node is started in this process, with a limit of a billion hits per key per day in domain "bench". With --nodes 3 it is a cluster of three, and one node gets all calls: first for keys that it owns, then for keys that it must forward. With more than 100,000 keys, the two kinds are not measured separately.

A call that a node does not respond is counted as failed, and the next goes to another node, so a run survives a node's restart.

With --addr, checks and empty calls both use TLS and the key, which needs the role limiter. Compare runs with and without them to see their cost.

Examples:

  weir bench
  weir bench --nodes 3 --rate 1000
  weir bench --mode batch --batch 1000 --duration 10s
  weir bench --addr 10.0.0.1:7070,10.0.0.2:7070 --domain shop-api --key-attribute client --attribute path=/v1/orders --rate 2000`
}

// benchPolicies is what the node in this process limits by. A hit counts for a day, so buckets stay in
// memory and are replicated.
const benchPolicies = `domain: bench
policies:
  - name: per-key
    key: [key]
    limits:
      - {name: pace, algorithm: fixed_window, rate: 1_000_000_000/d}
`

// maxNodes is how many nodes are started in this process, at most.
const maxNodes = 9

// maxLookedUp is for how many keys the owner is looked up at most. Each takes a call.
const maxLookedUp = 100_000

// probeTimeout is how long a node of --addr may take to answer before it is left out.
const probeTimeout = 5 * time.Second

// Run measures.
func (c *benchCmd) Run(ctx context.Context, s *console.Streams) (err error) {
	cfg := bench.Config{
		Mode: c.Mode, Batch: c.Batch, Concurrency: c.Concurrency, Duration: c.Duration, Keys: c.Keys, Rate: c.Rate,
		Turns: c.Turns, Domain: c.Domain, Attribute: c.Attribute,
	}
	if err := cfg.SetAttributes(c.Attributes); err != nil {
		return err
	}
	if c.Nodes < 1 || c.Nodes > maxNodes || c.Nodes > 1 && len(c.Addr) > 0 {
		return console.Usage("--nodes: %d is not in 1 to %d, or --addr is given: that names the nodes", c.Nodes, maxNodes)
	}
	if c.Connections < 1 {
		return console.Usage("--connections: %d is not positive", c.Connections)
	}
	if err := cfg.Validate(); err != nil {
		return err
	}
	addrs, all := c.Addr, keysBelow(c.Keys)
	kinds := []*bench.Kind{{Name: "checks", Keys: all}}
	target := &nodes.Flags{Addr: addrs, Timeout: probeTimeout, Security: c.Security}
	if len(addrs) == 0 {
		if c.Security != (nodes.Security{}) {
			s.Warn("TLS and key are for the nodes of --addr: the node in this process is measured without them")
		}
		cluster, err := local.Start(ctx, local.Config{Nodes: c.Nodes})
		if err != nil {
			return fmt.Errorf("bench: %w", err)
		}
		defer func() { err = errors.Join(err, cluster.Close()) }()
		asked := cluster.Nodes[0]
		if _, err := cluster.Apply(ctx, asked, benchPolicies); err != nil {
			return fmt.Errorf("bench: %w", err)
		}
		addrs = []string{asked.Addresses().GRPC}
		if c.Nodes > 1 && c.Keys <= maxLookedUp {
			own, others, err := ownedBy(ctx, asked, &cfg, all)
			if err != nil {
				return fmt.Errorf("bench: %w", err)
			}
			kinds = []*bench.Kind{{Name: "local checks", Keys: own}, {Name: "forwarded checks", Keys: others}}
		}
	} else if addrs, err = nodes.Answering(ctx, s, target); err != nil {
		return err
	}
	var conns []*grpc.ClientConn
	defer func() {
		for _, conn := range conns {
			_ = conn.Close() // nothing is under way
		}
	}()
	dial := target.Dial
	if len(c.Addr) == 0 {
		dial = nodes.Dial
	}
	for range c.Connections {
		for _, addr := range addrs {
			conn, err := dial(addr)
			if err != nil {
				return err
			}
			conns = append(conns, conn)
		}
	}
	r, err := cfg.Measure(ctx, s, conns, kinds)
	if err != nil {
		return nodes.Explain(err, addrs[0])
	}
	r.Nodes, r.InProcess, r.Stopped = addrs, len(c.Addr) == 0, ctx.Err() != nil
	if s.JSON {
		if err := s.PrintJSON(r); err != nil {
			return err
		}
	} else {
		r.Print(s)
	}
	if r.Stopped {
		return errors.New("stopped before the end: the figures cover only the part that was measured")
	}
	return nil
}

// keysBelow returns the numbers of n keys.
func keysBelow(n int) []int {
	keys := make([]int, n)
	for i := range keys {
		keys[i] = i
	}
	return keys
}

// ownedBy tells the keys of a node's own from those of other nodes.
func ownedBy(ctx context.Context, asked *local.Node, cfg *bench.Config, keys []int) (own, others []int, err error) {
	for _, key := range keys {
		r, err := asked.Admin.InspectKey(ctx, &weirv1.InspectKeyRequest{Domain: cfg.Domain, Attributes: cfg.Attributes(key)})
		if err != nil {
			return nil, nil, fmt.Errorf("find the owner of a key: %w", err)
		}
		if len(r.GetBuckets()) > 0 && r.GetBuckets()[0].GetOwner() != asked.Config.NodeID {
			others = append(others, key)
		} else {
			own = append(own, key)
		}
	}
	if len(own) == 0 || len(others) == 0 {
		return nil, nil, console.Usage("--keys: %d keys are too few for every node to own some", len(keys))
	}
	return own, others, nil
}

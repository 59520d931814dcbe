// Package demo starts three nodes in this process, asks them for hot and cold keys of every
// algorithm, and compares what they admitted with what one exact limiter would have. The
// exact answer comes from internal/watch/oracle, which shares no code with the limiter.
package demo

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/watch/oracle"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/local"
)

// Policies is the document that the demo applies; limits says the same to the oracle.
//
//go:embed demo.yaml
var Policies string

// A Config says how the nodes are asked.
type Config struct {
	Duration time.Duration
	Clients  int    // that ask at the same time, spread over the nodes
	Rate     int    // checks a second of all clients together
	Seed     uint64 // of the traffic
	Serve    bool   // the nodes and a light traffic go on after the report, until the context ends
	Manual   fs.FS  // for the dashboard
}

// Run starts three nodes, asks them and reports. Its error says that an answer was not
// exact, or what failed.
func (c *Config) Run(ctx context.Context, s *console.Streams, log *slog.Logger) (err error) {
	if c.Clients < 1 || c.Rate < 1 || c.Duration <= 0 {
		return console.Usage("--concurrency, --rate and --duration must be positive")
	}
	began := time.Now()
	step(s, "starting three nodes on loopback")
	cluster, err := local.Start(ctx, local.Config{Nodes: 3, Logger: log, Change: func(cfg *node.Config) { cfg.Manual = c.Manual }})
	if err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	step(s, "one cluster after %v; applying the policies through raft", time.Since(began).Round(10*time.Millisecond))
	last := cluster.Nodes[len(cluster.Nodes)-1]
	version, err := cluster.Apply(ctx, last, Policies)
	if err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	clients := "1 client drives"
	if c.Clients > 1 {
		clients = console.Grouped(c.Clients) + " clients drive"
	}
	step(s, "policy version %d is active on all nodes; %s traffic for %v", version, clients, c.Duration)
	t := newTraffic(c, connections(cluster))
	t.drive(ctx, console.NewProgress(s))
	if ctx.Err() != nil {
		return errors.New("stopped before the end; the nodes are gone and nothing is left")
	}
	nodes, err := measure(ctx, cluster)
	if err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	if err := t.report(s, nodes); err != nil || !c.Serve {
		return err
	}
	return c.serve(ctx, s, cluster)
}

// connections returns a connection to each node.
func connections(c *local.Cluster) []*grpc.ClientConn {
	conns := make([]*grpc.ClientConn, len(c.Nodes))
	for i, n := range c.Nodes {
		conns[i] = n.Conn
	}
	return conns
}

// step prints a line of progress, unless the output is JSON.
func step(s *console.Streams, format string, args ...any) {
	if !s.JSON {
		s.Printf("• "+format+"\n", args...)
	}
}

// report judges the traffic and prints what came out.
func (t *traffic) report(s *console.Streams, nodes []Node) error {
	judged, err := oracle.Judge(limits(), t.events, oracle.Config{Skew: 2 * time.Millisecond})
	if err != nil {
		return fmt.Errorf("demo: evaluate the verdicts: %w", err)
	}
	r := newReport(judged, nodes, t)
	if s.JSON {
		if err := s.PrintJSON(r); err != nil {
			return err
		}
	} else {
		r.print(s)
	}
	if r.Exact {
		return nil
	}
	if s.JSON {
		return &console.Exit{Code: console.ExitError}
	}
	return errors.New("demo: " + r.judgement())
}

// A stream is the traffic for one policy.
type stream struct {
	policy    string
	limit     oracle.Limit
	path      string
	weight    int           // of the requests of all streams
	keys      int           // cold ones
	hotShare  int           // percent of requests for the one hot key
	hold      time.Duration // longest time a permit is held
	shadowing string        // the stream whose requests this one's policy only watches
}

// streams are the policies of demo.yaml and how they are asked.
var streams = []stream{
	{policy: "checkout", path: "/checkout", weight: 20, keys: 40, hotShare: 50, limit: oracle.Limit{Algorithm: oracle.FixedWindow, Count: 60, Period: 2 * time.Second}},
	{policy: "search", path: "/search", weight: 20, keys: 40, hotShare: 50, limit: oracle.Limit{Algorithm: oracle.SlidingWindow, Count: 240, Period: 2 * time.Second}},
	{policy: "login", path: "/login", weight: 15, keys: 40, hotShare: 50, limit: oracle.Limit{Algorithm: oracle.SlidingLog, Count: 25, Period: 3 * time.Second}},
	{policy: "api", path: "/api/v1/items", weight: 20, keys: 60, hotShare: 50, limit: oracle.Limit{Algorithm: oracle.TokenBucket, Count: 40, Period: time.Second, Burst: 80}},
	{policy: "mail", path: "/mail", weight: 15, keys: 30, hotShare: 50, limit: oracle.Limit{Algorithm: oracle.LeakyBucket, Count: 30, Period: time.Second, Burst: 20, MaxWait: -1}},
	{policy: "export", path: "/export", weight: 10, keys: 20, hotShare: 50, hold: 60 * time.Millisecond, limit: oracle.Limit{Algorithm: oracle.Concurrency, Count: 2, TTL: 30 * time.Second}},
	{policy: "api-tighter", shadowing: "api", limit: oracle.Limit{Algorithm: oracle.TokenBucket, Count: 15, Period: time.Second, Burst: 30}},
}

// limits are the limits of the streams by their policies.
func limits() map[string]oracle.Limit {
	byPolicy := map[string]oracle.Limit{}
	for _, d := range streams {
		byPolicy[d.policy] = d.limit
	}
	return byPolicy
}

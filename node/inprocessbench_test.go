package node

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/turns"
)

// BenchmarkInProcess divides the rate of an embedded node's client by that of its limiter, called directly. The node with seeds
// is the only member of its cluster, so it owns all keys. An iteration is a round, in which each takes a turn.
//
//	go test -run '^$' -bench InProcess -benchtime 15x ./node
func BenchmarkInProcess(b *testing.B) {
	keys := make([]string, 20_000)
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}
	for _, hasSeeds := range []bool{false, true} {
		b.Run(fmt.Sprint("seeds=", hasSeeds), func(b *testing.B) {
			cfg := Default()
			cfg.Policies, cfg.InProcess = "../deploy/bench/policies.yaml", &inprocess.Options{Link: &inprocess.Link{OnlyFallback: true}}
			if hasSeeds {
				cfg.GossipAddr, cfg.PeerAddr = process.Addr(b), process.Addr(b)
				cfg.Join = []string{cfg.GossipAddr}
			}
			n, c := startEmbedded(b, cfg)
			systems := []turns.System{{Name: "client", Call: throughClient(c, keys)}, {Name: "direct", Call: throughLimiter(n, keys)}}
			for _, callers := range []int{1, 64} {
				b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
					rates := turns.Run(b, callers, systems...)
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(rates.Median("client"), "checks/s")
					b.ReportMetric(rates.Ratio("client", "direct"), "client/direct")
				})
			}
		})
	}
}

// startEmbedded starts a node and its client as package embedded does, which these tests cannot import. The addresses for
// peers count only with seeds.
func startEmbedded(t testing.TB, cfg Config) (*Node, *client.Client) {
	cfg.Stateless, cfg.HTTPAddr, cfg.GRPCAddr = true, "", ""
	if len(cfg.Join) == 0 {
		cfg.GossipAddr, cfg.PeerAddr = netstack.Unbound, netstack.Unbound
	} else {
		cfg.InProcess.GossipKey = &[32]byte{1}
	}
	n, err := StartStateless(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
	poll.Eventually(t, "the node to be ready", n.Ready)
	c, err := client.New([]string{inprocess.Target}, client.WithGRPC(cfg.InProcess.Link), client.WithSharedFrames(), client.WithNoAnswer(client.FailLocal))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return n, c
}

func throughClient(c *client.Client, keys []string) func(int, int) error {
	return func(_, i int) error {
		key := client.Attr("key", keys[i%len(keys)])
		v, err := c.Check(context.Background(), client.Request{Domain: "bench", Attributes: []client.Attribute{key}})
		if err == nil && (v.Reason != client.OK || v.Local) {
			return fmt.Errorf("got the reason %q, and Local = %v", v.Reason, v.Local)
		}
		return err
	}
}

func throughLimiter(n *Node, keys []string) func(int, int) error {
	type call struct {
		limiter.Batch
		key [1]policy.Attribute
	}
	l, calls := n.current.Load().limiter, sync.Pool{New: func() any { return new(call) }}
	return func(_, i int) error {
		c := calls.Get().(*call)
		defer calls.Put(c)
		c.Reset()
		c.key[0] = policy.Attribute{Key: "key", Value: keys[i%len(keys)]}
		c.Requests = append(c.Requests, limiter.Request{Domain: "bench", Attributes: c.key[:]})
		l.Check(context.Background(), &c.Batch)
		if reason := c.Verdicts[0].Reason; reason != limiter.OK {
			return fmt.Errorf("got the reason %q", reason)
		}
		return nil
	}
}

//go:build slow && unix

package client_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/turns"
	"github.com/weir-io/weir/snapshot/snapshottest"
)

var weirBinary = flag.String("weir", "../bin/weir", "the binary that BenchmarkBesideRedis runs as a node")

// BenchmarkBesideRedis compares the client and a node with go-redis and a script in redis-server. Both servers are
// processes that share the machine with the callers. An iteration is a round, in which each client takes a turn.
//
//	make bench-client
func BenchmarkBesideRedis(b *testing.B) {
	keys := make([]string, 20_000)
	for i := range keys {
		keys[i] = fmt.Sprint("key-", i)
	}
	systems := append(redisClients(b, keys), weirClient(b, keys))
	for _, callers := range []int{64, 1} {
		b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
			rates := turns.Run(b, callers, systems...)
			for _, s := range systems {
				b.Logf("%-24s %7.0f checks/s, %.2f of go-redis", s.Name, rates.Median(s.Name), rates.Ratio(s.Name, "go-redis"))
			}
		})
	}
}

// redisClients starts redis-server, and returns go-redis with a connection for each caller and with shared pipelines.
func redisClients(b *testing.B, keys []string) []turns.System {
	source, err := os.ReadFile("../deploy/bench/single/gcra.lua")
	if err != nil {
		b.Fatal(err)
	}
	plain := redis.NewClient(&redis.Options{Addr: snapshottest.StartRedis(b).Addr, PoolSize: 64})
	b.Cleanup(func() { _ = plain.Close() })
	pipelined, err := plain.AutoPipeline()
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = pipelined.Close() })
	script := redis.NewScript(string(source))
	through := func(c redis.Scripter) func(int, int) error {
		return func(_, n int) error {
			const interval, burst = 1_000_000, 1_000_000
			verdict, err := script.Run(b.Context(), c, []string{keys[n%len(keys)]}, interval, burst).Int64Slice()
			if err == nil && verdict[0] != 1 {
				return errors.New("denied")
			}
			return err
		}
	}
	return []turns.System{{Name: "go-redis", Call: through(plain)}, {Name: "go-redis, AutoPipeline", Call: through(pipelined)}}
}

// weirClient starts a node, and returns a client with the default options.
func weirClient(b *testing.B, keys []string) turns.System {
	n := process.Cluster(b, b.TempDir(), 1, "--policies", "../deploy/bench/policies.yaml")[0]
	n.Launch(*weirBinary)
	c := dialWith(b, []string{n.GRPC})
	check := func(_, i int) error {
		v, err := c.Check(b.Context(), client.Request{
			Domain: "bench", Attributes: []client.Attribute{client.Attr("key", keys[i%len(keys)])},
		})
		if err == nil && (v.Reason != client.OK || v.Degraded) {
			return fmt.Errorf("got %+v, want an exact verdict that allows", v)
		}
		return err
	}
	n.Await(b, "the first verdict", func() error { return check(0, 0) })
	return turns.System{Name: "weir", Call: check}
}

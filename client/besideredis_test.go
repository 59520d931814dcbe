//go:build slow && unix

package client_test

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/turns"
)

const benchPolicies = "../deploy/bench/policies.yaml"

var programs = flag.String("programs", "../dist/bench-client", "the folder that deploy/bench/client.sh has filled")

// BenchmarkBesideRedis compares the client and its nodes with those of the last release, and with go-redis and a script in
// redis-server. All are processes that share the machine. An iteration is a round, in which each client takes a turn.
//
//	make bench NAME=client
func BenchmarkBesideRedis(b *testing.B) {
	systems := redisClients(b, benchKeys())
	one, three := startNodes(b, "weir", 1), startNodes(b, "weir", 3)
	oldOne, oldThree := startNodes(b, "released-weir", 1), startNodes(b, "released-weir", 3)
	released := map[string]string{} // the name of the system that each one is compared with
	for _, group := range [][]turns.System{
		{startCaller(b, "release, one node", "released-caller", oldOne), startCaller(b, "one node", "caller", one)},
		{
			startCaller(b, "release, three nodes", "released-caller", oldThree), startCaller(b, "three nodes", "caller", three),
			startCaller(b, "three nodes, hints", "caller", three, "-ask-owner"),
		},
		{
			startCaller(b, "release, three nodes, new keys", "released-caller", oldThree, "-new-keys"),
			startCaller(b, "three nodes, hints, new keys", "caller", three, "-ask-owner", "-new-keys"),
		},
	} {
		systems = append(systems, group...)
		for _, s := range group[1:] {
			released[s.Name] = group[0].Name
		}
	}
	systems = append(systems, startCaller(b, "embedded, one copy", "caller", nil, "-embed", benchPolicies), startCopies(b))
	for _, callers := range []int{64, 4, 1} {
		b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
			rates := turns.Run(b, callers, systems...)
			for _, s := range systems {
				line := fmt.Sprintf("%-30s %7.0f checks/s, %.2f of go-redis", s.Name, rates.Median(s.Name), rates.Ratio(s.Name, "go-redis"))
				if base := released[s.Name]; base != "" {
					line += fmt.Sprintf(", %.2f of the release", rates.Ratio(s.Name, base))
				}
				b.Log(line)
			}
		})
	}
}

// redisClients starts redis-server, and returns go-redis with a connection for each caller and with shared pipelines.
// The third system has a server with a replica.
func redisClients(b *testing.B, keys []string) []turns.System {
	plain := redis.NewClient(&redis.Options{Addr: snapshottest.StartRedis(b).Addr, PoolSize: 64})
	b.Cleanup(func() { _ = plain.Close() })
	pipelined, err := plain.AutoPipeline()
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = pipelined.Close() })
	through := func(c redis.Scripter) func(int, int) error { return redisChecks(b, c, keys) }
	return []turns.System{
		{Name: "go-redis", Call: through(plain)}, {Name: "go-redis, AutoPipeline", Call: through(pipelined)},
		{Name: "go-redis, with a replica", Call: through(replicatedRedis(b))},
	}
}

// redisChecks returns a function that runs the script for the n-th key.
func redisChecks(b *testing.B, c redis.Scripter, keys []string) func(caller, n int) error {
	source, err := os.ReadFile("../deploy/bench/gcra.lua")
	if err != nil {
		b.Fatal(err)
	}
	script := redis.NewScript(string(source))
	return func(_, n int) error {
		const interval, burst = 1_000_000, 1_000_000
		verdict, err := script.Run(b.Context(), c, []string{keys[n%len(keys)]}, interval, burst).Int64Slice()
		if err == nil && verdict[0] != 1 {
			return errors.New("denied")
		}
		return err
	}
}

func benchKeys() []string {
	keys := make([]string, 20_000)
	for i := range keys {
		keys[i] = fmt.Sprint("key-", i)
	}
	return keys
}

// replicatedRedis starts redis-server and its replica, and returns a client of the first.
func replicatedRedis(b *testing.B) *redis.Client {
	primary := snapshottest.StartRedis(b)
	primary.Do(b, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	host, port, _ := strings.Cut(primary.Addr, ":")
	snapshottest.StartRedis(b).Do(b, "REPLICAOF", host, port)
	c := redis.NewClient(&redis.Options{Addr: primary.Addr, PoolSize: 64})
	b.Cleanup(func() { _ = c.Close() })
	poll.Eventually(b, "the replica of Redis", poll.True(func() bool {
		return strings.Contains(c.Info(b.Context(), "replication").Val(), "state=online")
	}))
	return c
}

// startNodes starts a cluster, and returns its addresses once each node gives exact verdicts.
func startNodes(b *testing.B, program string, size int) (addrs []string) {
	nodes := process.Cluster(b, b.TempDir(), size, "--policies", benchPolicies)
	for _, n := range nodes {
		if size > 1 {
			n.Args = append(n.Args, "--bootstrap-expect", fmt.Sprint(size))
		}
		n.Launch(filepath.Join(*programs, program))
		addrs = append(addrs, n.GRPC)
	}
	for _, n := range nodes {
		c := dial(b, n.GRPC)
		n.Await(b, "exact verdicts", func() error {
			for key := range 30 {
				v, err := c.Check(b.Context(), client.Request{Domain: "bench", Attributes: []client.Attribute{client.Attr("key", fmt.Sprint(key))}})
				if v.Reason != client.OK || v.Degraded {
					return errors.Join(err, fmt.Errorf("got %+v", v))
				}
			}
			return nil
		})
	}
	return addrs
}

// startCopies starts three callers whose embedded nodes form a cluster, and returns the last. The others only own keys.
func startCopies(b *testing.B) (last turns.System) {
	var seeds []string
	for range 3 {
		gossip := process.Addr(b)
		seeds = append(seeds, gossip)
		last = startCaller(b, "embedded, three copies", "caller", seeds,
			"-embed", benchPolicies, "-gossip-addr", gossip, "-peer-addr", process.Addr(b))
	}
	return last
}

// A benchCaller is a running build of testdata/caller.
type benchCaller struct {
	process *os.Process
	in      io.Writer
	out     io.Reader
}

// launchCaller starts a caller, and waits until it has used each key.
func launchCaller(b *testing.B, cmd *exec.Cmd) benchCaller {
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = cmd.Wait() }) // the end of the context has killed it
	c := benchCaller{cmd.Process, in, out}
	if _, err := c.system("", "bench").Turn(1, time.Millisecond); err != nil {
		b.Fatalf("%s: %v", cmd, err)
	}
	return c
}

// run has the caller make checks in a domain, and reads the figures that it prints.
func (c benchCaller) run(domain string, callers int, length time.Duration, figures ...any) error {
	if _, err := fmt.Fprintln(c.in, domain, callers, int64(length)); err != nil {
		return err
	}
	_, err := fmt.Fscanln(c.out, figures...)
	return err
}

func (c benchCaller) system(name, domain string) turns.System {
	return turns.System{Name: name, Turn: func(callers int, length time.Duration) (rate float64, err error) {
		err = c.run(domain, callers, length, &rate)
		return rate, err
	}}
}

func startCaller(b *testing.B, name, program string, addrs []string, flags ...string) turns.System {
	cmd := exec.CommandContext(b.Context(), filepath.Join(*programs, program), append(flags, addrs...)...)
	return launchCaller(b, cmd).system(name, "bench")
}

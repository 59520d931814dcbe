//go:build slow && linux

package cost

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var (
	programs   = flag.String("programs", "../../../dist/bench-defaults", "the folder that deploy/bench/programs.sh has filled")
	serverCore = flag.String("core", "0", "the core of all servers; run the benchmark on another one")
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A server is a process whose processor time counts.
type server struct {
	*process.Process
	pid int
}

// launch starts a server on the servers' core.
func launch(b *testing.B, env []string, program string, args ...string) server {
	cmd := exec.Command("taskset", slices.Concat([]string{"-c", *serverCore, program}, args)...)
	cmd.Env = append(os.Environ(), env...)
	return server{process.Launch(b, cmd), cmd.Process.Pid}
}

// processorTime returns how long some servers have run, with the threads that have ended.
func processorTime(servers []server) (sum time.Duration) {
	for _, s := range servers {
		clock := int32(^s.pid<<3 | 2) // as clock_getcpuclockid(3) makes it
		var spent unix.Timespec
		if err := unix.ClockGettime(clock, &spent); err != nil {
			panic(err)
		}
		sum += time.Duration(spent.Nano())
	}
	return sum
}

func addresses(b *testing.B, n int) (all []string) {
	for range n {
		all = append(all, process.Addr(b))
	}
	return all
}

// A cluster has the nodes of one build. It keeps its addresses through all workloads, so that services stay connected to it.
type cluster struct {
	folder                         string
	grpc, http, resp, peer, gossip []string
	// pages has the addresses of the services, if the nodes are embedded in those.
	pages []string
	// env has settings that are not the defaults.
	env []string

	nodes []server
	// sent is the number of requests that the nodes' workload has made.
	sent counter
}

func newCluster(b *testing.B, build string, size int) *cluster {
	return &cluster{
		folder: must(filepath.Abs(filepath.Join(*programs, build))),
		grpc:   addresses(b, size), http: addresses(b, size), resp: addresses(b, size),
		peer: addresses(b, size), gossip: addresses(b, size),
	}
}

// start starts empty nodes with the policies of a workload, until the end of b.
func (c *cluster) start(b *testing.B, w *workload) {
	policies := filepath.Join(b.TempDir(), "policies.yaml")
	if err := os.WriteFile(policies, []byte("domain: bench\npolicies:"+w.policies), 0o600); err != nil {
		b.Fatal(err)
	}
	c.nodes = nil
	c.sent.Store(0)
	for i := range c.grpc {
		args := []string{"--policies", policies, "--grpc-addr", c.grpc[i], "--http-addr", c.http[i]}
		if len(c.grpc) > 1 || c.pages == nil { // an embedded node that is alone has no such ports
			args = append(args, "--peer-addr", c.peer[i], "--gossip-addr", c.gossip[i])
		}
		if len(c.grpc) > 1 {
			args = append(args, "--join", strings.Join(c.gossip, ","))
		}
		program := "service"
		if c.pages == nil {
			program = "weir"
			args = append([]string{"serve", "--node-id", fmt.Sprint("n", i), "--data-dir", b.TempDir(), "--resp-addr", c.resp[i]}, args...)
			if len(c.grpc) > 1 {
				args = append(args, "--bootstrap-expect", strconv.Itoa(len(c.grpc)))
			}
		} else {
			args = append(args, c.pages[i])
		}
		c.nodes = append(c.nodes, launch(b, c.env, filepath.Join(c.folder, program), args...))
	}
}

// awaitReady waits until all nodes are ready, and own some keys.
func (c *cluster) awaitReady(b *testing.B) {
	for i, n := range c.nodes {
		n.Await(b, "a node to be ready", func() error {
			_, err := get(c.http[i], "/readyz")
			return err
		})
		if c.pages != nil {
			n.AwaitListener(b, c.pages[i])
		}
	}
}

func get(addr, path string) (string, error) {
	response, err := (&http.Client{Timeout: poll.Patience}).Get("http://" + addr + path)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = errors.Join(err, fmt.Errorf("%s: %s: %s", path, response.Status, body))
	}
	return string(body), err
}

// metric returns the sum over all nodes of the series that begin with a text, apart from those of checks without a policy.
func (c *cluster) metric(prefix string) (sum int) {
	for _, addr := range c.http {
		for line := range strings.Lines(must(get(addr, "/metrics"))) {
			if strings.HasPrefix(line, prefix) && !strings.Contains(line, `policy="_`) && !strings.Contains(line, `"error"`) {
				fields := strings.Fields(line)
				sum += int(must(strconv.ParseFloat(fields[len(fields)-1], 64)))
			}
		}
	}
	return sum
}

// fill checks each key once, so that the nodes hold all of them.
func (c *cluster) fill(b *testing.B, w *workload, keys int) {
	n := 0
	everyKey := rpc{1, func(ctx context.Context, conn *grpc.ClientConn, _ func() request, sum *tally) error {
		for sum.checks < keys {
			if err := checkBatch(ctx, conn, sum, fewKeys, func() *weirv1.CheckRequest {
				m := w.request(w.keyOf(n, keys)).message()
				m.Hits = w.spent
				n++
				return m
			}); err != nil {
				return err
			}
		}
		return io.EOF
	}}
	send, disconnect, err := everyKey.over(c.grpc)
	if err != nil {
		b.Fatal(err)
	}
	defer disconnect()
	if sum, err := send(nil, time.Now().Add(poll.Patience)); !errors.Is(err, io.EOF) || sum.denied > 0 {
		b.Fatalf("filling the nodes: %+v, %v", sum, err)
	}
	// Only a quota is sure to outlast the filling.
	if held := c.metric("weir_buckets "); w.name == "metered" && held < keys {
		b.Fatalf("the nodes hold %d keys, want %d", held, keys)
	}
}

// startRedis starts a Redis without persistence that has the script, and returns its address and the script's digest.
func startRedis(b *testing.B) (redis server, addr, digest string) {
	addr = process.Addr(b)
	host, port, _ := net.SplitHostPort(addr)
	redis = launch(b, nil, "redis-server", "--bind", host, "--port", port, "--save", "", "--dir", b.TempDir())
	redis.AwaitListener(b, addr)
	source := string(must(os.ReadFile("../../../deploy/bench/gcra.lua")))
	digest = must(process.Output(exec.Command("redis-cli", "-h", host, "-p", port, "script", "load", "\n"+source)))
	return redis, addr, strings.TrimSpace(digest)
}

// startNginx starts an nginx that limits each address to 100 requests per minute, in front of a service.
func startNginx(b *testing.B, listen, upstream string) server {
	dir, text := b.TempDir(), string(must(os.ReadFile("testdata/nginx.conf")))
	config := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(config, []byte(strings.NewReplacer("LISTEN", listen, "UPSTREAM", upstream).Replace(text)), 0o600); err != nil {
		b.Fatal(err)
	}
	return launch(b, nil, "../../../dist/proxies/usr/sbin/nginx", "-p", dir, "-e", "stderr", "-c", config)
}

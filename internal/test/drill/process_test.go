package drill

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var binary = flag.String("weir", "", "absolute path of the binary to drill")

func needBinary(t testing.TB) {
	t.Helper()
	if *binary == "" {
		t.Skip("run `make drills`")
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// weir runs a command. The error has its output.
func weir(t testing.TB, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), *binary, args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("weir %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// A node is the settings of `weir serve`, and its process while one runs.
type node struct {
	weirv1.LimiterClient
	weirv1.AdminClient
	t                  testing.TB
	id, dir, log       string
	grpc, http, gossip string
	args, env          []string
	cmd                *exec.Cmd
}

// newCluster returns nodes that know each other's addresses and do not run yet.
func newCluster(t testing.TB, size int, args ...string) []*node {
	needBinary(t)
	taken := map[string]bool{}
	free := func() string {
		for {
			if addr := freeaddr.Free(t); !taken[addr] {
				taken[addr] = true
				return addr
			}
		}
	}
	nodes, seeds, dir := make([]*node, size), make([]string, size), volume.InMemory(t)
	for i := range seeds {
		seeds[i] = free()
	}
	for i := range nodes {
		id := fmt.Sprint("n", i+1)
		n := &node{t: t, id: id, dir: filepath.Join(dir, id), log: filepath.Join(dir, id+".log"), grpc: free(), http: free(), gossip: seeds[i]}
		n.args = append([]string{
			"serve", "--data-dir", n.dir, "--grpc-addr", n.grpc, "--http-addr", n.http, "--peer-addr", free(), "--gossip-addr", n.gossip, "--forward-timeout", "2s",
		}, args...)
		if size > 1 {
			n.args = append(n.args, "--join", strings.Join(seeds, ","))
		}
		t.Cleanup(func() {
			if log, _ := os.ReadFile(n.log); t.Failed() {
				t.Logf("log of %s:\n%s", n.id, log)
			}
		})
		nodes[i] = n
	}
	return nodes
}

// start starts nodes and waits until all are ready.
func start(nodes ...*node) {
	launch(nodes...)
	for _, n := range nodes {
		poll.Eventually(n.t, n.id+" to be ready", n.ready)
		n.connect()
	}
}

// connect makes the clients of a node.
func (n *node) connect() {
	conn := nodetest.Dial(n.t, n.grpc)
	n.LimiterClient, n.AdminClient = weirv1.NewLimiterClient(conn), weirv1.NewAdminClient(conn)
}

// launch starts the processes of nodes.
func launch(nodes ...*node) {
	for _, n := range nodes {
		log, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		must(n.t, err)
		cmd := exec.Command(*binary, append(n.args, "--node-id", n.id)...)
		cmd.Stderr, cmd.Env = log, append(os.Environ(), n.env...)
		must(n.t, errors.Join(cmd.Start(), log.Close()))
		n.cmd = cmd
		n.t.Cleanup(func() { stop(syscall.SIGKILL, n) })
	}
}

// stop signals the nodes that run, all at once, and waits for them. After SIGTERM they must exit with 0.
func stop(signal syscall.Signal, nodes ...*node) {
	for _, n := range nodes {
		if n.cmd != nil {
			must(n.t, n.cmd.Process.Signal(signal))
		}
	}
	for _, n := range nodes {
		if n.cmd == nil {
			continue
		}
		if err := n.cmd.Wait(); err != nil && signal == syscall.SIGTERM {
			n.t.Errorf("%s after SIGTERM: %v", n.id, err)
		}
		n.cmd = nil
	}
}

// get returns a page. If the status is not 200 the error has the page.
func (n *node) get(path string) (string, error) {
	r, err := (&http.Client{Timeout: poll.Patience}).Get("http://" + n.http + path)
	if err != nil {
		return "", err
	}
	defer func() { _ = r.Body.Close() }()
	page, err := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", r.Status, page)
	}
	return string(page), err
}

func (n *node) ready() error {
	_, err := n.get("/readyz")
	return err
}

// metric returns the value of a series, which is named with its labels.
func (n *node) metric(series string) float64 {
	n.t.Helper()
	page, err := n.get("/metrics")
	must(n.t, err)
	_, rest, _ := strings.Cut(page, "\n"+series+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		n.t.Fatalf("%s has no %s", n.id, series)
	}
	return value
}

func (n *node) apply(document string) error {
	_, err := n.ApplyPolicies(n.t.Context(), &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: document}}})
	return err
}

// applied applies a document as soon as there is a leader.
func (n *node) applied(document string) {
	n.t.Helper()
	poll.Eventually(n.t, "a change through "+n.id, func() error { return n.apply(document) })
}

// copied waits until the snapshot has all that the nodes have admitted so far.
func copied(nodes ...*node) {
	began := time.Now()
	for _, n := range nodes {
		poll.Eventually(n.t, "the snapshot of "+n.id, poll.True(func() bool {
			return time.Since(began).Seconds() > n.metric("weir_snapshot_lag_seconds")
		}))
	}
}

// sharing waits until these nodes own all partitions, and each of them some.
func sharing(nodes ...*node) {
	poll.Eventually(nodes[0].t, "the nodes to share all partitions", func() error {
		sum := 0.0
		for _, n := range nodes {
			owned := n.metric(`weir_rows{state="owner"}`)
			if sum += owned; owned == 0 {
				return fmt.Errorf("%s owns none", n.id)
			}
		}
		if sum != 1024 {
			return fmt.Errorf("they own %v", sum)
		}
		return nil
	})
}

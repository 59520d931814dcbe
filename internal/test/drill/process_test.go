//go:build slow

package drill

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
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

// A node is `weir serve` with its clients.
type node struct {
	weirv1.LimiterClient
	weirv1.AdminClient
	*process.Node
	t testing.TB
}

// newCluster returns nodes that know each other's addresses and do not run yet.
func newCluster(t testing.TB, size int, args ...string) []*node {
	needBinary(t)
	var nodes []*node
	for _, n := range process.Cluster(t, volume.InMemory(t), size, append([]string{"--forward-timeout", "2s"}, args...)...) {
		nodes = append(nodes, &node{Node: n, t: t})
	}
	return nodes
}

// start starts nodes and waits until all are ready.
func start(nodes ...*node) {
	launch(nodes...)
	for _, n := range nodes {
		n.Await(n.t, n.ID+" to be ready", n.ready)
		n.connect()
	}
}

// connect makes the clients of a node.
func (n *node) connect() {
	conn := nodetest.Dial(n.t, n.GRPC)
	n.LimiterClient, n.AdminClient = weirv1.NewLimiterClient(conn), weirv1.NewAdminClient(conn)
}

// launch starts the processes of nodes.
func launch(nodes ...*node) {
	for _, n := range nodes {
		n.Launch(*binary)
	}
}

// get returns a page. If the status is not 200 the error has the page.
func (n *node) get(path string) (string, error) {
	r, err := (&http.Client{Timeout: poll.Patience}).Get("http://" + n.HTTP + path)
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
		n.t.Fatalf("%s has no %s", n.ID, series)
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
	poll.Eventually(n.t, "a change through "+n.ID, func() error { return n.apply(document) })
}

// copied waits until the snapshot has all that the nodes have admitted so far.
func copied(nodes ...*node) {
	began := time.Now()
	for _, n := range nodes {
		poll.Eventually(n.t, "the snapshot of "+n.ID, poll.True(func() bool {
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
				return fmt.Errorf("%s owns none", n.ID)
			}
		}
		if sum != 1024 {
			return fmt.Errorf("they own %v", sum)
		}
		return nil
	})
}

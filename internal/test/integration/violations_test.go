package integration

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var denials = flag.Int("denials", 20_000, "how many keys TestViolationsOfRealNodes denies while its readers do not read")

func denyAt(t *testing.T, n *nodetest.Node, from, count int) {
	t.Helper()
	in := &weirv1.CheckBatchRequest{}
	for i := range count {
		user := &weirv1.Attribute{Key: "user", Value: fmt.Sprint(from + i)}
		in.Requests = append(in.Requests, &weirv1.CheckRequest{Domain: "shop", Hits: 2, Attributes: []*weirv1.Attribute{user}})
	}
	if _, err := n.Limiter.CheckBatch(t.Context(), in); err != nil {
		t.Fatal(err)
	}
}

// openEvents opens the stream over HTTP.
func openEvents(ctx context.Context, t *testing.T, n *nodetest.Node, lastID string) *bufio.Scanner {
	t.Helper()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprint("http://", n.Addresses().HTTP, "/v1/violations/stream"), nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Last-Event-ID", lastID)
	res, err := http.DefaultClient.Do(req)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatal(res, err)
	}
	t.Cleanup(func() { _ = res.Body.Close() })
	return bufio.NewScanner(res.Body)
}

// nextEvent returns the fields of the next event that has data.
func nextEvent(t *testing.T, lines *bufio.Scanner) map[string]string {
	t.Helper()
	fields := map[string]string{}
	for lines.Scan() {
		if lines.Text() == "" && fields["data"] != "" {
			return fields
		}
		name, value, _ := strings.Cut(lines.Text(), ": ")
		fields[name] = value
	}
	t.Fatalf("the stream has ended: %v", lines.Err())
	return nil
}

const onceADay = `
domain: shop
policies:
  - name: user
    key: [user]
    limits: [{name: day, algorithm: fixed_window, rate: 1/day}, {name: hour, algorithm: fixed_window, rate: 1/hour}]
`

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// It measures the heap, so it runs alone.
func TestViolationsOfRealNodes(t *testing.T) { bubble.Run(t, testViolationsOfRealNodes) }

func testViolationsOfRealNodes(t *testing.T) {
	const memory = 4 << 20
	c := nodetest.Start(t, 3, func(c *node.Config) { c.Watch, c.KeyNames, c.WatchMemory, c.WatchRate = true, true, memory, 1e9 })
	a, b := c.Nodes[0], c.Nodes[1]
	c.Apply(a, onceADay)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	first, hangUp := context.WithCancel(ctx)
	defer hangUp()
	lines := openEvents(first, t, a, "")
	began := time.Now()
	denyAt(t, b, 1, 1)
	e := nextEvent(t, lines)
	t.Logf("a denial was on another node's stream after %v", time.Since(began))
	if e["event"] != "violation" || !strings.Contains(e["data"], `"user":"1"`) {
		t.Fatalf("got %v", e)
	}
	hangUp()
	denyAt(t, c.Nodes[2], 2, 1)
	if next := nextEvent(t, openEvents(ctx, t, a, e["id"])); next["event"] != "violation" || !strings.Contains(next["data"], `"user":"2"`) {
		t.Fatalf("after resuming: got %v", next)
	}
	stream, err := weirv1.NewWatchClient(b.Conn).StreamViolations(ctx, &weirv1.StreamViolationsRequest{LastEventId: e["id"]})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"dropped", "violation", "violation"} {
		if got, err := stream.Recv(); got.GetEvent() != want {
			t.Fatalf("resumed at another node: got %v, %v, want %s", got, err, want)
		}
	}

	for range 4 {
		openEvents(ctx, t, a, "")
	}
	before := liveHeap()
	for i := 0; i < *denials; i += 1000 {
		denyAt(t, c.Nodes[i/1000%3], i, 1000)
	}
	grown := liveHeap() - before
	began = time.Now()
	page, err := weirv1.NewWatchClient(c.Nodes[2].Conn).ListViolations(ctx, &weirv1.ListViolationsRequest{Limit: 1000})
	t.Logf("%d denials: the heap of three nodes grew by %d bytes; a page took %v", *denials, grown, time.Since(began))
	if err != nil || len(page.GetViolations()) == 0 || page.GetNextCursor() == "" {
		t.Errorf("got %d violations, %v", len(page.GetViolations()), err)
	}
	if besides := int64(16 << 20); grown > 3*memory+besides { // the buffers of connections are besides
		t.Errorf("the heap grew by %d bytes", grown)
	}
	began = time.Now()
	c.Leave(a)
	t.Logf("a node with open streams has left after %v", time.Since(began))
	if ctx.Err() != nil {
		t.Error("the node has stopped only with its readers")
	}
}

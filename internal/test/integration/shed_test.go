package integration

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// It runs before the parallel tests, because net/http lingers for half a second on each connection with an unread body.
func TestANodeCountsWhatItRefuses(t *testing.T) { bubble.Run(t, testANodeCountsWhatItRefuses) }

func testANodeCountsWhatItRefuses(t *testing.T) {
	n := nodetest.Start(t, 1, func(c *node.Config) { c.BucketMemory, c.RequestMemory = 2<<20, 64<<20 }).Nodes[0]
	addr := n.Addresses().HTTP
	shows := func(lines ...string) {
		t.Helper()
		nodetest.Eventually(t, "the metrics", func() error { return metricsHave(addr, lines) })
	}
	// open sends the head of a request on each of some connections, which stay open.
	open := func(connections int, head string) {
		for range connections {
			c, err := netstack.Dial(t.Context(), "tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = c.Close() })
			if _, err := fmt.Fprintf(c, "%s\r\nHost: %s\r\n\r\n", head, addr); err != nil {
				t.Fatal(err)
			}
		}
	}
	shows(`weir_shed_total{where="request_memory"} 0`, `weir_shed_total{where="peer_queue"} 0`,
		`weir_shed_total{where="connections"} 0`, `weir_shed_total{where="streams"} 0`,
		`weir_bucket_memory_bytes 2.097152e+06`)

	open(64+2, "GET /ui/ HTTP/1.1\r\nAccept: text/event-stream")
	shows(`weir_shed_total{where="streams"} 2`)

	// Each batch takes 2 MiB before its body is read, so 32 fit.
	open(32+1, fmt.Sprintf("POST /v1/check/batch HTTP/1.1\r\nContent-Type: application/json\r\nContent-Length: %d", bounds.MaxMessage))
	shows(`weir_shed_total{where="request_memory"} 1`)
}

// metricsHave returns which line the metrics of a node lack, nil for none.
func metricsHave(addr string, lines []string) error {
	r, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		return err
	}
	defer func() { _ = r.Body.Close() }()
	text, err := io.ReadAll(r.Body)
	for _, line := range lines {
		if err == nil && !strings.Contains(string(text), "\n"+line+"\n") {
			err = fmt.Errorf("no line %s", line)
		}
	}
	return err
}

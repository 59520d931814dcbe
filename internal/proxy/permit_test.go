package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
)

// A response keeps its permit beyond the ttl, and frees it when it ends.
func TestResponseOutlastsItsPermit(t *testing.T) { bubble.Run(t, testResponseOutlastsItsPermit) }

func testResponseOutlastsItsPermit(t *testing.T) {
	const ttl = 2 * time.Second
	began, end := make(chan struct{}), make(chan struct{})
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "long" {
			_, _ = io.WriteString(w, "first")
			_ = http.NewResponseController(w).Flush()
			close(began)
			<-end
		}
	}, func(cfg *proxy.Config) { cfg.NoAnswer = client.FailLocal })
	s.cluster.Apply(s.cluster.Nodes[0], "domain: site\npolicies: [{name: one, key: [], limits: [{algorithm: concurrency, permits: 1, ttl: 2s}]}]")
	body := make(chan string, 1)
	go func() {
		_, text := s.get(t, "/?long")
		body <- text
	}()
	select {
	case <-began:
	case text := <-body:
		t.Fatalf("the long request was not served: %s", text)
	}
	time.Sleep(ttl + ttl/4)
	if resp, _ := s.get(t, "/"); resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("after the ttl: status %d, want 429", resp.StatusCode)
	}
	close(end)
	if text := <-body; text != "first" {
		t.Errorf("the long response is %q", text)
	}
	poll.Eventually(t, "the release", func() error {
		if resp, _ := s.get(t, "/"); resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", resp.StatusCode)
		}
		return nil
	})
}

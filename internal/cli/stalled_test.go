package cli

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A client that sends batches and reads no answer does not keep a node from stopping in time.
func TestStopWithAStalledClient(t *testing.T) { bubble.Run(t, testStopWithAStalledClient) }

func testStopWithAStalledClient(t *testing.T) {
	s := serve(t, "--node-id", "stalled")
	s.ready(t)
	conn, err := nodes.Dial(s.grpc)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	stream, err := weirv1.NewLimiterClient(conn).CheckStream(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	batch := &weirv1.CheckStreamRequest{}
	for i := range 10_000 {
		batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: "demo", Attributes: []*weirv1.Attribute{{Key: "user", Value: fmt.Sprint(i)}, {Key: "path", Value: "/login"}}})
	}
	sent := make(chan struct{}, 1)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for stream.Send(batch) == nil {
			select {
			case sent <- struct{}{}:
			default:
			}
		}
	}()
	nodetest.Eventually(t, "the stream stalls", func() error {
		select {
		case <-sent:
			return fmt.Errorf("batches are still sent")
		case <-time.After(500 * time.Millisecond):
			return nil
		}
	})
	began := time.Now()
	if code := s.end(t); code != console.ExitOK {
		t.Errorf("serve ended with %d: %s", code, s.err)
	}
	if took := time.Since(began); took > 6*time.Second {
		t.Errorf("stopping took %v, want at most 6 s", took)
	}
	<-ended
}

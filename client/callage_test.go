package client_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestAStreamLeavesOldConnectionsAndLosesNoCheck(t *testing.T) {
	bubble.Run(t, testAStreamLeavesOldConnectionsAndLosesNoCheck)
}

func testAStreamLeavesOldConnectionsAndLosesNoCheck(t *testing.T) {
	client.SetCallAge(t, 10*time.Millisecond)
	var addresses sync.Map
	var connections, decided, asked atomic.Int64
	s := serveOn(t, listenLocally(), func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		from, _ := peer.FromContext(ctx)
		if _, known := addresses.LoadOrStore(from.Addr.String(), nil); !known {
			connections.Add(1)
		}
		decided.Add(1)
		return allow(ctx, r)
	}, grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: 50 * time.Millisecond}))
	c := dial(t, s.addr)
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for began := time.Now(); connections.Load() < 5 && time.Since(began) < time.Minute; asked.Add(1) {
				if _, err := c.Check(t.Context(), client.Request{Domain: "shop"}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
	if connections.Load() < 5 || decided.Load() != asked.Load() {
		t.Errorf("%d checks were decided %d times on %d connections, want once each on 5", asked.Load(), decided.Load(), connections.Load())
	}
}

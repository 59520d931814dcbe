package peer

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/bubble"
	_ "github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A node replaces its connection to a peer that was silent. Callers repeat a call only if it ends as unavailable.
func TestOnlyItsCallerCancelsACall(t *testing.T) { bubble.Run(t, testOnlyItsCallerCancelsACall) }

func testOnlyItsCallerCancelsACall(t *testing.T) {
	l := listen(t) // it serves no gRPC, so calls wait
	conn, err := identity("n2", "c1").Dial(l.self.Process, l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	call := func(ctx context.Context) error {
		_, err := weirv1.NewPeerClient(conn).Leave(ctx, &weirv1.LeaveRequest{}, grpc.WaitForReady(true))
		return err
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := call(cancelled); status.Code(err) != codes.Canceled {
		t.Errorf("the caller has cancelled: got %v, want %v", err, codes.Canceled)
	}

	ctx, ended := within(t), make(chan error, 1)
	go func() { ended <- call(ctx) }()
	if err := conn.Close(); err != nil {
		t.Error(err)
	}
	if err := <-ended; status.Code(err) != codes.Unavailable {
		t.Errorf("the connection was closed: got %v, want %v", err, codes.Unavailable)
	}
}

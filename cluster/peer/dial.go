package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
)

// Window is how many bytes may be on their way on a stream of gRPC: partitions are sent over one.
const Window = 2 << 20

// maxAnswer bounds an answer to a call that sets no bound of its own, in bytes.
const maxAnswer = 1 << 20

// Dial returns a connection for calls to a process of another node, which is made when it is first
// used. It is retried at least every 500 ms: gRPC's own back-off grows to minutes.
func (i *Identity) Dial(to event.Process, addr string) (*grpc.ClientConn, error) {
	return i.dialCalls(to, addr, new(greetings))
}

// greetings holds what the greetings of a process have shown.
type greetings struct {
	agreed   atomic.Uint32                 // see Peer.Protocol
	mismatch atomic.Pointer[MismatchError] // see Peer.Mismatch
}

// dialCalls is Dial. Each greeting stores its result in greeted.
func (i *Identity) dialCalls(to event.Process, addr string, greeted *greetings) (*grpc.ClientConn, error) {
	conn, err := grpcdial.NewClient("passthrough:///"+addr,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			c, agreed, err := i.connect(ctx, addr, to, forCalls)
			if err == nil {
				greeted.agreed.Store(agreed)
				greeted.mismatch.Store(nil)
			} else if mismatch, ok := errors.AsType[*MismatchError](err); ok {
				greeted.mismatch.Store(mismatch)
			}
			return c, err
		}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 500 * time.Millisecond},
			MinConnectTimeout: time.Second + i.handshakeTime(),
		}),
		grpc.WithUnaryInterceptor(closedIsUnavailable),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswer)),
		grpc.WithInitialWindowSize(Window), grpc.WithInitialConnWindowSize(Window))
	if err != nil {
		return nil, fmt.Errorf("dial %s at %s: %w", to.ID, addr, err)
	}
	return conn, nil
}

// closedIsUnavailable reports a call whose connection this node has closed like one whose connection broke. gRPC reports
// it as cancelled, and its caller would not try again.
func closedIsUnavailable(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoke(ctx, method, in, out, conn, opts...)
	if status.Code(err) == codes.Canceled && ctx.Err() == nil {
		return status.Error(codes.Unavailable, status.Convert(err).Message())
	}
	return err
}

package client_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ownOptions makes checks unary calls.
var ownOptions = client.WithGRPC(grpc.WithUserAgent("test"))

func TestUnaryInterceptorSeesEveryCheck(t *testing.T) {
	bubble.Run(t, testUnaryInterceptorSeesEveryCheck)
}

func testUnaryInterceptorSeesEveryCheck(t *testing.T) {
	s := startServer(t, func(ctx context.Context, _ *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		sent := slices.Concat(metadata.ValueFromIncomingContext(ctx, "token"), metadata.ValueFromIncomingContext(ctx, "trace"))
		return &weirv1.CheckResponse{Allowed: slices.Equal(sent, []string{"secret", "7"})}, nil
	})
	var seen atomic.Int64
	intercept := client.WithGRPC(grpc.WithUnaryInterceptor(func(
		ctx context.Context, method string, in, out any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if method == weirv1.Limiter_Check_FullMethodName {
			seen.Add(1)
		}
		return invoke(metadata.AppendToOutgoingContext(ctx, "token", "secret"), method, in, out, conn, opts...)
	}))
	ctx, patient := metadata.AppendToOutgoingContext(t.Context(), "trace", "7"), client.WithTimeout(10*time.Second)
	c := dialWith(t, []string{s.addr}, intercept, patient)
	for range 3 {
		if ok, err := c.Allow(ctx, "d"); !ok || err != nil {
			t.Fatalf("%v, %v; want the metadata of interceptor and caller at the node", ok, err)
		}
	}
	if seen.Load() != 3 {
		t.Errorf("the interceptor saw %d checks of 3", seen.Load())
	}
	shared := dialWith(t, []string{s.addr}, client.WithSharedFrames(), intercept, patient)
	if _, err := shared.Allow(ctx, "d"); err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if seen.Load() != 3 || s.frames != 1 {
		t.Errorf("with shared frames: %d checks seen and %d frames, want 3 and 1", seen.Load(), s.frames)
	}
}

func TestUnaryChecksPassAFrozenNodeOver(t *testing.T) {
	bubble.Run(t, testUnaryChecksPassAFrozenNodeOver)
}

func testUnaryChecksPassAFrozenNodeOver(t *testing.T) {
	frozen := startServer(t, func(ctx context.Context, _ *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	frozen.health = func(ctx context.Context) { <-ctx.Done() }
	c := dialWith(t, []string{frozen.addr, startServer(t, allow).addr}, ownOptions, client.WithRoundRobin(), client.WithTimeout(time.Second))
	for i := range 6 {
		if ok, err := c.Allow(t.Context(), "d"); !ok || err != nil {
			t.Fatalf("call %d: %v, %v; want the other node to answer", i, ok, err)
		}
	}
	if n, _ := frozen.counts(); n != 1 {
		t.Errorf("%d checks at the frozen node, want 1", n)
	}
}

// A reservation goes on to the next node only if it is known not to have been counted.
func TestUnaryReserveIsNotSentTwice(t *testing.T) { bubble.Run(t, testUnaryReserveIsNotSentTwice) }

func testUnaryReserveIsNotSentTwice(t *testing.T) {
	starting := apitest.Open(t, apitest.Shop)
	starting.Missing.Store(new(errors.New("no table yet")))
	var trailer metadata.MD
	_, err := starting.Client.Check(t.Context(), apitest.Request("shop"), grpc.Trailer(&trailer))
	if len(trailer.Get(weirv1.UndecidedTrailer)) == 0 {
		t.Errorf("%v with the trailer %v, want it marked as undecided", err, trailer)
	}
	broken := startServer(t, refuse(status.Error(codes.Unavailable, "a proxy lost its upstream")))
	for addr, want := range map[string]error{starting.Addr: nil, deadAddr(t): nil, broken.addr: client.ErrUnknownOutcome} {
		spare, calls := startSpare(t)
		c := dialWith(t, []string{addr, spare.addr}, ownOptions, client.WithTimeout(10*time.Second))
		_, err := c.Reserve(t.Context(), ask("ann", "/"))
		if asked := calls.Load(); !errors.Is(err, want) || (asked == 1) != (want == nil) {
			t.Errorf("error %v, and the next node was asked %d times; want %v", err, asked, want)
		}
	}
}

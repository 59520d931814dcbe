package client_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A holding is a stream whose answers wait until a channel is closed.
type holding struct {
	grpc.ClientStream
	until <-chan struct{}
}

func (h holding) RecvMsg(m any) error {
	<-h.until
	return h.ClientStream.RecvMsg(m)
}

// The node takes the estimate, and its answer comes too late. In the end only the real cost counts.
func TestLateReservationCostsWhatIsSettled(t *testing.T) {
	bubble.Run(t, testLateReservationCostsWhatIsSettled)
}

func testLateReservationCostsWhatIsSettled(t *testing.T) {
	n := apitest.Open(t, "domain: d\npolicies: [{name: p, key: [user], limits: [{algorithm: fixed_window, rate: 100/1h}]}]\n")
	for user, own := range map[string][]client.Option{"unary": nil, "stream": {client.WithSharedFrames()}} {
		until := make(chan struct{})
		release := sync.OnceFunc(func() { close(until) })
		defer release()
		hold := client.WithGRPC(grpc.WithUnaryInterceptor(func(
			ctx context.Context, method string, in, out any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			err := invoke(ctx, method, in, out, conn, opts...)
			if check, ok := in.(*weirv1.CheckRequest); ok && check.GetReserve() {
				<-until
			}
			return err
		}), grpc.WithStreamInterceptor(func(
			ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
		) (grpc.ClientStream, error) {
			s, err := open(ctx, desc, conn, method, opts...)
			return holding{s, until}, err
		}))
		c := dialWith(t, []string{n.Addr}, slices.Concat(own, []client.Option{hold, client.WithNoAnswer(client.FailOpen)})...)
		r := client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("user", user)}, Hits: 60}
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		reserved, err := c.Reserve(ctx, r)
		cancel()
		if err != nil || reserved.Verdict.DegradedReason != "no_answer" {
			t.Fatalf("%s: %+v, %v; want it allowed without an answer", user, reserved, err)
		}
		if err := reserved.Commit(t.Context(), 7); err != nil {
			t.Fatal(err)
		}
		release()
		r.Hits, r.Peek = 1, true
		poll.Eventually(t, "the real cost of "+user, func() error {
			if v, err := c.Check(t.Context(), r); err != nil || v.Remaining != 93 {
				return fmt.Errorf("%d are left, want 93; the error is %w", v.Remaining, err)
			}
			return nil
		})
	}
}

// The node takes the estimate, and the connection breaks before its answer.
func TestUnansweredReservationIsCancelled(t *testing.T) {
	bubble.Run(t, testUnansweredReservationIsCancelled)
}

func testUnansweredReservationIsCancelled(t *testing.T) {
	n := apitest.Open(t, "domain: d\npolicies: [{name: p, key: [user], limits: [{algorithm: fixed_window, rate: 100/1h}]}]\n")
	breaks := client.WithGRPC(grpc.WithUnaryInterceptor(func(
		ctx context.Context, method string, in, out any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		err := invoke(ctx, method, in, out, conn, opts...)
		if check, ok := in.(*weirv1.CheckRequest); ok && check.GetReserve() && !check.GetPeek() && !check.GetRefund() {
			return status.Error(codes.Unavailable, "the connection broke")
		}
		return err
	}))
	c := dialWith(t, []string{n.Addr}, breaks, client.WithNoAnswer(client.FailOpen))
	r := client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("user", "ann")}, Hits: 60}
	reserved, err := c.Reserve(t.Context(), r)
	if err == nil {
		err = reserved.Commit(t.Context(), 7)
	}
	if err != nil {
		t.Fatal(err)
	}
	r.Hits, r.Peek = 1, true
	poll.Eventually(t, "the real cost", func() error {
		if v, err := c.Check(t.Context(), r); err != nil || v.Remaining != 93 {
			return fmt.Errorf("%d are left, want 93; the error is %w", v.Remaining, err)
		}
		return nil
	})
}

package client_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A greeter is a service that knows nothing of limits: its handlers say what verdict they find.
type greeter struct {
	healthv1.UnimplementedHealthServer
	mu   sync.Mutex
	seen []client.Reason // guarded by mu
}

func (g *greeter) greet(ctx context.Context) {
	v, _ := client.FromContext(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.seen = append(g.seen, v.Reason)
}

func (g *greeter) Check(ctx context.Context, _ *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	g.greet(ctx)
	return &healthv1.HealthCheckResponse{}, nil
}

func (g *greeter) Watch(_ *healthv1.HealthCheckRequest, s grpc.ServerStreamingServer[healthv1.HealthCheckResponse]) error {
	g.greet(s.Context())
	return s.Send(&healthv1.HealthCheckResponse{})
}

// startGreeter serves a greeter and returns a client of it, each with options.
func startGreeter(t *testing.T, server []grpc.ServerOption, dial ...grpc.DialOption) (*greeter, healthv1.HealthClient) {
	t.Helper()
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g, s := &greeter{}, grpc.NewServer(server...)
	healthv1.RegisterHealthServer(s, g)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	conn, err := grpcdial.NewClient(l.Addr().String(), append(dial, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = conn.Close()
		s.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return g, healthv1.NewHealthClient(conn)
}

func byMethod(ctx context.Context, method string) client.Request {
	return client.Request{Domain: "d", Attributes: client.CallAttributes(ctx, method)}
}

// Both kinds of calls, at both ends: allowed ones pass with their verdict, denied ones end with
// RESOURCE_EXHAUSTED and when to come back, and places are given back.
func TestInterceptors(t *testing.T) {
	const unary, stream = "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"
	for _, at := range []string{"server", "client"} {
		bubble.Subtest(t, at, func(t *testing.T) {
			left := map[string]int{unary: 1, stream: 1}
			var mu sync.Mutex
			var ips []string
			node := startServer(t, func(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
				mu.Lock()
				defer mu.Unlock()
				method := r.GetAttributes()[0].GetValue()
				for _, a := range r.GetAttributes()[1:] {
					ips = append(ips, a.GetKey()+"="+a.GetValue())
				}
				if left[method]--; left[method] < 0 {
					return &weirv1.CheckResponse{Reason: weirv1.Reason_REASON_LIMITED, Policy: "p", LimitName: "l", RetryAfter: 7}, nil
				}
				return &weirv1.CheckResponse{Allowed: true, Reason: weirv1.Reason_REASON_OK, Policy: "p", Permit: []byte(method)}, nil
			})
			c := dial(t, node.addr)
			var server []grpc.ServerOption
			var caller []grpc.DialOption
			if at == "server" {
				server = append(server, grpc.UnaryInterceptor(client.UnaryServerInterceptor(c, byMethod, client.CallOptions{})), grpc.StreamInterceptor(client.StreamServerInterceptor(c, byMethod, client.CallOptions{})))
			} else {
				caller = append(caller, grpc.WithUnaryInterceptor(client.UnaryClientInterceptor(c, byMethod, client.CallOptions{})), grpc.WithStreamInterceptor(client.StreamClientInterceptor(c, byMethod, client.CallOptions{})))
			}
			g, greet := startGreeter(t, server, caller...)
			watch := func() error {
				s, err := greet.Watch(t.Context(), &healthv1.HealthCheckRequest{})
				if err != nil {
					return err
				}
				_, err = s.Recv()
				if err == nil {
					_, _ = s.Recv() // its end
				}
				return err
			}
			check := func() error {
				_, err := greet.Check(t.Context(), &healthv1.HealthCheckRequest{})
				return err
			}
			for name, call := range map[string]func() error{"unary": check, "stream": watch} {
				if err := call(); err != nil {
					t.Errorf("%s: %v", name, err)
				}
				err := call()
				if d, ok := client.RetryDelay(err); status.Code(err) != codes.ResourceExhausted || !ok || d != 7*time.Second {
					t.Errorf("%s: %v, again in %v; want RESOURCE_EXHAUSTED, again in 7s", name, err, d)
				}
			}
			eventually(t, "both places are given back", func() bool { _, released := node.counts(); return len(released) == 2 })
			g.mu.Lock()
			defer g.mu.Unlock()
			if want := []client.Reason{client.OK, client.OK}; at == "server" && !slices.Equal(g.seen, want) || len(g.seen) != 2 {
				t.Errorf("the handlers saw verdicts %q, want %q", g.seen, want)
			}
			mu.Lock()
			defer mu.Unlock()
			if at == "server" && !slices.Contains(ips, "client_ip=127.0.0.1") {
				t.Errorf("the node was told %q, want the client's address", ips)
			}
		})
	}
}

func TestInterceptorWithoutAnswer(t *testing.T) { bubble.Run(t, testInterceptorWithoutAnswer) }

func testInterceptorWithoutAnswer(t *testing.T) {
	for mode, want := range map[client.FailMode]codes.Code{client.FailOpen: codes.OK, client.FailClosed: codes.Unavailable} {
		var told error
		opts := client.CallOptions{NoAnswer: mode, OnError: func(_ context.Context, _ string, err error) { told = err }}
		_, greet := startGreeter(t, []grpc.ServerOption{grpc.UnaryInterceptor(client.UnaryServerInterceptor(dial(t, deadAddr(t)), byMethod, opts))})
		_, err := greet.Check(t.Context(), &healthv1.HealthCheckRequest{})
		if status.Code(err) != want || !errors.Is(told, client.ErrNoNode) {
			t.Errorf("mode %d: %v, told %v; want %v and ErrNoNode", mode, err, told, want)
		}
	}
}

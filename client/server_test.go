package client_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/freeaddr"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A server is a node as a client sees it: a gRPC server that answers as told.
type server struct {
	weirv1.UnimplementedLimiterServer
	addr   string
	grpc   *grpc.Server
	health func(context.Context) // delays answers to probes; set before the first

	unready atomic.Bool // what probes are told

	mu       sync.Mutex
	check    func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error) // guarded by mu
	checks   int                                                                        // guarded by mu
	frames   int                                                                        // guarded by mu
	released [][]byte                                                                   // guarded by mu
}

// allow answers every check with yes.
func allow(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	return &weirv1.CheckResponse{Allowed: true, Reason: weirv1.Reason_REASON_OK}, nil
}

// answer always gives the same answer.
func answer(r *weirv1.CheckResponse) func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	return func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error) { return r, nil }
}

// refuse always fails.
func refuse(err error) func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	return func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error) { return nil, err }
}

func startServer(t testing.TB, check func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error)) *server {
	t.Helper()
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serveOn(t, l, check)
}

func serveOn(
	t testing.TB, l net.Listener, check func(context.Context, *weirv1.CheckRequest) (*weirv1.CheckResponse, error), opts ...grpc.ServerOption,
) *server {
	t.Helper()
	s := &server{addr: l.Addr().String(), grpc: grpc.NewServer(opts...), check: check}
	weirv1.RegisterLimiterServer(s.grpc, s)
	healthv1.RegisterHealthServer(s.grpc, probes{s: s})
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := s.grpc.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) { // the test may end first
			t.Errorf("serve on %s: %v", s.addr, err)
		}
	})
	t.Cleanup(func() {
		s.grpc.Stop()
		wg.Wait()
	})
	return s
}

func (s *server) Check(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	s.mu.Lock()
	s.checks++
	check := s.check
	s.mu.Unlock()
	return check(ctx, r)
}

func (s *server) CheckBatch(ctx context.Context, r *weirv1.CheckBatchRequest) (*weirv1.CheckBatchResponse, error) {
	resp := &weirv1.CheckBatchResponse{}
	for _, item := range r.GetRequests() {
		one, err := s.Check(ctx, item)
		if err != nil {
			return nil, err
		}
		resp.Responses = append(resp.Responses, one)
	}
	return resp, nil
}

// CheckStream decides frames side by side, as a node does.
func (s *server) CheckStream(stream grpc.BidiStreamingServer[weirv1.CheckStreamRequest, weirv1.CheckStreamResponse]) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	var sending sync.Mutex
	for {
		r, err := stream.Recv()
		if err != nil {
			return nil // the client has disconnected
		}
		s.mu.Lock()
		s.frames++
		s.mu.Unlock()
		wg.Go(func() {
			resp := &weirv1.CheckStreamResponse{Id: r.GetId()}
			for _, item := range r.GetRequests() {
				one, err := s.Check(stream.Context(), item)
				if err != nil {
					one = &weirv1.CheckResponse{Error: &weirv1.ItemError{Code: int32(status.Code(err)), Message: status.Convert(err).Message()}}
					for _, detail := range status.Convert(err).Details() {
						if item, ok := detail.(*weirv1.ItemError); ok {
							one.Error.Reason = item.GetReason()
						}
					}
				}
				resp.Responses = append(resp.Responses, one)
			}
			sending.Lock()
			defer sending.Unlock()
			_ = stream.Send(resp) // the client may have disconnected
		})
	}
}

func (s *server) Release(_ context.Context, r *weirv1.ReleaseRequest) (*weirv1.ReleaseResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.released = append(s.released, r.GetPermits()...)
	return &weirv1.ReleaseResponse{Released: uint32(len(r.GetPermits()))}, nil
}

// Settle counts and answers as an empty check does.
func (s *server) Settle(ctx context.Context, _ *weirv1.SettleRequest) (*weirv1.SettleResponse, error) {
	_, err := s.Check(ctx, &weirv1.CheckRequest{})
	return &weirv1.SettleResponse{}, err
}

// counts returns how many checks came in and which permits came back.
func (s *server) counts() (checks int, released [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checks, s.released
}

// deadAddr returns an address that refuses connections.
func deadAddr(t testing.TB) string {
	t.Helper()
	return freeaddr.Free(t)
}

// silentAddr returns an address that takes connections and never sends a byte, as one
// behind a firewall that drops packets.
func silentAddr(t testing.TB) string {
	t.Helper()
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

// probes answers health checks of a server.
type probes struct {
	healthv1.UnimplementedHealthServer
	s *server
}

func (p probes) Check(ctx context.Context, _ *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	if p.s.health != nil {
		p.s.health(ctx)
	}
	if p.s.unready.Load() {
		return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_NOT_SERVING}, nil
	}
	return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_SERVING}, nil
}

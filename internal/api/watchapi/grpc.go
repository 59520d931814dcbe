package watchapi

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/problem"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Register adds weir.v1.Watch, weir.v1.Security, weir.v1.Silences and weir.v1.Doctor to a gRPC server.
func (s *Service) Register(r grpc.ServiceRegistrar) {
	weirv1.RegisterWatchServer(r, server{s: s})
	weirv1.RegisterSecurityServer(r, securityServer{s: s})
	weirv1.RegisterSilencesServer(r, silencesServer{s: s})
	weirv1.RegisterDoctorServer(r, doctorServer{s: s})
}

// A server is a Service whose errors are those of gRPC.
type server struct {
	weirv1.UnimplementedWatchServer
	s *Service
}

func withStatus[A any](a A, err error) (A, error) { return a, statusOf(err) }

func statusOf(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	return problem.Status(problem.Of(err))
}

func (g server) GetStats(ctx context.Context, in *weirv1.GetStatsRequest) (*weirv1.GetStatsResponse, error) {
	return withStatus(g.s.GetStats(ctx, in))
}

func (g server) GetTopKeys(ctx context.Context, in *weirv1.GetTopKeysRequest) (*weirv1.GetTopKeysResponse, error) {
	return withStatus(g.s.GetTopKeys(ctx, in))
}

func (g server) GetUsage(ctx context.Context, in *weirv1.GetUsageRequest) (*weirv1.GetUsageResponse, error) {
	return withStatus(g.s.GetUsage(ctx, in))
}

func (g server) ListViolations(ctx context.Context, in *weirv1.ListViolationsRequest) (*weirv1.ListViolationsResponse, error) {
	return withStatus(g.s.ListViolations(ctx, in))
}

func (g server) GetCost(ctx context.Context, in *weirv1.GetCostRequest) (*weirv1.GetCostResponse, error) {
	return withStatus(g.s.GetCost(ctx, in))
}

func (g server) ListAlerts(ctx context.Context, in *weirv1.ListAlertsRequest) (*weirv1.ListAlertsResponse, error) {
	return withStatus(g.s.ListAlerts(ctx, in))
}

func (g server) Forget(ctx context.Context, in *weirv1.ForgetRequest) (*weirv1.ForgetResponse, error) {
	return withStatus(g.s.Forget(ctx, in))
}

// StreamViolations sends the header once the stream is open: no later denial is missed.
func (g server) StreamViolations(in *weirv1.StreamViolationsRequest, out grpc.ServerStreamingServer[weirv1.ViolationEvent]) error {
	ctx, cancel := g.s.Lasting(out.Context())
	defer cancel()
	return statusOf(g.s.follow(ctx, in, sendTo(out)))
}

// sendTo returns a function that sends the header of a stream at its first call, and events at the later ones.
func sendTo[E any](out grpc.ServerStreamingServer[E]) func([]*E) error {
	opened := false
	return func(events []*E) error {
		if !opened {
			opened = true
			return out.SendHeader(nil)
		}
		for _, e := range events {
			if err := out.Send(e); err != nil {
				return err
			}
		}
		return nil
	}
}

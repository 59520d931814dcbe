package grpcapi

import (
	"context"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

//nolint:revive // the order of parameters is gRPC's
func handlePause(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Server)
	var in weirv1.PauseRequest
	if err := s.receive(&in, decode); err != nil {
		return nil, err
	}
	key := limiter.Request{Domain: in.GetDomain(), Attributes: codec.Attributes(in.GetAttributes())}
	left, err := s.limiter.Pause(ctx, key, in.GetPolicy(), in.GetSeconds())
	if err != nil {
		return nil, problem.Status(problem.Of(err))
	}
	return &weirv1.PauseResponse{Paused: left.Seconds()}, nil
}

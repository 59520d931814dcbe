package grpcapi

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var errStopped = status.Error(codes.Unavailable, "the node has stopped")

// CheckInto decides a check in the caller's goroutine, for the program that runs the node, and writes the verdict to an empty
// response. It needs no credential, encodes nothing, and keeps neither message.
func (s *Server) CheckInto(ctx context.Context, r *weirv1.CheckRequest, response *weirv1.CheckResponse) (err error) {
	if !s.inProcess.TryRLock() {
		return errStopped
	}
	defer s.inProcess.RUnlock()
	ctx, end := s.tracer.InProcess(ctx, "weir.v1.Limiter/Check")
	if end != nil {
		defer func() { end(err) }()
	}
	f := codec.NewFrame(codec.Check, nil)
	defer f.Release()
	f.AddRequest(r)
	if refused := s.decide(ctx, f); refused != nil {
		return problem.Status(refused)
	}
	f.CopyVerdict(response, 0)
	return nil
}

package grpcapi

import (
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/access"
)

// recordingErrors returns a description of the same service that records which callers of checks get an error.
func recordingErrors(service *grpc.ServiceDesc) *grpc.ServiceDesc {
	out := *service
	out.Methods, out.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i, m := range service.Methods {
		if !access.IsCheck("/" + service.ServiceName + "/" + m.MethodName) {
			continue
		}
		out.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error, in grpc.UnaryServerInterceptor) (any, error) {
			response, err := m.Handler(srv, ctx, decode, in)
			recordError(ctx, err)
			return response, err
		}
	}
	for i, s := range service.Streams {
		if access.IsCheck("/" + service.ServiceName + "/" + s.StreamName) {
			out.Streams[i].Handler = func(srv any, stream grpc.ServerStream) error {
				err := s.Handler(srv, stream)
				recordError(stream.Context(), err)
				return err
			}
		}
	}
	return &out
}

// recordError records the error of a call, unless its caller has cancelled it or expects it.
func recordError(ctx context.Context, err error) {
	if err != nil && status.Code(err) != codes.Canceled && !errors.Is(err, context.Canceled) {
		method, _ := grpc.Method(ctx)
		message := status.Convert(err).Message()
		isProbe := strings.HasSuffix(method, "/ReportSignal") && strings.Contains(message, `signal: "" `) // of weir proxy
		if !isProbe {
			admission.Of(ctx).NoVerdict(method, message)
		}
	}
}

// recordVerdicts records the first error among the verdicts of a batch.
func recordVerdicts(ctx context.Context, verdicts []limiter.Verdict) {
	for i := range verdicts {
		if err := verdicts[i].Err; err != nil {
			recordError(ctx, err)
			return
		}
	}
}

// handleUnknown refuses a method that the server does not have. Tools probe for those of gRPC itself, and weir's commands for
// those of later releases. Any other is likely a check in a protocol that weir does not speak.
func handleUnknown(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	refusal := status.Newf(codes.Unimplemented, "unknown method %.200s", method)
	if !strings.HasPrefix(method, "/grpc.") && !strings.HasPrefix(method, "/weir.") {
		admission.Of(stream.Context()).NoVerdict("gRPC", refusal.Message())
	}
	return refusal.Err()
}

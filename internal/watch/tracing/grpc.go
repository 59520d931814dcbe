package tracing

import (
	"context"
	"slices"

	"go.opentelemetry.io/otel/attribute"
	otelcodes "go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// serverFaults are the codes that OpenTelemetry counts as errors of a server.
var serverFaults = []codes.Code{
	codes.Unknown, codes.DeadlineExceeded, codes.Unimplemented, codes.Internal, codes.Unavailable, codes.DataLoss,
}

// Service returns a description of the same service whose calls are traced. A stream in both directions is left to
// its handler, which has a span for each message. The nil Tracer returns service.
func (t *Tracer) Service(service *grpc.ServiceDesc) *grpc.ServiceDesc {
	if t == nil {
		return service
	}
	out := *service
	out.Methods, out.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i, m := range service.Methods {
		out.Methods[i].Handler = t.unary(service.ServiceName+"/"+m.MethodName, m.Handler)
	}
	for i, s := range service.Streams {
		if !s.ClientStreams || !s.ServerStreams {
			out.Streams[i].Handler = t.stream(service.ServiceName+"/"+s.StreamName, s.Handler)
		}
	}
	return &out
}

func (t *Tracer) unary(method string, next grpc.MethodHandler) grpc.MethodHandler {
	return func(srv any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
		ctx, end := t.GRPC(ctx, method)
		answer, err := next(srv, ctx, decode, interceptor)
		if end != nil {
			end(err)
		}
		return answer, err
	}
}

// stream leaves the context of the stream alone, which the guard renews. Its span has no children.
func (t *Tracer) stream(method string, next grpc.StreamHandler) grpc.StreamHandler {
	return func(srv any, stream grpc.ServerStream) error {
		_, end := t.GRPC(stream.Context(), method)
		err := next(srv, stream)
		if end != nil {
			end(err)
		}
		return err
	}
}

// GRPC begins the span of a call of SERVICE/METHOD, or of one message of a stream. end takes the call's status.
// It is nil if the call is not traced, or t is nil.
func (t *Tracer) GRPC(ctx context.Context, method string) (_ context.Context, end func(error)) {
	if t == nil {
		return ctx, nil
	}
	parent := only(metadata.ValueFromIncomingContext(ctx, "traceparent"))
	if !t.wanted(parent) {
		return ctx, nil
	}
	ctx, span := t.begin(ctx, method, parent, metadata.ValueFromIncomingContext(ctx, "tracestate"))
	if span == nil {
		return ctx, nil
	}
	return ctx, func(err error) { endGRPC(span, method, status.Code(err)) }
}

// InProcess is [Tracer.GRPC] for a call from the node's own process. The span in ctx, if there is one, is the parent.
func (t *Tracer) InProcess(ctx context.Context, method string) (_ context.Context, end func(error)) {
	if t == nil {
		return ctx, nil
	}
	parent := trace.SpanContextFromContext(ctx)
	isWanted := parent.IsSampled() || (!parent.IsValid() && t.wanted(""))
	if !isWanted {
		return ctx, nil
	}
	ctx, span := t.begin(ctx, method, "", nil)
	return ctx, func(err error) { endGRPC(span, method, status.Code(err)) }
}

func endGRPC(span trace.Span, method string, c codes.Code) {
	span.SetAttributes(
		attribute.String("rpc.system.name", "grpc"), attribute.String("rpc.method", method),
		attribute.String("rpc.response.status_code", code.Code(c).String()),
	)
	if slices.Contains(serverFaults, c) {
		span.SetStatus(otelcodes.Error, "")
	}
	span.End()
}

package codec

import (
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/api/admission"
	"github.com/weir-io/weir/api/problem"
	"github.com/weir-io/weir/grpccodec"
)

// Budgeted returns a description of the same service whose messages take memory of their client's budget
// while they arrive, as frames do. A message for which there is none ends its call with UNAVAILABLE.
func Budgeted(service *grpc.ServiceDesc) *grpc.ServiceDesc {
	out := *service
	out.Methods, out.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i, m := range service.Methods {
		out.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
			return m.Handler(srv, ctx, func(v any) error { return unfinished(receive(ctx, decode, v)) }, interceptor)
		}
	}
	for i, s := range service.Streams {
		out.Streams[i].Handler = func(srv any, stream grpc.ServerStream) error { return s.Handler(srv, budgetedStream{stream}) }
	}
	return &out
}

type budgetedStream struct{ grpc.ServerStream }

func (s budgetedStream) RecvMsg(v any) error { return receive(s.Context(), s.ServerStream.RecvMsg, v) }

// receive reads the next message of a call into v. It returns io.EOF if there is none. recv is used if
// gRPC offers no transport.
func receive(ctx context.Context, recv func(any) error, v any) error {
	t, ok := grpc.ServerTransportStreamFromContext(ctx).(transport)
	if !ok {
		return recv(v)
	}
	size, err := nextSize(t, new([headerBytes]byte))
	if err != nil {
		return err
	}
	if size > StreamWindow {
		hold, refused := admission.Of(ctx).Reserve(int64(size))
		if refused != nil {
			return problem.Status(refused)
		}
		defer hold.Release()
		hold.Arriving()
	}
	data, err := t.Read(size)
	if err != nil {
		return unfinished(err)
	}
	defer data.Free()
	if err := grpccodec.New().Unmarshal(data, v); err != nil {
		return status.Errorf(codes.InvalidArgument, "the message is not valid protobuf: %v", err)
	}
	return nil
}

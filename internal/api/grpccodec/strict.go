package grpccodec

import (
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
)

// Strict returns a description of the same service whose methods and streams refuse a message of
// more than most bytes with RESOURCE_EXHAUSTED, before it is decoded, and one that is not
// valid protobuf with INVALID_ARGUMENT. The server must use a [Codec].
func Strict(service *grpc.ServiceDesc, most int) *grpc.ServiceDesc {
	strict := *service
	strict.Methods, strict.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i := range strict.Methods {
		strict.Methods[i].Handler = strictHandler(service.Methods[i].Handler, most)
	}
	for i, s := range service.Streams {
		strict.Streams[i].Handler = func(srv any, stream grpc.ServerStream) error {
			return s.Handler(srv, strictStream{stream, most})
		}
	}
	return &strict
}

func strictHandler(handle grpc.MethodHandler, most int) grpc.MethodHandler {
	return func(srv any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
		return handle(srv, ctx, func(v any) error { return decodeStrictly(decode, v, most) }, interceptor)
	}
}

type strictStream struct {
	grpc.ServerStream
	most int // bytes of a message
}

func (s strictStream) RecvMsg(v any) error { return decodeStrictly(s.ServerStream.RecvMsg, v, s.most) }

func decodeStrictly(decode func(any) error, v any, most int) error {
	if _, ok := v.(Reader); ok {
		return decode(v)
	}
	m := &strict{message: v, most: most}
	if err := decode(m); err != nil {
		return err
	}
	return m.err
}

// A strict is a generated message that keeps what was wrong with it, as a gRPC status.
type strict struct {
	message any
	most    int // bytes
	err     error
}

func (m *strict) read(generated encoding.CodecV2, data mem.BufferSlice) {
	if n := data.Len(); n > m.most {
		m.err = status.Errorf(codes.ResourceExhausted, "the message has %d bytes, at most %d are accepted: send less at once", n, m.most)
	} else if tooManyFields(data) {
		m.err = status.Errorf(codes.ResourceExhausted, "the message has more than %d fields: send less at once", maxFields)
	} else if err := generated.Unmarshal(data, m.message); err != nil {
		m.err = status.Errorf(codes.InvalidArgument, "the message is not valid protobuf: %v: encode it with code generated from the service's .proto file", err)
	}
}

// maxFields bounds the outermost fields of a message, repeated ones counted each. A field of two bytes
// can take a hundred once it is decoded. No message of up to 1 MiB has more.
const maxFields = 1 << 19

func tooManyFields(data mem.BufferSlice) bool {
	if data.Len() <= 2*maxFields {
		return false
	}
	rest := data.Materialize()
	for range maxFields {
		_, _, n := protowire.ConsumeField(rest)
		if n < 0 { // at the end, or at a fault that decoding reports
			return false
		}
		rest = rest[n:]
	}
	return len(rest) > 0
}

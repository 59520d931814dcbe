package codec

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
)

// Budgeted returns a description of the same service whose messages take memory of their client's budget
// while they arrive and until they are read, as frames do. A message for which there is none ends its call with UNAVAILABLE.
func Budgeted(service *grpc.ServiceDesc) *grpc.ServiceDesc {
	out := *service
	out.Methods, out.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i, m := range service.Methods {
		out.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
			call := unaryCalls.Get().(*unaryCall)
			call.ctx, call.decode = ctx, decode
			defer call.release()
			answer, err := m.Handler(srv, ctx, call.receive, interceptor)
			if err != nil {
				return nil, err
			}
			return counted(ctx, answer)
		}
	}
	for i, s := range service.Streams {
		out.Streams[i].Handler = func(srv any, stream grpc.ServerStream) error { return s.Handler(srv, budgetedStream{stream}) }
	}
	return &out
}

// A unaryCall holds the memory of its decoded message until it is answered.
type unaryCall struct {
	ctx     context.Context
	decode  func(any) error
	decoded admission.Hold
	receive func(any) error // for the handler; bound once, since that allocates
}

var unaryCalls = sync.Pool{New: func() any {
	c := new(unaryCall)
	c.receive = func(v any) error { return unfinished(receive(c.ctx, c.decode, v, &c.decoded)) }
	return c
}}

func (c *unaryCall) release() {
	c.decoded.Release()
	c.ctx, c.decode = nil, nil
	unaryCalls.Put(c)
}

type budgetedStream struct{ grpc.ServerStream }

func (s budgetedStream) RecvMsg(v any) error {
	var decoded admission.Hold
	defer decoded.Release() // a handler that keeps messages counts them itself
	return receive(s.Context(), s.ServerStream.RecvMsg, v, &decoded)
}

func (s budgetedStream) SendMsg(v any) error {
	answer, err := counted(s.Context(), v)
	if err != nil {
		return err
	}
	return s.ServerStream.SendMsg(answer)
}

var errNoMemoryToAnswer = &limiter.Error{Code: limiter.Shed, Message: "the call was carried out, but the node has no memory for its response now: read earlier responses, and repeat the call only if it changes nothing"}

// counted returns what to send for an answer. A large one becomes an [Answer], which holds memory until it is read.
func counted(ctx context.Context, answer any) (any, error) {
	message, ok := answer.(proto.Message)
	if !ok {
		return answer, nil
	}
	size := proto.Size(message)
	if size <= StreamWindow || size > bounds.MaxAnswer { // gRPC refuses the latter
		return answer, nil
	}
	hold, refused := admission.Of(ctx).Reserve(int64(size))
	if refused != nil {
		return nil, problem.Status(errNoMemoryToAnswer)
	}
	a := &Answer{buf: buffers.Get(size), hold: hold}
	a.hold.Resize(int64(cap(*a.buf)))
	var err error
	if *a.buf, err = (proto.MarshalOptions{}).MarshalAppend((*a.buf)[:0], message); err != nil {
		a.Put(a.buf)
		return nil, status.Errorf(codes.Internal, "encode the response: %v", err)
	}
	return a, nil
}

const (
	fieldCost  = 160     // bytes that a field of two can take once it is decoded
	fewFields  = 1024    // that are not counted in the budget
	mostFields = 1 << 19 // package grpccodec refuses a message of more without decoding it
)

// fieldsOf returns how many outermost fields of a message for v are to be counted in the budget. A message
// that is read by hand counts its own.
func fieldsOf(data mem.BufferSlice, v any) (n int64) {
	if _, byHand := v.(grpccodec.Reader); byHand || data.Len() <= 2*fewFields {
		return 0
	}
	whole := data.MaterializeToBuffer(buffers)
	defer whole.Free()
	for rest := whole.ReadOnlyData(); n <= mostFields; n++ {
		_, _, size := protowire.ConsumeField(rest)
		if size < 0 { // at the end, or at a fault that decoding reports
			return max(n-fewFields, 0)
		}
		rest = rest[size:]
	}
	return 0
}

// receive reads the next message of a call into v. It returns io.EOF if there is none. recv is used if
// gRPC offers no transport. decoded gets the memory of what generated code makes of the message.
func receive(ctx context.Context, recv func(any) error, v any, decoded *admission.Hold) error {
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
	if n := fieldsOf(data, v); n > 0 {
		var refused *limiter.Error
		if *decoded, refused = admission.Of(ctx).Reserve(n * fieldCost); refused != nil {
			return problem.Status(refused)
		}
	}
	if err := grpccodec.New().Unmarshal(data, v); err != nil {
		return status.Errorf(codes.InvalidArgument, "the message is not valid protobuf: %v", err)
	}
	return nil
}

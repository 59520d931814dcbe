package grpcapi

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/security/access"
)

// protected returns a description of the same service whose calls pass a guard before anything is read.
// Interceptors would not do: the handlers of checks do not call them.
func protected(guard *access.Guard, service *grpc.ServiceDesc) *grpc.ServiceDesc {
	out := *service
	out.Methods, out.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i, m := range service.Methods {
		if call := guard.Call("/" + service.ServiceName + "/" + m.MethodName); call != nil {
			out.Methods[i].Handler = protectedUnary(call, m.Handler)
		}
	}
	for i, s := range service.Streams {
		if call := guard.Call("/" + service.ServiceName + "/" + s.StreamName); call != nil {
			out.Streams[i].Handler = protectedStream(call, s.Handler)
		}
	}
	return &out
}

func protectedUnary(call *access.Call, next grpc.MethodHandler) grpc.MethodHandler {
	return func(srv any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
		pass, refused := call.Admit(ctx, requestOf(ctx))
		if refused != nil {
			return nil, undecided(ctx, problem.Status(refused))
		}
		return next(srv, pass.Context(ctx), decode, interceptor)
	}
}

func protectedStream(call *access.Call, next grpc.StreamHandler) grpc.StreamHandler {
	return func(srv any, stream grpc.ServerStream) error {
		ctx := stream.Context()
		pass, refused := call.Admit(ctx, requestOf(ctx))
		if refused != nil {
			return undecided(ctx, problem.Status(refused))
		}
		return next(srv, &admittedStream{ServerStream: stream, pass: pass, ctx: pass.Context(ctx)})
	}
}

// requestOf returns the credentials and the address of a call.
func requestOf(ctx context.Context) access.Request {
	client := admission.Of(ctx)
	r := access.Request{Certificate: client.Certificate(), Connection: client}
	if fields := metadata.ValueFromIncomingContext(ctx, "authorization"); len(fields) > 0 {
		r.Bearer = access.Bearer(fields[0])
	}
	r.Address = "unknown" // the empty address is that of a Unix socket
	if p, ok := peer.FromContext(ctx); ok {
		r.Address, r.InProcess = p.Addr.String(), p.Addr.Network() == inprocess.Network
	}
	return r
}

// An admittedStream checks its credentials again for each message, so a revoked key ends it.
type admittedStream struct {
	grpc.ServerStream

	mu   sync.Mutex
	pass access.Pass     // guarded by mu
	ctx  context.Context // guarded by mu: has the caller of pass
}

// Context returns the context of the stream, with the rights that its caller had at the last message.
func (s *admittedStream) Context() context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ctx
}

// renew admits the stream again, and returns its context.
func (s *admittedStream) renew() (context.Context, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, ctx := s.pass.Caller(), s.ServerStream.Context()
	if refused := s.pass.Renew(ctx); refused != nil {
		return nil, problem.Status(refused)
	}
	if s.pass.Caller() != before {
		s.ctx = s.pass.Context(ctx)
	}
	return s.ctx, nil
}

// SendMsg sends a message if the caller may still have it.
func (s *admittedStream) SendMsg(v any) error {
	if _, err := s.renew(); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(v)
}

// RecvMsg receives a message. The stream's end is checked too, since a change in parts is made then.
func (s *admittedStream) RecvMsg(v any) error {
	received := s.ServerStream.RecvMsg(v)
	if _, err := s.renew(); err != nil {
		return err
	}
	return received
}

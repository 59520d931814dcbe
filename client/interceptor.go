package client

import (
	"context"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// A CallRequest makes the check's [Request] of a gRPC call, as [CallAttributes] helps to.
// method is the full one, as /shop.v1.Orders/List.
type CallRequest func(ctx context.Context, method string) Request

// CallOptions change how the interceptors work. The zero value is ready.
type CallOptions struct {
	// NoAnswer says what happens while no node answers, and while nodes refuse the client's credential.
	// By default, limits go on as with [FailLocal].
	NoAnswer FailMode
	// Skip reports the methods that are not checked, as those for health; nil checks all.
	Skip func(method string) bool
	// OnDenied is told of each denied call, OnError why one got no verdict or could not give
	// its permits back; nil ignores denials, and logs errors as [MiddlewareOptions.OnError] does.
	// They must not block.
	OnDenied func(ctx context.Context, method string, v Verdict)
	OnError  func(ctx context.Context, method string, err error)
}

// UnaryServerInterceptor puts the unary methods of a gRPC server behind limits.
//
//   - A denied call ends with RESOURCE_EXHAUSTED, and RetryInfo says when to come back; there
//     is none if no waiting would help.
//   - The handler finds the verdict by [FromContext]. A leaky bucket's wait is slept before it
//     runs, and permits of concurrency limits are given back when it has returned.
//   - If no node may decide, or if no node answers and the mode is [FailClosed], the call ends
//     with UNAVAILABLE.
//   - An interceptor that stands twice in a chain counts a call once.
func UnaryServerInterceptor(c Checker, request CallRequest, opts CallOptions) grpc.UnaryServerInterceptor {
	g := newGate(c, request, opts)
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		ctx, end, err := g.enter(ctx, info.FullMethod)
		if err != nil {
			return nil, err
		}
		defer end()
		return handler(ctx, req)
	}
}

// StreamServerInterceptor is [UnaryServerInterceptor] for streams: each is one request, and
// holds its permits until it ends.
func StreamServerInterceptor(c Checker, request CallRequest, opts CallOptions) grpc.StreamServerInterceptor {
	g := newGate(c, request, opts)
	return func(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		ctx, end, err := g.enter(stream.Context(), info.FullMethod)
		if err != nil {
			return err
		}
		defer end()
		return handler(srv, &serverStream{stream, ctx})
	}
}

// A serverStream has a context of its own.
type serverStream struct {
	grpc.ServerStream
	ctx context.Context
}

// Context returns the context with the verdict.
func (s *serverStream) Context() context.Context { return s.ctx }

// UnaryClientInterceptor limits the calls that a gRPC client makes, for example to stay within the
// quota of another service. A denied call is not sent, and ends with RESOURCE_EXHAUSTED.
func UnaryClientInterceptor(c Checker, request CallRequest, opts CallOptions) grpc.UnaryClientInterceptor {
	g := newGate(c, request, opts)
	return func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, callOpts ...grpc.CallOption) error {
		ctx, end, err := g.enter(ctx, method)
		if err != nil {
			return err
		}
		defer end()
		return invoke(ctx, method, req, reply, conn, callOpts...)
	}
}

// StreamClientInterceptor is [UnaryClientInterceptor] for streams. Permits are held until the
// stream's context ends.
func StreamClientInterceptor(c Checker, request CallRequest, opts CallOptions) grpc.StreamClientInterceptor {
	g := newGate(c, request, opts)
	return func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, callOpts ...grpc.CallOption) (grpc.ClientStream, error) {
		own, end, err := g.enter(ctx, method)
		if err != nil {
			return nil, err
		}
		stream, err := open(own, desc, conn, method, callOpts...)
		passageOf(own, g).close() // further calls may use the stream's context
		if err != nil {
			end()
			return nil, err
		}
		context.AfterFunc(stream.Context(), end)
		return stream, nil
	}
}

// CallAttributes returns what is known of a gRPC call as attributes: method, the full one, and
// at a server client_ip.
func CallAttributes(ctx context.Context, method string) []Attribute {
	attributes := []Attribute{{httpattr.NameMethod, method}}
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		if ip := httpattr.Peer(p.Addr.String()); ip.IsValid() {
			attributes = append(attributes, Attribute{httpattr.NameClientIP, ip.String()})
		}
	}
	return attributes
}

// A gate decides calls for all four interceptors.
type gate struct {
	checker Checker
	request CallRequest
	opts    CallOptions
}

func newGate(c Checker, request CallRequest, opts CallOptions) *gate {
	if opts.Skip == nil {
		opts.Skip = func(string) bool { return false }
	}
	if opts.OnDenied == nil {
		opts.OnDenied = func(context.Context, string, Verdict) {}
	}
	if opts.OnError == nil {
		log := logErrors()
		opts.OnError = func(_ context.Context, _ string, err error) { log(err) }
	}
	return &gate{c, request, opts}
}

// enter decides a call. If it may go on, end is to be called when it is over.
func (g *gate) enter(ctx context.Context, method string) (own context.Context, end func(), err error) {
	if g.opts.Skip(method) {
		return ctx, func() {}, nil
	}
	request := checkable(g.request(ctx, method))
	p := &passage{request: request}
	end = p.close
	outer := passageOf(ctx, g)
	if outer != nil && p.continues(outer) {
		return p.inherit(ctx, g, outer), end, nil
	}
	ctx = context.WithValue(ctx, g, p)
	request.useMode(g.opts.NoAnswer)
	v, err := g.checker.Check(ctx, request)
	if err != nil {
		g.opts.OnError(ctx, method, err)
		switch code := status.Code(err); {
		case ctx.Err() != nil:
			return nil, nil, status.FromContextError(ctx.Err()).Err()
		case isMistake(err):
			return nil, nil, status.Error(codes.Internal, "the rate limit of this service is misconfigured: its log has the cause")
		case code == codes.InvalidArgument || code == codes.ResourceExhausted: // it must not be a way around the limit
			return nil, nil, status.Error(codes.InvalidArgument, "the call cannot be told apart from others: "+status.Convert(err).Message())
		case g.opts.NoAnswer == FailClosed:
			return nil, nil, status.Error(codes.Unavailable, "the limiter does not respond")
		}
		return ctx, end, nil
	}
	if v.DegradedReason == reasonNoAnswer {
		g.opts.OnError(ctx, method, v.whyUnanswered())
	}
	if held := v.Permits(); len(held) > 0 {
		checked := ctx
		var kept *renewal
		ctx, kept = keepDuring(checked, &v, func(err error) { g.opts.OnError(checked, method, err) })
		end = func() {
			p.close()
			kept.stop()
			g.release(checked, method, held)
		}
	}
	if !v.Allowed {
		end()
		g.opts.OnDenied(ctx, method, v)
		return nil, nil, refusal(&v)
	}
	if err := pause(ctx, v.Wait); err != nil {
		end()
		return nil, nil, status.FromContextError(err).Err()
	}
	p.verdict = &v
	return context.WithValue(ctx, verdictKey{}, v), end, nil
}

func (g *gate) release(ctx context.Context, method string, held []Permit) {
	own, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if _, err := g.checker.Release(own, held...); err != nil {
		g.opts.OnError(ctx, method, err)
	}
}

// refusal returns the status of a denied call.
func refusal(v *Verdict) error {
	if v.Reason == Unavailable {
		return withRetry(codes.Unavailable, "the call cannot be counted at the moment", time.Second)
	}
	return withRetry(codes.ResourceExhausted, (&DeniedError{Verdict: *v}).text(), v.RetryAfter)
}

// withRetry returns a status that says when to come back, if that is known.
func withRetry(code codes.Code, message string, after time.Duration) error {
	s := status.New(code, message)
	if after > 0 {
		if detailed, err := s.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(after)}); err == nil {
			s = detailed
		}
	}
	return s.Err()
}

// RetryDelay returns when a call that was denied by an interceptor may be tried again. ok is
// false if the error does not say so.
func RetryDelay(err error) (d time.Duration, ok bool) {
	for _, detail := range status.Convert(err).Details() {
		if info, is := detail.(*errdetails.RetryInfo); is {
			return info.GetRetryDelay().AsDuration(), true
		}
	}
	return 0, false
}

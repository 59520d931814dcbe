// Package gubernator answers the clients of Gubernator: its service pb.gubernator.V1, and the same calls in JSON.
//
// Each request brings its limit along, so it is an inline limit of weir. Package limiter decides; this
// package translates. docs/protocols.md lists where the answers differ from Gubernator's.
//
// A [Service] is safe for concurrent use and starts no goroutine.
package gubernator

import (
	"cmp"
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
)

// Domain is the domain of all calls, except those of a credential that has a single domain.
const Domain = "gubernator"

// The methods of the service.
const (
	getRateLimits = "GetRateLimits"
	healthCheck   = "HealthCheck"
	liveCheck     = "LiveCheck"
)

// Config is what a Service is made of.
type Config struct {
	Limiter *limiter.Limiter
	Gate    *admission.Gate // refuses calls until the node can answer one; nil = open
	Clock   clock.Clock
	// InlineLimits is that of the Limiter. Without them whole calls fail, since the error of a request
	// comes with the status UNDER_LIMIT.
	InlineLimits bool
	Zone         *time.Location // of calendar windows; every node must know its name
	Ready        func() error   // nil while the node is ready, else what is missing
	Members      func() int
}

// LocalZone returns the time zone that the variable TZ names, else UTC. The machine's zone has no
// name by which other nodes could load it.
func LocalZone() *time.Location {
	if zone, err := time.LoadLocation(time.Local.String()); err == nil && zone != time.Local {
		return zone
	}
	return time.UTC
}

// A Service answers calls of Gubernator's clients.
type Service struct{ cfg Config }

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg} }

// Register adds the service to a server that uses the codec of package grpccodec.
func (s *Service) Register(r grpc.ServiceRegistrar) {
	r.RegisterService(&grpc.ServiceDesc{
		ServiceName: "pb.gubernator.V1", HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{
			{MethodName: getRateLimits, Handler: s.handle},
			{MethodName: healthCheck, Handler: handleProbe(s.health)},
			{MethodName: liveCheck, Handler: handleProbe(live)},
		},
		Metadata: schema(), // for reflection
	}, s)
}

// A call is one call of GetRateLimits and all the memory it takes to decide it.
type call struct {
	message
	batch limiter.Batch
}

var calls = sync.Pool{New: func() any { return new(call) }}

func newCall(client *admission.Client) *call {
	c := calls.Get().(*call)
	c.client = client
	return c
}

func (c *call) release() {
	c.hold.Release()
	clear(c.items)
	c.message = message{in: c.in[:0], items: c.items[:0]}
	c.batch.Reset()
	calls.Put(c)
}

//nolint:revive // the order of parameters is gRPC's
func (s *Service) handle(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	q := codec.Queued[*call]{Context: ctx, Domain: func(mem.BufferSlice) string { return Domain }, New: newCall}
	if err := q.Receive(decode); err != nil {
		return nil, err
	}
	defer q.Turn.Leave()
	defer q.Message.release()
	return overGRPC(s.decide(ctx, q.Message))
}

func handleProbe(probe func() (answer, *limiter.Error)) grpc.MethodHandler {
	return func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		if err := decode(new(emptypb.Empty)); err != nil {
			return nil, err
		}
		return overGRPC(probe())
	}
}

func overGRPC(a answer, err *limiter.Error) (any, error) {
	if err != nil {
		return nil, problem.Status(err)
	}
	return a, nil
}

var errSwitchedOff = &limiter.Error{Code: limiter.InvalidArgument,
	Message: "inline limits are switched off, and Gubernator's calls need them: set inline_limits: true on the nodes"}

// decide returns the answer to a call that was read.
func (s *Service) decide(ctx context.Context, c *call) (answer, *limiter.Error) {
	domain, err := domainOf(auth.CallerOf(ctx))
	if err = cmp.Or(err, c.err, s.cfg.Gate.Check()); err != nil {
		return nil, err
	}
	if !s.cfg.InlineLimits {
		return nil, errSwitchedOff
	}
	b, now := &c.batch, s.cfg.Clock.Now()
	for i := range c.items {
		it := &c.items[i]
		if it.err = it.translate(now, s.cfg.Zone); it.err == nil {
			b.Requests = it.appendRequests(b.Requests, domain)
			it.verdict = len(b.Requests) - 1
		}
	}
	b.Memory = &c.hold
	if s.cfg.Limiter.Check(ctx, b); b.Shed != nil {
		return nil, b.Shed
	}
	a := make(answer, 0, 24*len(c.items))
	for i := range c.items {
		r := c.items[i].respond(b)
		if r.resetTime != 0 { // callers compare it with their clocks
			r.resetTime -= clock.Lead(s.cfg.Clock).Milliseconds()
		}
		if r.err != "" {
			c.client.NoVerdict(getRateLimits, r.err)
		}
		a = r.appendTo(a)
	}
	return a, nil
}

func domainOf(caller *auth.Caller) (string, *limiter.Error) {
	own, _ := caller.Confine("")
	return limiter.Confine(caller, cmp.Or(own, Domain))
}

// health answers HealthCheck. It needs no credential, so it names no address.
func (s *Service) health() (answer, *limiter.Error) {
	if err := s.cfg.Ready(); err != nil {
		return nil, &limiter.Error{Code: limiter.Shed, Message: err.Error()}
	}
	return appendNumber(appendText(nil, 1, "healthy"), 3, int64(s.cfg.Members())), nil
}

func live() (answer, *limiter.Error) { return answer{}, nil }

// Package envoy answers Envoy's rate limit service, envoy.service.ratelimit.v3.RateLimitService.
//
// A descriptor is a request of weir: package envoyattr says which attributes it has. Those of a
// call are decided together, so a refused call consumes nothing but the hits that descriptors have
// of their own. Package limiter decides; this package translates.
//
// Envoy lets a request pass if its call ends in an error, unless it is told otherwise. Therefore
// nothing that a client writes is an error, and messages are read by hand: generated code fails
// the whole call for one value that is not UTF-8.
//
// A [Service] is safe for concurrent use and starts no goroutine.
package envoy

import (
	"context"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/weir-io/weir/api/admission"
	"github.com/weir-io/weir/api/problem"
	"github.com/weir-io/weir/httpverdict"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/policy"
)

// serviceName is the name of the service in gRPC.
const serviceName = "envoy.service.ratelimit.v3.RateLimitService"

// Config is what a Service is made of.
type Config struct {
	Limiter  *limiter.Limiter
	Policies func() *policy.Snapshot // those in force; never nil
	Gate     *admission.Gate         // refuses calls until the node can answer one; nil = open
	Headers  Headers                 // that clients get beside the verdict
	// CountRefused decides each descriptor for itself: one that has room is counted although its
	// neighbour refuses the call.
	CountRefused bool
	// Metrics is where the metrics are registered; nil = nowhere.
	Metrics prometheus.Registerer
}

// A Service answers calls of Envoy.
type Service struct {
	cfg     Config
	metrics *metrics
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, metrics: newMetrics(cfg.Metrics)} }

// Register adds the service to a server that uses the codec of package grpccodec.
func (s *Service) Register(r grpc.ServiceRegistrar) {
	r.RegisterService(&grpc.ServiceDesc{
		ServiceName: serviceName, HandlerType: (*any)(nil),
		Methods:  []grpc.MethodDesc{{MethodName: "ShouldRateLimit", Handler: handle}},
		Metadata: "envoy/service/ratelimit/v3/rls.proto",
	}, s)
}

// A call is one call and all the memory it takes to decide it.
type call struct {
	message
	batch   limiter.Batch       // a request for each descriptor
	reports limiter.Batch       // hits that have happened, of descriptors without room for them
	of      []int               // the descriptor of each report
	limits  []httpverdict.Limit // memory of the header fields
	refused bool
}

var calls = sync.Pool{New: func() any { return new(call) }}

func (c *call) release() {
	c.reset()
	c.batch.Reset()
	c.reports.Reset()
	c.of, c.refused = c.of[:0], false
	calls.Put(c)
}

//nolint:revive // the order of parameters is gRPC's
func handle(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Service)
	c := calls.Get().(*call)
	defer c.release()
	c.client = admission.Of(ctx)
	if err := decode(&c.message); err != nil {
		return nil, err
	}
	err := c.err
	if err == nil {
		err = s.cfg.Gate.Check()
	}
	if err == nil {
		err = s.decide(ctx, c)
	}
	switch {
	case err == nil:
		return s.answer(c), nil
	case slices.ContainsFunc(c.batch.Verdicts, badCost):
		return refusal(c), nil
	}
	return nil, problem.Status(err)
}

// decide decides all descriptors of a call. An error means that one could not be decided.
func (s *Service) decide(ctx context.Context, c *call) *limiter.Error {
	snapshot := s.cfg.Policies()
	known := s.metrics.knows(snapshot, c.domain)
	for i := range c.descriptors {
		c.batch.Requests = append(c.batch.Requests, c.request(&c.descriptors[i], known))
	}
	c.batch.Together = !s.cfg.CountRefused
	s.cfg.Limiter.Check(ctx, &c.batch)
	for i := range c.batch.Verdicts {
		v := &c.batch.Verdicts[i]
		if v.Err != nil {
			return v.Err
		}
		c.refused = c.refused || !v.Allowed
	}
	s.report(ctx, c)
	s.metrics.add(snapshot, c)
	return nil
}

// report counts the hits that descriptors have of their own and that were not taken: Envoy sends
// such hits with the response too, when they have happened already.
func (s *Service) report(ctx context.Context, c *call) {
	if !c.refused {
		return
	}
	for i := range c.descriptors {
		d := &c.descriptors[i]
		if !d.own || d.negative || d.hits == 0 || s.cfg.CountRefused && c.batch.Verdicts[i].Allowed {
			continue
		}
		r := c.batch.Requests[i]
		r.Intent = reported
		c.reports.Requests, c.of = append(c.reports.Requests, r), append(c.of, i)
	}
	if len(c.of) > 0 {
		s.cfg.Limiter.Check(ctx, &c.reports)
	}
}

// verdict returns what to tell of the i-th descriptor: what remains after a report, if its hits
// were reported.
func (c *call) verdict(i int) *limiter.Verdict {
	for k, of := range c.of {
		if of == i && c.reports.Verdicts[k].Err == nil { // a concurrency limit counts no reports
			return &c.reports.Verdicts[k]
		}
	}
	return &c.batch.Verdicts[i]
}

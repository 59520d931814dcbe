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
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/httpverdict"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/attribute/envoyattr"
	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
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
	// Logger is told why a call was refused for its path. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// A Service answers calls of Envoy.
type Service struct {
	cfg     Config
	metrics *metrics
	log     *slog.Logger
}

// New returns a Service.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, metrics: newMetrics(cfg.Metrics), log: slog.New(slog.DiscardHandler)}
	if cfg.Logger != nil {
		s.log = slog.New(collapse.New(cfg.Logger.Handler(), "cause"))
	}
	return s
}

// Register adds the service to a server that uses the codec of package grpccodec.
func (s *Service) Register(r grpc.ServiceRegistrar) {
	r.RegisterService(&grpc.ServiceDesc{
		ServiceName: serviceName, HandlerType: (*any)(nil),
		Methods:  []grpc.MethodDesc{{MethodName: "ShouldRateLimit", Handler: handle}},
		Metadata: schema(), // for reflection
	}, s)
}

// A call is one call and all the memory it takes to decide it.
type call struct {
	message
	batch   limiter.Batch       // a request for each descriptor that asks for something
	reports limiter.Batch       // hits that have happened, of descriptors without room for them
	of      []int               // the descriptor of each report
	limits  []httpverdict.Limit // memory of the header fields
	refused bool
	// ambiguous is set if the call is refused for its path. Its descriptors then only peek.
	ambiguous bool
}

var calls = sync.Pool{New: func() any { return new(call) }}

func newCall(client *admission.Client) *call {
	c := calls.Get().(*call)
	c.client = client
	return c
}

// domainOf returns the domain of a RateLimitRequest that is not decoded.
func domainOf(data mem.BufferSlice) string { return envoyattr.Name(admission.ProtoDomain(data, 1)) }

func (c *call) release() {
	c.reset()
	c.batch.Reset()
	c.reports.Reset()
	c.of, c.refused, c.ambiguous = c.of[:0], false, false
	calls.Put(c)
}

//nolint:revive // the order of parameters is gRPC's
func handle(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Service)
	q := codec.Queued[*call]{Context: ctx, Domain: domainOf, New: newCall}
	if err := q.Receive(decode); err != nil {
		return nil, err
	}
	defer q.Turn.Leave()
	defer q.Message.release()
	a, err := s.respond(ctx, q.Message)
	if err != nil {
		return nil, problem.Status(err)
	}
	return a, nil
}

// respond returns the answer to a call that was read.
func (s *Service) respond(ctx context.Context, c *call) (answer, *limiter.Error) {
	if c.err != nil {
		return nil, c.err
	}
	if c.excess != "" {
		c.refused = true
		return excessive(c), nil
	}
	if err := c.check(auth.CallerOf(ctx)); err != nil {
		return nil, err
	}
	if err := s.cfg.Gate.Check(); err != nil {
		// Envoy can retry at another node by this trailer. A refusal for overload has the same status but no trailer,
		// because retries would add to the load. SetTrailer fails only for a call over HTTP, which needs none.
		_ = grpc.SetTrailer(ctx, metadata.Pairs(weirv1.UndecidedTrailer, "true"))
		return nil, err
	}
	snapshot := s.cfg.Policies()
	cause := c.notePaths()
	c.ambiguous = cause != ""
	s.ask(ctx, c, s.metrics.of(snapshot))
	if c.excess = c.beyond(); c.excess != "" {
		if c.excess == tooMuchMemory {
			c.hold.CountRefusal()
		}
		c.refused = true
		s.reportUndecided(ctx, c)
		return excessive(c), nil
	}
	if i := slices.IndexFunc(c.batch.Verdicts, badCost); i >= 0 {
		c.client.NoVerdict(serviceName, c.batch.Verdicts[i].Err.Error())
		c.refused = true
		return refusal(c), nil
	}
	if c.ambiguous {
		s.log.Warn("a call of Envoy was refused", "cause", string(cause), condition.Repeats)
		c.refused = true
		s.report(ctx, c)
		return ambiguousPath(cause), nil
	}
	err := c.judge()
	s.report(ctx, c)
	s.metrics.add(snapshot, c)
	if err != nil && !c.refused {
		return nil, err
	}
	return s.answer(c), nil
}

// ask has the limiter decide the descriptors of a call. One that has neither entries nor a limit asks
// nothing: Envoy sends it when all actions of a rule were skipped.
func (s *Service) ask(ctx context.Context, c *call, k *known) {
	id := callID(ctx)
	for i := range c.descriptors {
		d := &c.descriptors[i]
		d.request = -1
		if r := c.request(d, k); d.end > d.first || r.Inline != nil {
			r.Peek = c.ambiguous
			if id != 0 && !d.negative {
				r.CheckID = id + uint64(i) // equal descriptors of one call are different checks
			}
			d.request = len(c.batch.Requests)
			c.batch.Requests = append(c.batch.Requests, r)
		}
	}
	c.batch.Together, c.batch.Lenient = !s.cfg.CountRefused, true
	c.batch.MaxLimits, c.batch.Memory = maxLimits, &c.hold
	s.cfg.Limiter.Check(ctx, &c.batch)
}

// beyond returns the bound that the limits of a call have exceeded, "" for none.
func (c *call) beyond() string {
	switch {
	case c.batch.TooLarge:
		return tooManyLimits
	case c.batch.Shed != nil:
		return tooMuchMemory
	case slices.ContainsFunc(c.batch.Verdicts, func(v limiter.Verdict) bool { return v.Err != nil && v.Err.TooMany }):
		return tooManyForAPeer
	}
	return ""
}

// judge notes whether a descriptor is over its limit, and returns the error of the first that could not
// be decided. Such a descriptor counts as one without a limit, so that the others can refuse the call.
func (c *call) judge() (first *limiter.Error) {
	for i := range c.descriptors {
		v := c.asked(i)
		if v.Err != nil {
			if first == nil {
				first = new(*v.Err)
				first.Field = strings.TrimSuffix(fmt.Sprintf("descriptors[%d].%s", i, first.Field), ".")
			}
			*v, c.descriptors[i].request = noLimit, -1
		}
		c.refused = c.refused || !v.Allowed
	}
	return first
}

// noLimit is the verdict of a descriptor that asks nothing. It is never changed.
var noLimit = limiter.Verdict{Allowed: true, Reason: limiter.NoPolicy, Deciding: -1}

// asked returns the verdict of the i-th descriptor.
func (c *call) asked(i int) *limiter.Verdict {
	if at := c.descriptors[i].request; at >= 0 {
		return &c.batch.Verdicts[at]
	}
	return &noLimit
}

// report counts the hits that descriptors have of their own and that were not taken: Envoy sends
// such hits with the response too, when they have happened already. A call does not say which it is.
func (s *Service) report(ctx context.Context, c *call) {
	if !c.refused {
		return
	}
	if s.noteReports(ctx, c); len(c.of) > 0 {
		s.cfg.Limiter.Check(ctx, &c.reports)
	}
}

// reportUndecided is report for a call with too many limits. It counts a few descriptors at a time.
func (s *Service) reportUndecided(ctx context.Context, c *call) {
	s.noteReports(ctx, c)
	b, all := &c.reports, c.reports.Requests
	b.Partial, b.MaxLimits, b.Memory = true, reportedAtOnce, &c.hold
	for ; len(b.Requests) > 0; b.Requests = b.Requests[len(b.Verdicts):] {
		s.cfg.Limiter.Check(ctx, b)
	}
	b.Requests = all
}

// reportedAtOnce is how many limits reportUndecided counts at a time.
const reportedAtOnce = 8192

// noteReports makes a request of each descriptor whose hits have happened and were not taken.
func (s *Service) noteReports(ctx context.Context, c *call) {
	for i := range c.descriptors {
		d := &c.descriptors[i]
		taken := s.cfg.CountRefused && !c.ambiguous && c.asked(i).Allowed
		if d.request < 0 || d.negative || taken {
			continue
		}
		r := c.batch.Requests[d.request]
		v := c.asked(i)
		if mayBeCost := d.hits > 0 || r.Hits > 1; mayBeCost && v.Reason == limiter.Blocked {
			v = s.withoutBlock(ctx, r)
		}
		if !haveHappened(d, r.Hits, v) {
			continue
		}
		r.Intent, r.Peek, r.CheckID = reported, false, 0
		c.reports.Requests, c.of = append(c.reports.Requests, r), append(c.of, i)
	}
}

// withoutBlock returns a verdict with the limits that a blocked request would meet. It takes no hits.
func (s *Service) withoutBlock(ctx context.Context, r limiter.Request) *limiter.Verdict {
	r.Peek, r.Reserve, r.CheckID, r.CheckAge = true, true, 0, 0
	b := limiter.Batch{Requests: []limiter.Request{r}}
	s.cfg.Limiter.Check(ctx, &b)
	return &b.Verdicts[0]
}

// The labels by which a policy says when Envoy sends hits.
const (
	// requestCostLabel says that a descriptor's own hits come before the request. Its value is "any", or that number
	// of hits if other numbers come after the response.
	requestCostLabel = "envoy.request_cost"
	// responseCostLabel has the value "call" if the hits of a call come after the response, unless they are 1.
	responseCostLabel = "envoy.response_cost"
)

// haveHappened reports whether the hits of a descriptor are the cost of a request that was served already.
func haveHappened(d *descriptor, hits int64, v *limiter.Verdict) bool {
	isCost := (d.own && d.hits > 0) || (!d.own && hits > 1 && hasLabel(v, responseCostLabel, "call"))
	return isCost && !hasLabel(v, requestCostLabel, "any") && !hasLabel(v, requestCostLabel, strconv.FormatInt(hits, 10))
}

// hasLabel reports whether an enforcing policy of a verdict has a label with a value.
func hasLabel(v *limiter.Verdict, name, value string) bool {
	for i := range v.Limits {
		spec := v.Limits[i].Policy.Spec()
		if spec == nil || v.Limits[i].Shadow {
			continue
		}
		for _, l := range spec.Labels {
			if l.Name == name && l.Value == value {
				return true
			}
		}
	}
	return false
}

// verdict returns what to tell of the i-th descriptor: what remains after a report, if its hits
// were reported.
func (c *call) verdict(i int) *limiter.Verdict {
	for k, of := range c.of {
		if of == i && c.reports.Verdicts[k].Err == nil && c.asked(i).Reason != limiter.Blocked { // a concurrency limit counts no reports
			return &c.reports.Verdicts[k]
		}
	}
	return c.asked(i)
}

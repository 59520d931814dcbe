package grpcapi

import (
	"cmp"
	"context"
	"maps"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// limiterService returns weir.v1.Limiter as clients know it, with handlers that read frames.
// Its handlers expect a [*Server].
func limiterService() *grpc.ServiceDesc {
	rare := grpc.ServiceDesc{Methods: []grpc.MethodDesc{
		{MethodName: "Reset", Handler: handleReset},
		{MethodName: "Release", Handler: handleRelease},
		{MethodName: "Renew", Handler: handleRenew},
		{MethodName: "Pause", Handler: handlePause},
		{MethodName: "Settle", Handler: handleSettle},
		{MethodName: "ReportSignal", Handler: handleReportSignal},
		{MethodName: "GetRules", Handler: handleGetRules},
		{MethodName: "ReportLoss", Handler: handleReportLoss},
	}}
	return &grpc.ServiceDesc{
		ServiceName: weirv1.Limiter_ServiceDesc.ServiceName,
		HandlerType: (*any)(nil),
		Methods: append(codec.Budgeted(grpccodec.Strict(&rare, bounds.MaxMessage)).Methods,
			grpc.MethodDesc{MethodName: "Check", Handler: unary(codec.Check)},
			grpc.MethodDesc{MethodName: "CheckBatch", Handler: unary(codec.Batch)},
		),
		Streams: []grpc.StreamDesc{
			{StreamName: "CheckStream", Handler: handleStream, ServerStreams: true, ClientStreams: true},
		},
		Metadata: weirv1.Limiter_ServiceDesc.Metadata,
	}
}

// unary returns the handler of Check or CheckBatch.
func unary(kind codec.Kind) grpc.MethodHandler {
	return func(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		s := srv.(*Server)
		f, err := codec.Receive(ctx, kind, admission.Of(ctx), decode)
		if err != nil {
			f.Release()
			return nil, undecided(ctx, err)
		}
		if err := s.decide(ctx, f); err != nil {
			f.CountShed()
			f.Release()
			if err.Code == limiter.Shed {
				admission.Of(ctx).HoldBack(ctx)
			}
			return nil, undecided(ctx, problem.Status(err))
		}
		answer, refused := f.Answer()
		if refused != nil {
			return nil, problem.Status(refused)
		}
		return answer, nil
	}
}

// undecided returns the error of a unary call that took no hits. If another node may do better, it tells
// the caller that the call is safe to repeat.
func undecided(ctx context.Context, err error) error {
	if status.Code(err) == codes.Unavailable {
		_ = grpc.SetTrailer(ctx, metadata.Pairs(weirv1.UndecidedTrailer, "true")) // without it, nothing is repeated
	}
	return err
}

// decide decides the requests of a frame. An error is about the call as a whole.
func (s *Server) decide(ctx context.Context, f *codec.Frame) *limiter.Error {
	if f.Err != nil {
		return f.Err
	}
	if err := s.gate.Check(); err != nil {
		return err
	}
	if len(f.Batch.Requests) >= largeBatch {
		defer s.lanes.enter()()
	}
	f.Bound()
	s.limiter.Check(ctx, &f.Batch)
	if f.Batch.TooLarge {
		return problem.TooManyLimits()
	}
	if f.Batch.Shed != nil {
		return f.Batch.Shed
	}
	if f.Kind() == codec.Check {
		return f.Batch.Verdicts[0].Err
	}
	recordVerdicts(ctx, f.Batch.Verdicts)
	return nil
}

//nolint:revive // the order of parameters is gRPC's
func handleReset(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Server)
	var in weirv1.ResetRequest
	if err := s.receive(&in, decode); err != nil {
		return nil, err
	}
	key := limiter.Request{Domain: in.GetDomain(), Attributes: codec.Attributes(in.GetAttributes())}
	reset := s.limiter.ResetEverywhere
	if in.GetForce() {
		reset = s.limiter.ResetWithBalances
	}
	limits, unreached, err := reset(ctx, key, in.GetPolicy())
	if err != nil {
		return nil, problem.Status(problem.Of(err))
	}
	out := &weirv1.ResetResponse{UnreachedRegions: unreached}
	for i := range limits {
		out.Limits = append(out.Limits, &weirv1.LimitName{Policy: limits[i].Policy.Name, LimitName: limits[i].Limit.Name})
	}
	return out, nil
}

//nolint:revive // the order of parameters is gRPC's
func handleRelease(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Server)
	var in weirv1.ReleaseRequest
	if err := s.receive(&in, decode); err != nil {
		return nil, err
	}
	n, err := s.limiter.Release(ctx, in.GetPermits())
	if err != nil {
		return nil, problem.Status(problem.Of(err))
	}
	return &weirv1.ReleaseResponse{Released: uint32(n)}, nil
}

//nolint:revive // the order of parameters is gRPC's
func handleRenew(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Server)
	var in weirv1.RenewRequest
	if err := s.receive(&in, decode); err != nil {
		return nil, err
	}
	ttl, err := s.limiter.Renew(ctx, in.GetPermits())
	if err != nil {
		return nil, problem.Status(problem.Of(err))
	}
	return &weirv1.RenewResponse{Ttl: ttl.Seconds()}, nil
}

//nolint:revive // the order of parameters is gRPC's
func handleSettle(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Server)
	var in weirv1.SettleRequest
	if err := s.receive(&in, decode); err != nil {
		return nil, err
	}
	left, err := s.settle(ctx, &in)
	if err != nil {
		return nil, problem.Status(problem.Of(err))
	}
	out := new(weirv1.SettleResponse)
	for _, l := range left {
		out.Limits = append(out.Limits, &weirv1.SettledLimit{
			Policy: l.Policy, LimitName: l.LimitName, Limit: uint64(l.Limit), Remaining: uint64(l.Remaining),
			Reset_: l.Reset.Seconds(), Degraded: l.Degraded != 0 || l.Cold,
		})
	}
	return out, nil
}

// settle settles by one number, or by one for each cost.
func (s *Server) settle(ctx context.Context, in *weirv1.SettleRequest) ([]limiter.Settled, error) {
	named := cmp.Or(in.GetRepeat(), in.GetCosts()) // the Go client of v0.10.0 sends repeat
	if named == nil {
		return s.limiter.Settlement(ctx, in.GetReservation(), map[string]int64{"": int64(in.GetHits())})
	}
	if len(in.GetReservation()) > 0 || in.GetHits() != 0 || (in.GetRepeat() != nil && in.GetCosts() != nil) {
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Field: "costs",
			Message: "takes the place of reservation and hits: give them within it, and give only one of costs and repeat"}
	}
	costs := map[string]float64{}
	for name, hits := range named.GetHits() {
		costs[name] = float64(hits)
	}
	maps.Copy(costs, named.GetDecimals())
	return s.limiter.SettleBill(ctx, named.GetReservation(), limiter.Bill{Costs: costs})
}

//nolint:revive // the order of parameters is gRPC's
func handleReportSignal(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Server)
	var in weirv1.ReportSignalRequest
	if err := s.receive(&in, decode); err != nil {
		return nil, err
	}
	domain, refused := s.limiter.ConfineSignal(auth.CallerOf(ctx), in.GetDomain(), in.GetSignal())
	if refused != nil {
		return nil, problem.Status(refused)
	}
	factor, err := s.limiter.ReportSignal(domain, in.GetSignal(), loop.Figures{
		Count: uint64(in.GetCount()), Errors: uint64(in.GetErrors()), LatencySum: in.GetLatencySum(), InFlight: uint64(in.GetInFlight()),
	})
	if err != nil {
		return nil, problem.Status(problem.Of(err))
	}
	return &weirv1.ReportSignalResponse{Factor: factor}, nil
}

// receive decodes a generated message of Limiter, if the node answers yet.
func (s *Server) receive(in proto.Message, decode func(any) error) error {
	if err := decode(in); err != nil {
		return err
	}
	if err := s.gate.Check(); err != nil {
		return problem.Status(err)
	}
	return nil
}

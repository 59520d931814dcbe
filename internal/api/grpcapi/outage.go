package grpcapi

// This file serves the calls by which clients prepare for an outage, and account for one.

import (
	"context"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// handleGetRules waits in no queue, so that a new client gets its rules from an overloaded node too.
//
//nolint:revive // the order of parameters is gRPC's
func handleGetRules(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Server)
	var in weirv1.GetRulesRequest
	if err := s.receive(&in, decode); err != nil {
		return nil, err
	}
	rules, refused := s.limiter.Rules(auth.CallerOf(ctx), in.GetDomain(), in.GetTag())
	if refused != nil {
		return nil, problem.Status(refused)
	}
	return codec.RulesMessage(rules), nil
}

//nolint:revive // the order of parameters is gRPC's
func handleReportLoss(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	s := srv.(*Server)
	var in weirv1.ReportLossRequest
	if err := s.receive(&in, decode); err != nil {
		return nil, err
	}
	if refused := s.limiter.ReportLoss(ctx, in.GetDomain(), in.GetFirstAge(), in.GetLastAge()); refused != nil {
		return nil, problem.Status(refused)
	}
	return &weirv1.ReportLossResponse{}, nil
}

package grpcapi

import (
	"context"
	"time"

	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/internal/base/clock"
)

// currentHealth is the health service with a Check that does not lag behind readiness. A script that has waited for
// /readyz can then use gRPC at once.
type currentHealth struct {
	*health.Server
	refresh      func()
	takesClients func() error // may be nil
}

// Check implements the health service.
func (h currentHealth) Check(ctx context.Context, in *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	rebalances := len(metadata.ValueFromIncomingContext(ctx, "weir-rebalance")) > 0
	if rebalances && h.takesClients != nil && h.takesClients() != nil {
		return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_NOT_SERVING}, nil
	}
	h.refresh()
	return h.Server.Check(ctx, in)
}

// healthPeriod is how long a watch of health may lag behind readiness.
const healthPeriod = 200 * time.Millisecond

// watchHealth keeps the health service in step with readiness until Shutdown.
func (s *Server) watchHealth() {
	for {
		select {
		case <-s.draining:
			return
		case <-clock.Beat(healthPeriod):
			s.reportHealth()
		}
	}
}

func (s *Server) reportHealth() {
	s.reporting.Lock()
	defer s.reporting.Unlock()
	serving := healthv1.HealthCheckResponse_SERVING
	if s.ready != nil && s.ready() != nil {
		serving = healthv1.HealthCheckResponse_NOT_SERVING
	}
	for _, service := range s.services {
		s.health.SetServingStatus(service, serving)
	}
}

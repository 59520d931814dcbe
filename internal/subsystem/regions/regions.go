// Package regions is the subsystem that connects a node to the clusters of other regions.
//
// It follows the steps of package subsystem, and is safe for concurrent use once it runs.
package regions

import (
	"context"
	"net"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/region/peering"
	"github.com/weir-io/weir/internal/subsystem"
	"github.com/weir-io/weir/internal/subsystem/member"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Config is what the subsystem is opened with.
type Config struct {
	subsystem.Env
	Listener net.Listener // that of region_addr; nil = the node only dials
	Served   func(error)  // is told why the server has stopped, with nil after Close
}

// Regions is the subsystem.
type Regions struct {
	cfg     Config
	peering *peering.Peering
	server  *peering.Server
}

// Open builds the subsystem on a member that has not started yet.
func Open(cfg Config, m *member.Member) *Regions {
	p := peering.New(peering.Config{Store: m.Store, Clock: cfg.Clock, Listens: cfg.Listener != nil})
	return &Regions{cfg: cfg, peering: p, server: peering.NewServer(p)}
}

// Register adds the calls of operators to the gRPC server of clients.
func (r *Regions) Register(clients grpc.ServiceRegistrar) {
	weirv1.RegisterPeeringServer(clients, r.peering)
}

// Run answers other regions until Close.
func (r *Regions) Run(context.Context) {
	if r.cfg.Listener != nil {
		r.cfg.Served(r.server.Serve(r.cfg.Listener))
	}
}

// Close ends the calls of other regions, and waits for their handlers.
func (r *Regions) Close() { r.server.Stop() }

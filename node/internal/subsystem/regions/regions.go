// Package regions is the subsystem that connects a node to the clusters of other regions.
//
// It follows the steps of package subsystem, and is safe for concurrent use once it runs.
package regions

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"sync"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/api/httpapi"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/region/link"
	"github.com/weir-io/weir/internal/region/peering"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/node/internal/subsystem/member"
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
	Links *link.Links // is set by Attach

	cfg     Config
	peering *peering.Peering
	server  *peering.Server
}

// Open builds the subsystem on a member that has not started yet.
func Open(cfg Config, m *member.Member) *Regions {
	p := peering.New(peering.Config{Store: m.Store, Clock: cfg.Clock, Listens: cfg.Listener != nil})
	return &Regions{cfg: cfg, peering: p, server: peering.NewServer(p)}
}

// Attach builds the links that carry counts.
func (r *Regions) Attach(m *member.Member, recorder *audit.Recorder) error {
	r.Links = link.New(link.Config{
		NodeID: m.Self.ID, Peering: r.peering, Cluster: m.Cluster, Buckets: m.Buckets, Policies: m.Store.Policies,
		Records: m.Store.Records, Recorder: recorder, Clock: r.cfg.Clock, Log: r.cfg.Log,
	})
	weirv1.RegisterRegionLinkServer(r.server, r.Links)
	return r.cfg.Metrics.Register(r.Links)
}

// Register adds the calls of operators to the servers of clients.
func (r *Regions) Register(calls grpc.ServiceRegistrar, routes *httpapi.Server) {
	weirv1.RegisterPeeringServer(calls, r.peering)
	weirv1.RegisterRegionsServer(calls, r.Links)
	routes.HandlePrivate("/v1/regions", map[string]http.HandlerFunc{http.MethodGet: r.listHTTP})
}

func (r *Regions) listHTTP(w http.ResponseWriter, req *http.Request) {
	out, err := r.Links.ListRegions(req.Context(), &weirv1.ListRegionsRequest{})
	if err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	problem.WriteJSON(w, http.StatusOK, "application/json", json.RawMessage(render.JSON(out)))
}

// Run sends counts to other regions until ctx ends, and answers them until Close.
func (r *Regions) Run(ctx context.Context) {
	var wg sync.WaitGroup
	if r.cfg.Listener != nil {
		wg.Go(func() { r.cfg.Served(r.server.Serve(r.cfg.Listener)) })
	}
	r.Links.Run(ctx)
	wg.Wait()
}

// Close ends the calls of other regions, and waits for their handlers.
func (r *Regions) Close() { r.server.Stop() }

// Package api has the names by which release 0215ba2 offered the gRPC and the HTTP server of a node. It only
// connects the packages below it, and is as safe for concurrent use as they are.
//
// Deprecated: Use the packages grpcapi, httpapi and admin below this one, or package node for a whole node.
package api

import (
	"context"
	"log/slog"
	"maps"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/api/admin"
	"github.com/weir-io/weir/api/admission"
	"github.com/weir-io/weir/api/grpcapi"
	"github.com/weir-io/weir/api/httpapi"
	"github.com/weir-io/weir/clock"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

type (
	// GRPC is the gRPC server.
	//
	// Deprecated: Use [grpcapi.Server].
	GRPC = grpcapi.Server
	// HTTP is the HTTP server.
	//
	// Deprecated: Use [httpapi.Server].
	HTTP = httpapi.Server
	// Log is what there is to see of the replicated log.
	//
	// Deprecated: Use [admin.Log].
	Log = admin.Log
	// Policies reads and changes what the cluster enforces. The store of package policystore is one.
	//
	// Deprecated: Use [admin.Policies].
	Policies = admin.Policies
)

// GRPCConfig is what the gRPC server is made of.
//
// Deprecated: Use [grpcapi.Config].
type GRPCConfig struct {
	Limiter *limiter.Limiter
	Admin   *Admin       // nil = no Admin service
	Ready   func() error // returns nil while the node is ready; nil = always ready
	Answers func() error // returns nil once checks can be answered; nil = Ready
}

// NewGRPC returns the gRPC server.
//
// Deprecated: Use [grpcapi.New] and [weirv1.RegisterAdminServer].
func NewGRPC(cfg GRPCConfig) *GRPC {
	s := grpcapi.New(grpcapi.Config{Limiter: cfg.Limiter, Gate: gate(cfg.Answers, cfg.Ready), Ready: cfg.Ready})
	if cfg.Admin != nil {
		weirv1.RegisterAdminServer(s, cfg.Admin)
	}
	return s
}

// HTTPConfig is what the HTTP server is made of.
//
// Deprecated: Use [httpapi.Config].
type HTTPConfig struct {
	Limiter  *limiter.Limiter
	Admin    *Admin              // nil = no /v1/policies
	Ready    func() error        // returns nil while the node is ready; nil = always ready
	Answers  func() error        // returns nil once checks can be answered; nil = Ready
	Metrics  prometheus.Gatherer // nil = no /metrics
	Insecure bool                // listeners beyond loopback are not encrypted; /healthz shows it
	Logger   *slog.Logger        // nil discards
}

// NewHTTP returns the HTTP server.
//
// Deprecated: Use [httpapi.New] and [admin.Admin.Mount].
func NewHTTP(cfg HTTPConfig) *HTTP {
	s := httpapi.New(httpapi.Config{
		Limiter: cfg.Limiter, Gate: gate(cfg.Answers, cfg.Ready), Ready: cfg.Ready,
		Metrics: cfg.Metrics, Insecure: cfg.Insecure, Logger: cfg.Logger,
	})
	if cfg.Admin != nil {
		cfg.Admin.all.Mount(policyPaths{s})
	}
	return s
}

// gate returns a gate that opens by answers, or by ready if answers is nil.
func gate(answers, ready func() error) *admission.Gate {
	switch {
	case answers != nil:
		return admission.New(answers)
	case ready != nil:
		return admission.New(ready)
	}
	return nil
}

// policyPaths mounts only the routes that get and put policies.
type policyPaths struct{ server *httpapi.Server }

func (p policyPaths) Handle(path string, methods map[string]http.HandlerFunc) {
	if path == "/v1/policies" || path == "/v1/policies/{domain}" {
		maps.DeleteFunc(methods, func(m string, _ http.HandlerFunc) bool { return m != http.MethodGet && m != http.MethodPut })
		p.server.Handle(path, methods)
	}
}

// AdminConfig is what an Admin is made of.
//
// Deprecated: Use [admin.Config].
type AdminConfig struct {
	NodeID   string
	Limiter  *limiter.Limiter
	Policies Policies
	Log      Log
	Snapshot func() *policy.Snapshot // the policies this node applies
	Table    func() *ring.Table      // the table this node routes by
}

// Admin serves the five calls that weir.v1.Admin has in release 0215ba2. The others are unimplemented, since
// they need parts that an AdminConfig lacks: nothing would steer a rollout, for example.
//
// Deprecated: Use [admin.Admin].
type Admin struct {
	weirv1.UnimplementedAdminServer
	all *admin.Admin
}

// NewAdmin returns an Admin for both servers.
//
// Deprecated: Use [admin.New].
func NewAdmin(cfg AdminConfig) *Admin {
	return &Admin{all: admin.New(admin.Config{
		NodeID: cfg.NodeID, Limiter: cfg.Limiter, Policies: cfg.Policies, Log: cfg.Log,
		Snapshot: cfg.Snapshot, Table: cfg.Table, Clock: clock.NewSystem(),
	})}
}

// ApplyPolicies plans a change and makes it, unless only the plan is wanted.
func (a *Admin) ApplyPolicies(ctx context.Context, in *weirv1.ApplyPoliciesRequest) (*weirv1.ApplyPoliciesResponse, error) {
	return a.all.ApplyPolicies(ctx, in)
}

// GetPolicies returns the documents in force.
func (a *Admin) GetPolicies(ctx context.Context, in *weirv1.GetPoliciesRequest) (*weirv1.GetPoliciesResponse, error) {
	return a.all.GetPolicies(ctx, in)
}

// GetTable shows which node owns which partition.
func (a *Admin) GetTable(ctx context.Context, in *weirv1.GetTableRequest) (*weirv1.GetTableResponse, error) {
	return a.all.GetTable(ctx, in)
}

// InspectKey shows the buckets that a request would charge, and their owners.
func (a *Admin) InspectKey(ctx context.Context, in *weirv1.InspectKeyRequest) (*weirv1.InspectKeyResponse, error) {
	return a.all.InspectKey(ctx, in)
}

// ListMembers shows the nodes of the table.
func (a *Admin) ListMembers(ctx context.Context, in *weirv1.ListMembersRequest) (*weirv1.ListMembersResponse, error) {
	return a.all.ListMembers(ctx, in)
}

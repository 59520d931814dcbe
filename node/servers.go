package node

import (
	"context"
	"errors"
	"net"
	"runtime"
	"slices"

	"github.com/weir-io/weir/internal/api/admin"
	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/authapi"
	"github.com/weir-io/weir/internal/api/decide"
	"github.com/weir-io/weir/internal/api/envoy"
	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/api/grpcapi"
	"github.com/weir-io/weir/internal/api/gubernator"
	"github.com/weir-io/weir/internal/api/httpapi"
	"github.com/weir-io/weir/internal/api/openapi"
	"github.com/weir-io/weir/internal/api/ownerhint"
	"github.com/weir-io/weir/internal/api/resp"
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/dashboard"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/membership/settle"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/rollout"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/storage/snapshot"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A service is the gRPC, HTTP or Redis server.
type service interface {
	Serve(net.Listener) error
	Shutdown(context.Context) error
}

// A server is a service with the listener on which it answers clients.
type server struct {
	service
	name     string
	protocol certs.Protocol
	// listener is nil if the server's address is empty. Such a server never serves.
	listener net.Listener
}

// makeServers makes the servers of clients over one limiter.
func (n *instance) makeServers(bound *listeners) error {
	n.makeLimiter()
	n.makeAdmin()
	c, m, guard, tracer := &n.cfg, n.member, n.security.Guard, n.watching.Tracer
	gate, budget := admission.New(n.answers), n.makeBudget()
	grpc := grpcapi.New(grpcapi.Config{
		Limiter: n.limiter, Gate: gate, Budget: budget, Guard: guard, Tracer: tracer, Ready: n.Ready, TakesClients: n.takesClients,
		AppendHints: ownerhint.Source{Node: n.ID(), Table: m.Cluster.Table, Policies: m.Store.Policies}.Append,
		NoWorkers:   bound.grpc == nil,
	})
	http := httpapi.New(httpapi.Config{
		Limiter: n.limiter, Gate: gate, Budget: budget, Guard: guard, Tracer: tracer, Ready: n.Ready, TakesClients: n.takesClients,
		Warning: n.warning, Insecure: c.plaintext(), Unguarded: c.unguarded(), Hosts: c.HTTPHosts,
		Metrics: n.metrics, Logger: n.log,
		InService: settle.Probe(settle.Node{
			ID: n.ID(), Members: m.Cluster, Admin: n.admin, Draining: m.Draining, Answers: n.answers, Ready: n.Ready,
		}),
	})
	n.grpc = grpc
	n.servers = []server{{grpc, "gRPC", certs.GRPC, bound.grpc}, {http, "HTTP", certs.HTTP, bound.http}}
	if bound.resp != nil {
		redis := resp.New(resp.Config{
			Limiter: n.limiter, Gate: gate, Budget: budget, Guard: guard, Domain: c.RESPDomain, Shed: &n.shed, Logger: n.log,
		})
		n.servers = append(n.servers, server{redis, "RESP", certs.RESP, bound.resp})
	}
	n.mountOperations(grpc, http, gate)
	n.mountFrontEnds(grpc, http, gate)
	return errors.Join(guard.Complete(), n.register())
}

// makeBudget returns what bounds the memory and the processor time that clients take.
func (n *instance) makeBudget() *admission.Budget {
	budget := admission.NewBudget(n.cfg.RequestMemory)
	budget.Shed, budget.Domains, budget.Refusals = &n.shed, n.member, n.refusals
	budget.Queue = fairqueue.New(fairqueue.Config{
		Processors: runtime.GOMAXPROCS(0), Memory: n.cfg.RequestMemory / 4, Timeout: n.cfg.CheckTimeout,
		RoundTrip: n.member.Cluster.RoundTrip, Shed: &n.shed,
	})
	return budget
}

func (n *instance) makeLimiter() {
	c, m := &n.cfg, n.member
	n.limiter = limiter.New(n.watching.Observed(limiter.Config{
		Policies: m.Store.Policies, Records: n.records, Geography: n.sources.Geography(), Signals: m.Regulator,
		Decider: m.Cluster.Forwarder(), Keys: m.Cluster.Forwarder(), Distance: m.Cluster.CheckTime,
		CheckTimeout: c.CheckTimeout, InlineLimits: c.InlineLimits, Recorder: n.security.Recorder, Regions: n.regions.Links,
		Clock: c.Clock, Metrics: n.metrics, Logger: n.log, Shed: &n.shed,
		EditedSince: n.editedSince, Secrets: credential.NewWords(c.WatchSecrets), Unreported: m.AnnounceUnreported,
	}))
}

func (n *instance) makeAdmin() {
	m := n.member
	n.rollouts = rollout.New(rollout.Config{
		Store: m.Store, Members: m.Cluster, Meter: n.limiter.Meter(), Clock: n.cfg.Clock, Logger: n.log,
	})
	var encrypter admin.Encrypter
	if n.storage.Keys != nil {
		encrypter = snapshot.Encrypter{Keys: n.storage.Keys}
	}
	n.admin = admin.New(admin.Config{
		NodeID: n.ID(), Limiter: n.limiter, Rollouts: n.rollouts, Regulator: m.Regulator,
		Policies: m.Store, Log: m.Store, Snapshot: m.Store.Policies,
		Members: m.Cluster, Table: m.Cluster.Table, Export: m.Cluster.Export, Encrypter: encrypter, Cold: m.Cluster.Cold,
		RotateGossipKeys: n.security.RotateGossipKeys, Recorder: n.security.Recorder,
		WithoutGeo: n.sources.WithoutGeo, Followed: n.sources.Followed, NoDataDir: n.storage.Dir == nil,
		Clock: n.cfg.Clock, Shed: &n.shed, Customers: n.watching.Customers, Stateless: n.cfg.Stateless,
		PendingSeed: n.sources.PendingSeed,
	})
}

// mountOperations mounts what operators and analysts use: the admin API, principals, the audit log, watching and the
// dashboard.
func (n *instance) mountOperations(grpc *grpcapi.Server, http *httpapi.Server, gate *admission.Gate) {
	c, m := &n.cfg, n.member
	principals, audit := authapi.New(m.Store, clock.Dates(c.Clock)), admin.NewAudit(n.security.Audit, m.Store.AuditHead)
	weirv1.RegisterAdminServer(grpc, n.admin)
	weirv1.RegisterAuthServer(grpc, principals)
	weirv1.RegisterAuditServer(grpc, audit)
	n.watching.API.Register(grpc)
	n.regions.Register(grpc, http)
	n.admin.Mount(http)
	audit.Mount(http)
	n.watching.API.Mount(http)
	http.HandleBodiless(openapi.Path, openapi.Methods())
	http.HandlePages(dashboard.Path, dashboard.New(dashboard.Config{
		NodeID: n.ID(), Version: c.Version, Guard: n.security.Guard, Provider: n.security.CodeFlow, Gate: gate,
		Watch: n.watching.API, Admin: n.admin, Limiter: n.limiter, Members: m.Cluster, Regions: n.regions.Links,
		Policies: m.Store.Policies, Records: m.Store.Records, Quarantined: m.Store.Quarantined,
		Followed: n.sources.Followed, State: m.Store.State,
		Auth: principals, Principals: m.Store.Principals, DeriveKey: m.Store.DeriveKey,
		Audit: audit, AuditLog: n.security.Audit, Clock: c.Clock, Logger: n.log, Shed: &n.shed, Stateless: c.Stateless,
		Manual:       c.Manual,
		BucketMemory: func() (used, most int64) { return m.Buckets.Usage().Bytes, c.BucketMemory },
	}))
}

// mountFrontEnds mounts the front ends that take checks in the protocols of other products.
func (n *instance) mountFrontEnds(grpc *grpcapi.Server, http *httpapi.Server, gate *admission.Gate) {
	c, m := &n.cfg, n.member
	http.HandleBodiless(decide.Path, decide.New(decide.Config{
		Limiter: n.limiter, Gate: gate, Proxies: c.TrustedProxies, Policies: m.Store.Policies, Logger: n.log,
		Tokens: n.security.Tokens,
	}).Methods())
	rls := envoy.New(envoy.Config{
		Limiter: n.limiter, Gate: gate, Policies: m.Store.Policies, Headers: c.EnvoyHeaders,
		CountRefused: c.EnvoyCountRefused, Metrics: n.metrics, Logger: n.log,
	})
	rls.Register(grpc)
	rls.Mount(http)
	v1 := gubernator.New(gubernator.Config{
		Limiter: n.limiter, Gate: gate, Clock: c.Clock, InlineLimits: c.InlineLimits, Zone: gubernator.LocalZone(),
		Ready: n.Ready, Members: func() int { return len(m.Cluster.Table().Members) },
	})
	v1.Register(grpc)
	v1.Mount(http)
}

// records returns the clients and lists in force, or nil if there are none: checks then skip their look-up.
func (n *instance) records() policy.Records {
	table := n.member.Store.Records()
	if clients, lists := table.Counts(); clients+lists == 0 && !table.HasHistory() {
		return nil
	}
	return table
}

// editedSince reports whether the document of a domain, or that of all domains, has changed since a time.
func (n *instance) editedSince(domain string, since int64) bool {
	for _, r := range slices.Backward(n.member.Store.State().History) {
		if r.Time < since {
			break
		}
		isEdit := r.Kind == weirv1.ChangeKind_CHANGE_KIND_POLICIES || r.Kind == weirv1.ChangeKind_CHANGE_KIND_ROLLBACK ||
			r.Kind == weirv1.ChangeKind_CHANGE_KIND_ROLLOUT
		applies := slices.Contains(r.Domains, domain) || slices.Contains(r.Domains, document.Global)
		if isEdit && applies {
			return true
		}
	}
	return false
}

// served records why a server of clients stopped by itself.
func (n *instance) served(err error) {
	if err == nil {
		return
	}
	n.log.Error("an API server stopped unexpectedly", "err", err, condition.UntilRestart)
	n.fail(err)
}

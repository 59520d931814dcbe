package node

import (
	"cmp"
	"context"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/limiter/denial"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/security/login"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	"github.com/weir-io/weir/node/internal/subsystem/regions"
	"github.com/weir-io/weir/node/internal/subsystem/security"
	"github.com/weir-io/weir/node/internal/subsystem/sources"
	"github.com/weir-io/weir/node/internal/subsystem/storage"
	"github.com/weir-io/weir/node/internal/subsystem/watching"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// env returns what every subsystem gets. The other functions of this file hand each one its own settings.
func (n *instance) env() subsystem.Env {
	return subsystem.Env{Clock: n.cfg.Clock, Log: n.log, Metrics: n.metrics, Version: n.cfg.Version}
}

func (n *instance) sourcesConfig() sources.Config {
	c := &n.cfg
	cfg := sources.Config{
		Env: n.env(), SeedDocument: c.SeedDocument, Policies: c.Policies, PoliciesFollow: c.PoliciesFollow,
		Feeds: c.Feeds, GeoDB: c.GeoDB, Isolated: c.DataDir == "" && len(c.Join) == 0, RootCAs: n.security.RootCAs,
		Single: len(c.Join) == 0, Fail: n.fail,
	}
	if n.kept != nil {
		cfg.Stateless, cfg.StatelessPolicies = true, n.kept.policies
	}
	if c.InProcess != nil {
		cfg.Proxy = follow.Proxy{
			Domain: c.InProcess.Domain, Attributes: c.InProcess.Attributes, BodyAttributes: c.InProcess.BodyAttributes, BodyRoutes: c.InProcess.BodyRoutes,
			NoAddress: c.InProcess.NoAddress, HasGeo: len(c.GeoDB) > 0,
		}
	}
	return cfg
}

func (n *instance) securityConfig() security.Config {
	c := &n.cfg
	auditFile, accessFile := c.auditFiles()
	knownKeys, _ := c.parseGossipKeys() // Validate has reported any error
	if n.kept != nil && knownKeys == nil {
		knownKeys = n.kept.gossipKeys
	}
	return security.Config{
		Stateless: c.Stateless, KnownGossipKeys: knownKeys,
		Env: n.env(), NodeID: c.NodeID, DataDir: c.DataDir, GossipKeys: c.GossipKeys, DataKey: c.DataKey, Refusals: n.refusals,
		TLS: certs.Config{
			CA: c.TLSCA, Own: certs.Files{Cert: c.TLSCert, Key: c.TLSKey},
			ClientCA: c.TLSClientCA, Public: certs.Files{Cert: c.PublicCert, Key: c.PublicKey},
			SPIFFE: certs.SPIFFE{Nodes: c.SPIFFENodes, Clients: c.SPIFFEClients},
		},
		Auth: c.authOn(), MetricsOpen: c.MetricsOpen,
		OIDC: login.OIDC{
			Issuer: c.OIDCIssuer, Audience: c.OIDCAudience, RolesClaim: c.OIDCRolesClaim, TokenFile: c.OIDCTokenFile,
			ClientID: c.OIDCClientID, ClientSecretFile: c.OIDCClientSecretFile, Scopes: c.OIDCScopes,
		},
		OIDCGrants: c.OIDCGrants, ExtraCA: c.ExtraCA, JWT: c.userTokens(),
		AuditFile: auditFile, AccessFile: accessFile, AuditRetention: c.AuditRetention,
	}
}

func (n *instance) storageConfig() storage.Config {
	c := &n.cfg
	return storage.Config{
		Env: n.env(), NodeID: c.NodeID, DataDir: c.DataDir, DataKey: c.DataKey, NoLocalCopy: c.NoLocalCopy,
		Snapshot: c.Snapshot, SnapshotPasswordFile: c.SnapshotPasswordFile, SnapshotInterval: c.SnapshotInterval,
		CountsWait:   c.CountsWait,
		BucketMemory: c.BucketMemory, OpenStore: n.openStore,
	}
}

func (n *instance) watchingConfig(id string) watching.Config {
	c := &n.cfg
	return watching.Config{
		Env: n.env(), NodeID: id, On: c.Watch, Prices: c.Prices, Shed: &n.shed, Stateless: c.Stateless,
		Rate: cmp.Or(c.WatchRate, defaultWatchRate), Memory: cmp.Or(c.WatchMemory, defaultWatchMemory),
		Names:   c.labels(),
		DataDir: c.DataDir, DataKeys: n.storage.Keys,
		DecisionLog: c.DecisionLog, DecisionLogAllowed: c.DecisionLogAllowed,
		Notify: c.Notify, OTLPEndpoint: c.OTLPEndpoint, TraceShare: c.TraceShare, RootCAs: n.security.RootCAs,
		Settings: c.reported(), Notes: n.notes,
		Regions: func(ctx context.Context, in *weirv1.ListRegionsRequest) (*weirv1.ListRegionsResponse, error) {
			return n.regions.Links.ListRegions(ctx, in) // they are attached later
		},
	}
}

func (n *instance) memberConfig(self ring.Member, bound *listeners, system *clock.System) member.Config {
	c := &n.cfg
	var carryover *member.Carryover
	var denials *denial.Table
	if n.kept != nil {
		carryover, denials = &n.kept.carryover, n.kept.denials
	}
	return member.Config{
		Env: n.env(), Carryover: carryover, BucketMemory: c.BucketMemory, System: system, InlineDomain: n.inlineDomain, Fail: n.fail,
		ExpectedMembers: c.ExpectedMembers, Dir: statefile.Dir{Path: c.DataDir, Keys: n.storage.Keys, Logger: n.env().Log},
		Store: policystore.Config{
			Dir: n.storage.Dir, Snapshots: n.storage.KeepsCounts(),
			Audit: n.security.Audit, TerseAudit: c.DataKey != "", ClientLabel: n.watching.ClientLabel,
			Credential: n.watching.Credential,
			OnEvent:    n.watching.RecordEvent, Followed: n.sources.Followed, Stateless: c.Stateless,
			AcceptsMissingLists: c.InProcess != nil,
		},
		Cluster: cluster.Config{
			Self: self, Identity: bound.identity, Listener: bound.peers,
			GossipAddr: c.GossipAddr, Advertise: n.advertisedHost(c.GossipAddr), Join: c.Join, GossipKeys: n.security.GossipKeys(),
			Expect: c.expect(), Voters: c.Voters, ForwardTimeout: c.ForwardTimeout, Overloaded: n.shed.Overloaded,
			SnapshotLag: n.storage.SnapshotLag(), Tracer: n.watching.ClusterTracer(), AtRisk: n.storage.AtRisk,
			Stateless: n.statelessHooks(), Denials: denials,
		},
	}
}

func (n *instance) regionsConfig(bound *listeners) regions.Config {
	return regions.Config{Env: n.env(), Listener: bound.regions, Served: n.served}
}

// inlineDomain is [member.Config.InlineDomain].
func (n *instance) inlineDomain(id uint64) string {
	if id == bucket.DomainID(n.cfg.RESPDomain) {
		return n.cfg.RESPDomain
	}
	name, ok := n.limiter.InlineDomain(id)
	if !ok && id == bucket.SharedDomain {
		return "those without a document"
	}
	return name
}

func (c *Config) labels() label.Config {
	return label.Config{Attributes: c.WatchAttributes, Secrets: c.WatchSecrets, NoText: !c.KeyNames}
}

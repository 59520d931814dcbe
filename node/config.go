package node

import (
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/api/envoy"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/keyring"
)

// MinBucketMemory is the least a node accepts as Config.BucketMemory.
const MinBucketMemory = 1 << 20

// minRequestMemory is the least a node accepts as Config.RequestMemory: the largest message fits.
const minRequestMemory = 64 << 20

// Defaults of watching.
const (
	defaultWatchRate   = 50_000 // checks a second
	defaultWatchMemory = 64 << 20
)

// Config is everything a node can be told. [Default] fills it in. The yaml tags are
// the names of the settings file; flags and environment spell the same names their
// own way (grpc_addr, --grpc-addr, WEIR_GRPC_ADDR). The tag nodes says whether all nodes of a cluster need an
// equal value, must all set it or none, or may each have their own; weir doctor compares them.
type Config struct {
	// NodeID names the node for life: 1 to 64 characters of A-Z a-z 0-9 _ . : -
	// Default: the data dir's, else the host name. A stateless node adds random characters to that.
	NodeID string `yaml:"node_id" nodes:"own"`
	// DataDir keeps the node's id, its cluster's id and raft's log, and a copy of its counts.
	// Default: none, all in memory.
	DataDir string `yaml:"data_dir" nodes:"set"`
	// Stateless runs the node without a disk and without an operator. It keeps the raft log in memory, votes, and follows
	// Policies. If its cluster loses the quorum, the survivors found a new one with what they know. It forms a cluster only
	// with other stateless nodes. With GossipKeys and no TLSCert, it derives the certificates of nodes from those keys.
	Stateless bool `yaml:"stateless" nodes:"own"`
	// NoLocalCopy keeps no counts in DataDir. A stop of all nodes then loses them, unless Snapshot is set.
	NoLocalCopy bool `yaml:"no_local_copy" nodes:"equal"`
	// GRPCAddr is where clients and admin come in: host:port, or unix:PATH. An empty address turns the listener off.
	GRPCAddr string `yaml:"grpc_addr" nodes:"own"`
	// PeerAddr is where peers come in: gRPC and raft.
	PeerAddr string `yaml:"peer_addr" nodes:"own"`
	// HTTPAddr serves HTTP checks, the dashboard, metrics and health. An empty address turns the listener off.
	HTTPAddr string `yaml:"http_addr" nodes:"own"`
	// GossipAddr is bound for gossip, tcp and udp.
	GossipAddr string `yaml:"gossip_addr" nodes:"own"`
	// TrustedProxies are believed when they name the client of a request, in
	// X-Forwarded-For to /v1/decide. The type is that of client.Proxies.
	TrustedProxies httpattr.Proxies `yaml:"trusted_proxies" nodes:"equal"`
	// GeoDB are .mmdb files that say where client_ip is, for policies that name geo.country,
	// geo.continent or geo.asn. A file that is replaced is read again.
	GeoDB []string `yaml:"geo_db" nodes:"set"`
	// Advertise is the host that others dial. Default: the bound address. If all are bound, it is the address that has the
	// route to Join, or the first private one.
	Advertise string `yaml:"advertise" nodes:"own"`
	// Zone names the failure zone: a replica lies in another one if there is one, and votes are spread over the zones.
	Zone string `yaml:"zone" nodes:"own"`
	// Join says where any members are: host:port of their gossip addresses, srv:NAME or
	// file:PATH, looked up again and again. Those that do not answer are tried for ever.
	Join []string `yaml:"join" nodes:"own"`
	// BootstrapExpect is how many fresh nodes must see each other before they start
	// a cluster. Default: 1 without Join, none with it.
	BootstrapExpect int `yaml:"bootstrap_expect" nodes:"own"`
	// Voters is how many nodes vote in raft: 1, 3 or 5.
	Voters int `yaml:"voters" nodes:"equal"`
	// Policies is a file or folder of documents that seeds an empty cluster. A single node with a DataDir also applies
	// what was edited there since its last start.
	Policies string `yaml:"policies" nodes:"own"`
	// PoliciesFollow keeps the domains of Policies equal to those files, and has them refuse changes by hand.
	PoliciesFollow bool `yaml:"policies_follow" nodes:"own"`
	// BucketMemory bounds the bytes of all buckets of the node; 1 GiB holds about 10M.
	BucketMemory int64 `yaml:"bucket_memory" nodes:"equal"`
	// RequestMemory bounds the bytes that requests and answers hold at a time, those that
	// clients do not read included. Beyond it batches are refused with UNAVAILABLE. Too low,
	// and busy clients are refused their large batches.
	RequestMemory int64 `yaml:"request_memory" nodes:"own"`
	// CheckTimeout is the deadline of a check whose caller set none. Distance between nodes adds to it and
	// to ForwardTimeout.
	CheckTimeout time.Duration `yaml:"check_timeout" nodes:"own"`
	// ForwardTimeout is the longest wait for one hop of one check. Too low, and a
	// garbage collection at the owner turns exact answers into degraded ones; too
	// high, and checks hang on an owner that died.
	ForwardTimeout time.Duration `yaml:"forward_timeout" nodes:"own"`
	// InlineLimits lets requests bring their limit along instead of being held to policies.
	InlineLimits bool `yaml:"inline_limits" nodes:"equal"`
	// RESPAddr is where clients of Redis come in. Default: nowhere.
	RESPAddr string `yaml:"resp_addr" nodes:"own"`
	// RESPDomain is the domain that keys of CL.THROTTLE count in.
	RESPDomain string `yaml:"resp_domain" nodes:"equal"`
	// EnvoyHeaders says which header fields clients behind Envoy get. Its method UnmarshalText sets it to
	// "standard", which is the default, "legacy" or "none".
	EnvoyHeaders envoy.Headers `yaml:"envoy_headers" nodes:"equal"`
	// EnvoyCountRefused counts descriptors that have room although another one of the call has
	// none. Default: a refused call consumes nothing.
	EnvoyCountRefused bool `yaml:"envoy_count_refused" nodes:"equal"`
	// Snapshot is where cold copies of counts and policies are kept: file:DIR or
	// redis://HOST:PORT/DB. Default: none are.
	Snapshot string `yaml:"snapshot" nodes:"equal"`
	// SnapshotPasswordFile has the password of the Redis server.
	SnapshotPasswordFile string `yaml:"snapshot_password_file" nodes:"own"`
	// SnapshotInterval lies between two rounds that copy what changed, to DataDir and to Snapshot;
	// a crash of all nodes loses what was admitted since the last one. At least 1s.
	SnapshotInterval time.Duration `yaml:"snapshot_interval" nodes:"own"`
	// CountsWait is how long a node stays unready after a stop of all nodes, while nodes that have the only current
	// copies of some counts are missing. If it is too low, their keys are cold until they start. If it is too high,
	// nodes that are lost delay all checks. The default is 1m.
	CountsWait time.Duration `yaml:"counts_wait" nodes:"own"`
	// ExpectedMembers is a file with the ids of the nodes that the cluster should have. A member that is down and
	// not in the file is removed at once. If it is empty, such a member is removed after ten minutes,
	// or after one if a new member replaces it.
	ExpectedMembers string `yaml:"expected_members" nodes:"set"`
	// LogLevel is debug, info, warn or error; LogFormat is text or json.
	LogLevel  string `yaml:"log_level" nodes:"own"`
	LogFormat string `yaml:"log_format" nodes:"own"`
	// Insecure allows listeners beyond loopback without TLS, gossip keys or credentials.
	Insecure bool `yaml:"insecure" nodes:"own"`
	// TLSCA, TLSCert and TLSKey are PEM files: the authorities of the cluster's nodes, and this node's
	// certificate and key. With them, every listener but gossip speaks TLS. They are read again when they change.
	TLSCA   string `yaml:"tls_ca" nodes:"own"`
	TLSCert string `yaml:"tls_cert" nodes:"set"`
	TLSKey  string `yaml:"tls_key" nodes:"own"`
	// TLSClientCA has the authorities of clients' certificates. Default: TLSCA.
	TLSClientCA string `yaml:"tls_client_ca" nodes:"own"`
	// PublicCert and PublicKey are what the front ends show to clients. Default: TLSCert and TLSKey.
	PublicCert string `yaml:"public_cert" nodes:"own"`
	PublicKey  string `yaml:"public_key" nodes:"own"`
	// SPIFFENodes and SPIFFEClients are the SPIFFE ids below which certificates name nodes and clients.
	// Default: only weir:// URIs name them.
	SPIFFENodes   string `yaml:"spiffe_nodes" nodes:"equal"`
	SPIFFEClients string `yaml:"spiffe_clients" nodes:"equal"`
	// ExtraCA has authorities that are trusted beside the system's, for the OpenID provider, receivers and feeds.
	ExtraCA string `yaml:"extra_ca" nodes:"own"`
	// GossipKeys is a file of keys in base64: the first encrypts gossip, and all decrypt it.
	GossipKeys string `yaml:"gossip_keys" nodes:"set"`
	// Auth is on or off: whether callers need credentials. Default: on beyond loopback, unless the node
	// is Insecure and has no TLSCert.
	Auth string `yaml:"auth" nodes:"equal"`
	// OIDCIssuer is the URL of an OpenID provider whose tokens for OIDCAudience are credentials.
	// OIDCRolesClaim names the claim with their roles; default: roles.
	OIDCIssuer     string `yaml:"oidc_issuer" nodes:"equal"`
	OIDCAudience   string `yaml:"oidc_audience" nodes:"equal"`
	OIDCRolesClaim string `yaml:"oidc_roles_claim" nodes:"equal"`
	// OIDCGrants is a table in YAML that maps claims to roles and domains, in place of OIDCRolesClaim:
	// [{match: {groups: shop-team}, roles: [operator], domains: [shop]}].
	OIDCGrants string `yaml:"oidc_grants" nodes:"equal"`
	// OIDCTokenFile has a bearer token for reading the provider's keys, which Kubernetes asks for.
	OIDCTokenFile string `yaml:"oidc_token_file" nodes:"own"`
	// OIDCClientID lets people log in to the dashboard through the provider. OIDCClientSecretFile has that
	// client's secret, if it has one.
	OIDCClientID         string `yaml:"oidc_client_id" nodes:"equal"`
	OIDCClientSecretFile string `yaml:"oidc_client_secret_file" nodes:"own"`
	// OIDCScopes are the scopes of that login beside openid, separated by spaces. Default: those that OIDCGrants needs.
	OIDCScopes string `yaml:"oidc_scopes" nodes:"own"`
	// JWTIssuer and JWTAudience say which tokens of end users give attributes to /v1/decide. They are verified by the
	// JSON Web Key Set in the file or at the URL JWTKeys, or by the shared secret in JWTSecretFile. Default: by the keys
	// of the OpenID provider at JWTIssuer.
	JWTIssuer     string `yaml:"jwt_issuer" nodes:"equal"`
	JWTAudience   string `yaml:"jwt_audience" nodes:"equal"`
	JWTKeys       string `yaml:"jwt_keys" nodes:"set"`
	JWTSecretFile string `yaml:"jwt_secret_file" nodes:"set"`
	// JWTAudiences are accepted beside JWTAudience.
	JWTAudiences []string `yaml:"jwt_audiences" nodes:"equal"`
	// JWTAudienceClaim names the claim that has the audience of a token without aud. Default: such tokens have none.
	JWTAudienceClaim string `yaml:"jwt_audience_claim" nodes:"equal"`
	// MetricsOpen serves /metrics without credentials.
	MetricsOpen bool `yaml:"metrics_open" nodes:"equal"`
	// AuditFile is where the audit log is written. Default: audit.jsonl in DataDir; without one, nowhere.
	AuditFile string `yaml:"audit_file" nodes:"own"`
	// AuditRetention is how long rotated audit files are kept. Default: 400 days.
	AuditRetention time.Duration `yaml:"audit_retention" nodes:"own"`
	// DataKey is a file of keys in base64: the first encrypts what the node stores, and all decrypt it.
	DataKey string `yaml:"data_key" nodes:"equal"`
	// Watch has the node note usage and violations.
	Watch bool `yaml:"watch" nodes:"equal"`
	// WatchRate is how many checks a second are looked at; beyond it, a sample is. Too low, and top keys are
	// coarse; too high, and a busy node answers fewer checks. 0 = 50,000.
	WatchRate int `yaml:"watch_rate" nodes:"own"`
	// WatchMemory bounds the bytes of usage, violations and the decision log. 0 = 64 MiB.
	WatchMemory int64 `yaml:"watch_memory" nodes:"own"`
	// WatchAttributes are the attributes that usage is counted by. Default: client_ip, user, client, path,
	// method, user_agent, geo.country and geo.asn.
	WatchAttributes []string `yaml:"watch_attributes" nodes:"equal"`
	// WatchSecrets are parts of the names of attributes whose values are kept as a hash, in addition to api_key,
	// token, session, password, authorization, cookie and secret.
	WatchSecrets []string `yaml:"watch_secrets" nodes:"equal"`
	// KeyNames keeps the text of keys and attributes. Without it, all values are kept as hashes.
	KeyNames bool `yaml:"key_names" nodes:"equal"`
	// DecisionLog is the file that denials are written to as JSON lines, or - for standard output. Default: none.
	DecisionLog string `yaml:"decision_log" nodes:"own"`
	// DecisionLogAllowed is the share of allowed checks that are written to it too, 0 to 1.
	DecisionLogAllowed float64 `yaml:"decision_log_allowed" nodes:"own"`
	// HTTPHosts are the host names besides localhost under which a loopback listener serves pages and usage.
	HTTPHosts []string `yaml:"http_hosts" nodes:"own"`
	// Prices turn CPU time and memory into money: cpu_hour=PRICE for a core, gib_hour=PRICE for a GiB. Default: none.
	Prices []string `yaml:"prices" nodes:"equal"`
	// Notify is a file of receivers that are told of alerts. Default: none.
	Notify string `yaml:"notify" nodes:"equal"`
	// Feeds is a file that says which lists follow a file or a URL. Default: none.
	Feeds string `yaml:"feeds" nodes:"equal"`
	// OTLPEndpoint is the OpenTelemetry collector that spans go to: HOST:PORT or a URL. Default: none, and no tracing.
	OTLPEndpoint string `yaml:"otlp_endpoint" nodes:"own"`
	// TraceShare is the share of calls without a trace context that begin a trace, 0 to 1.
	TraceShare float64 `yaml:"trace_share" nodes:"own"`
	// DebugAddr serves the profiles of the Go runtime, without TLS or credentials. Default: nowhere.
	DebugAddr string `yaml:"debug_addr" nodes:"own"`

	// RegionAddr is where the nodes of other regions connect, always with mutual TLS. Default: nowhere.
	RegionAddr string `yaml:"region_addr" nodes:"own"`

	// SeedDocument is the text of one policy document that seeds an empty cluster, as Policies does. If it is
	// invalid, Start fails and names the line. A cluster that has policies keeps them.
	SeedDocument string `yaml:"-"`
	// GossipKeysText has the keys themselves, in place of the file of GossipKeys. They are separated by line breaks or commas.
	// The node never prints them, and cannot rotate them.
	GossipKeysText string `yaml:"-"`
	// InProcess is for package embedded and weir proxy, whose client runs in the node's process. Other programs leave it nil.
	InProcess *inprocess.Options `yaml:"-"`
	// Version is the version of weir that it tells others and its metrics; "" = that of the build.
	Version string `yaml:"-"`
	// Manual has the manual that the dashboard serves: pass [github.com/weir-io/weir.Manual]. With nil, the dashboard
	// links to the manual on the web.
	Manual fs.FS `yaml:"-"`
	// Logger is where the node logs; nil discards.
	Logger *slog.Logger `yaml:"-"`
	// Clock is where it gets the time; nil is the system's. Its method Now returns nanoseconds since the Unix epoch, as an int64.
	// It must be safe for concurrent use, and its time must never go back.
	Clock clock.Clock `yaml:"-"`
	// Registry collects its metrics; nil makes one. It may be Prometheus's default registry. The node adds the
	// collectors of the Go runtime and of the process if they are missing, and removes all that it has added when it
	// stops or fails to start. Two running nodes cannot share a registry.
	Registry *prometheus.Registry `yaml:"-"`
}

// Default returns the settings of a plain `weir serve`.
func Default() Config {
	return Config{
		GRPCAddr: "127.0.0.1:7070", PeerAddr: "127.0.0.1:7071", HTTPAddr: "127.0.0.1:7072", GossipAddr: "127.0.0.1:7946",
		TrustedProxies: httpattr.Loopback, Voters: 3, InlineLimits: true, RESPDomain: "redis", BucketMemory: 1 << 30, RequestMemory: 256 << 20,
		CheckTimeout: 500 * time.Millisecond, ForwardTimeout: 250 * time.Millisecond,
		SnapshotInterval: minSnapshotInterval,
		CountsWait:       time.Minute,
		Watch:            true, WatchRate: defaultWatchRate, WatchMemory: defaultWatchMemory, KeyNames: true,
		LogLevel: "info", LogFormat: "text",
	}
}

// expect returns how many fresh nodes must see each other before a cluster starts.
func (c *Config) expect() int {
	if c.BootstrapExpect == 0 && len(c.Join) == 0 {
		return 1
	}
	return c.BootstrapExpect
}

// hasGossipKeys reports whether gossip is encrypted.
func (c *Config) hasGossipKeys() bool {
	return c.setsGossipKeys() || (c.InProcess != nil && c.InProcess.GossipKey != nil)
}

// setsGossipKeys reports whether the settings have gossip keys, as a file or as text.
func (c *Config) setsGossipKeys() bool { return c.GossipKeys != "" || c.GossipKeysText != "" }

// parseGossipKeys returns the keys of GossipKeysText, or nil if that is empty.
func (c *Config) parseGossipKeys() ([]keyring.Key, error) {
	if c.GossipKeysText == "" {
		return nil, nil
	}
	var text []byte
	for line := range strings.Lines(c.GossipKeysText) {
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			line = strings.ReplaceAll(line, ",", "\n")
		}
		text = append(text, line...)
	}
	return keyring.Parse(text)
}

// A listener is an address to bind, with the flag that sets it.
type listener struct{ flag, addr string }

// listeners returns the addresses that the settings of TLS and auth protect. RegionAddr has its own protection.
func (c *Config) listeners() []listener {
	return []listener{
		{"grpc-addr", c.GRPCAddr}, {"peer-addr", c.PeerAddr}, {"http-addr", c.HTTPAddr}, {"gossip-addr", c.GossipAddr}, {"resp-addr", c.RESPAddr},
	}
}

// isForNodes reports whether only other nodes connect to a listener.
func (l listener) isForNodes() bool { return l.flag == "peer-addr" || l.flag == "gossip-addr" }

// auditFiles returns where the audit log and the access log are written, empty for nowhere. The access log lies
// beside the audit log, or in the data directory if that is a device or a pipe.
func (c *Config) auditFiles() (chain, access string) {
	chain, folder := c.AuditFile, c.DataDir
	switch {
	case chain == "" && folder != "":
		chain = filepath.Join(folder, "audit.jsonl")
	case chain != "" && !audit.IsStream(chain):
		folder = filepath.Dir(chain)
	}
	if folder == "" {
		return chain, ""
	}
	return chain, filepath.Join(folder, "access.jsonl")
}

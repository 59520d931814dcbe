package node

import (
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/cluster/gossip"
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/loopback"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/security/jwks"
	"github.com/weir-io/weir/internal/security/login"
	"github.com/weir-io/weir/internal/security/usertoken"
	"github.com/weir-io/weir/internal/storage/snapshot/location"
	"github.com/weir-io/weir/internal/watch/cost"
	"github.com/weir-io/weir/internal/watch/tracing"
)

// Bounds of settings.
const (
	minSnapshotInterval = time.Second
	minWatchMemory      = 4 << 20
	maxWatchAttributes  = 16
	maxWatchSecrets     = 64
	maxHTTPHosts        = 64
)

// Validate reports every setting that cannot work, naming its flag and the remedy.
func (c *Config) Validate() error {
	var errs []error
	bad := func(flag, format string, args ...any) {
		errs = append(errs, fmt.Errorf("--%s: %s", flag, fmt.Sprintf(format, args...)))
	}
	if c.NodeID != "" {
		if err := validID(c.NodeID); err != nil {
			bad("node-id", "%v", err)
		}
	}
	c.validateAddresses(bad)
	errs = append(errs, c.validateTLS())
	c.validateAccess(bad)
	c.validateStateless(bad)
	for _, seed := range c.Join {
		if err := gossip.ValidSeed(seed); err != nil {
			bad("join", "%v", err)
		}
	}
	if c.Voters != 1 && c.Voters != 3 && c.Voters != 5 {
		bad("voters", "%d is not 1, 3 or 5", c.Voters)
	}
	switch {
	case c.Stateless: // validateStateless refuses any value
	case c.BootstrapExpect < 0:
		bad("bootstrap-expect", "%d is negative: give the number of nodes that start the cluster", c.BootstrapExpect)
	case c.BootstrapExpect > 1 && c.DataDir == "":
		bad("bootstrap-expect", "a cluster of %d nodes must keep its log and votes on disk: give --data-dir", c.BootstrapExpect)
	case c.BootstrapExpect > 1 && len(c.Join) == 0:
		bad("bootstrap-expect", "%d nodes must find each other: give --join with the gossip addresses of some of them", c.BootstrapExpect)
	}
	if c.PoliciesFollow && c.Policies == "" {
		bad("policies-follow", "there are no files to follow: give --policies with a file or folder")
	}
	if !bounds.IsName(c.RESPDomain) {
		bad("resp-domain", "%q is not a name: use %s", c.RESPDomain, bounds.NameRule)
	}
	errs = append(errs, c.checkOIDC(), c.checkJWT(), c.checkSPIFFE())
	if c.BucketMemory < MinBucketMemory {
		bad("bucket-memory", "%d bytes are too few: give at least 1MiB", c.BucketMemory)
	}
	if _, err := location.Parse(c.Snapshot); err != nil {
		bad("snapshot", "%v", err)
	}
	if c.CountsWait < 0 {
		bad("counts-wait", "%v is negative: give a duration like 1m", c.CountsWait)
	}
	if c.SnapshotInterval < minSnapshotInterval {
		bad("snapshot-interval", "%v is too short: give at least %v", c.SnapshotInterval, minSnapshotInterval)
	}
	if c.RequestMemory < minRequestMemory {
		bad("request-memory", "%d bytes are too few for the largest batch: give at least 64MiB", c.RequestMemory)
	}
	c.validateAudit(bad)
	c.validateWatch(bad)
	c.validateHosts(bad)
	c.validateTracing(bad)
	if c.CheckTimeout <= 0 {
		bad("check-timeout", "%v is not positive: give a duration like 500ms", c.CheckTimeout)
	}
	if c.ForwardTimeout <= 0 {
		bad("forward-timeout", "%v is not positive: give a duration like 250ms", c.ForwardTimeout)
	}
	return errors.Join(errs...)
}

// validID reports why a node id cannot be one. '#' would tie an id to its boot in
// gossip and in placement.
func validID(id string) error {
	if len(id) > 64 {
		return fmt.Errorf("%q has %d characters: give at most 64", id, len(id))
	}
	for _, r := range id {
		if !strings.ContainsRune("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.:-", r) {
			return fmt.Errorf("%q has %q: use 1 to 64 characters of A-Z a-z 0-9 _ . : -", id, r)
		}
	}
	return nil
}

// validateTLS reports the settings of TLS that lack another one.
func (c *Config) validateTLS() error {
	type setting struct{ flag, value string }
	ca, cert, key := setting{"tls-ca", c.TLSCA}, setting{"tls-cert", c.TLSCert}, setting{"tls-key", c.TLSKey}
	publicCert, publicKey := setting{"public-cert", c.PublicCert}, setting{"public-key", c.PublicKey}
	all := []setting{cert, key, ca, {"tls-client-ca", c.TLSClientCA}}
	if !c.Stateless { // a stateless node can derive the certificates of nodes
		all = append(all, publicCert, publicKey)
	}
	var errs []error
	for _, rule := range []struct {
		needed setting
		by     []setting
		what   string
	}{
		{ca, all, "the CA of the nodes' certificates, ca.crt of weir cert ca"},
		{cert, all, "this node's certificate, ID.crt of weir cert node"},
		{key, all, "the key of this node's certificate, ID.key of weir cert node"},
		{publicCert, []setting{publicKey}, "the certificate that clients see"},
		{publicKey, []setting{publicCert}, "the key of the certificate that clients see"},
	} {
		for _, by := range rule.by {
			if rule.needed.value == "" && by.value != "" {
				errs = append(errs, fmt.Errorf("--%s: it is missing, and --%s needs it: give %s", rule.needed.flag, by.flag, rule.what))
				break
			}
		}
	}
	return errors.Join(errs...)
}

// userTokens returns the settings for the tokens of end users.
func (c *Config) userTokens() usertoken.Config {
	return usertoken.Config{
		Issuer: c.JWTIssuer, Audience: c.JWTAudience, Keys: c.JWTKeys, SecretFile: c.JWTSecretFile,
		Audiences: strings.Join(c.JWTAudiences, ","), AudienceClaim: c.JWTAudienceClaim,
	}
}

// checkJWT reports settings for the tokens of end users that cannot work, or that would make them credentials.
func (c *Config) checkJWT() error {
	tokens := c.userTokens()
	if !tokens.Enabled() {
		return nil
	}
	if err := tokens.Check(); err != nil {
		return fmt.Errorf("--jwt-*: %w", err)
	}
	audiences := tokens.AllAudiences()
	ofLogin := slices.Contains(audiences, c.OIDCAudience) || slices.Contains(audiences, c.OIDCClientID)
	if c.JWTSecretFile == "" && c.JWTIssuer == c.OIDCIssuer && ofLogin {
		return errors.New("--jwt-audience: the users' tokens would be credentials for weir too: " +
			"give --oidc-audience and --oidc-client-id another audience")
	}
	return nil
}

// checkOIDC reports the settings of OIDC that cannot work.
func (c *Config) checkOIDC() error {
	if c.OIDCIssuer == "" {
		if c.OIDCAudience+c.OIDCRolesClaim+c.OIDCGrants+c.OIDCTokenFile+c.OIDCClientID+c.OIDCClientSecretFile+c.OIDCScopes != "" {
			return errors.New("--oidc-issuer: it is missing, and the other --oidc settings need it: give the URL of the OpenID provider")
		}
		return nil
	}
	var errs []error
	if err := jwks.CheckIssuer(c.OIDCIssuer); err != nil {
		errs = append(errs, fmt.Errorf("--oidc-issuer: %w", err))
	}
	if c.OIDCAudience == "" {
		errs = append(errs, errors.New("--oidc-audience: it is missing, so tokens for other services would be taken: give the aud of those for weir"))
	}
	if _, err := login.ParseGrants(c.OIDCGrants); err != nil {
		errs = append(errs, fmt.Errorf("--oidc-grants: %w", err))
	}
	if c.OIDCGrants != "" && c.OIDCRolesClaim != "" {
		errs = append(errs, errors.New("--oidc-roles-claim: it has no effect beside --oidc-grants: name the claim in the table's rows"))
	}
	if c.OIDCClientSecretFile != "" && c.OIDCClientID == "" {
		errs = append(errs, errors.New("--oidc-client-id: it is missing, and --oidc-client-secret-file needs it"))
	}
	if c.OIDCScopes != "" && c.OIDCClientID == "" {
		errs = append(errs, errors.New("--oidc-client-id: it is missing, and --oidc-scopes needs it"))
	}
	return errors.Join(errs...)
}

// checkSPIFFE reports the settings of SPIFFE ids that cannot work.
func (c *Config) checkSPIFFE() error {
	if c.SPIFFENodes+c.SPIFFEClients != "" && c.TLSCert == "" {
		return errors.New("--tls-cert: it is missing, and --spiffe-nodes and --spiffe-clients need it")
	}
	return certs.SPIFFE{Nodes: c.SPIFFENodes, Clients: c.SPIFFEClients}.Check()
}

// validateAudit reports the settings of the audit log that cannot work.
func (c *Config) validateAudit(bad func(flag, format string, args ...any)) {
	if c.AuditRetention < 0 {
		bad("audit-retention", "%v is negative: give a duration like 400d", c.AuditRetention)
	}
	if info, err := os.Stat(c.AuditFile); err == nil && info.IsDir() {
		bad("audit-file", "%s is a folder: give a file in it, like %s", c.AuditFile, filepath.Join(c.AuditFile, "audit.jsonl"))
	}
	if chain, access := c.auditFiles(); chain != "" && filepath.Clean(chain) == access {
		bad("audit-file", "%s is the name of the access log: give another, like audit.jsonl", c.AuditFile)
	}
}

// validateWatch reports the settings of watching that cannot work.
func (c *Config) validateWatch(bad func(flag, format string, args ...any)) {
	if c.WatchRate < 0 {
		bad("watch-rate", "%d is negative: give the number of checks per second to sample, like %d", c.WatchRate, defaultWatchRate)
	}
	if c.WatchMemory != 0 && c.WatchMemory < minWatchMemory {
		bad("watch-memory", "%d bytes are too few: give at least 4MiB, or --watch=false", c.WatchMemory)
	}
	names := func(flag string, all []string, most int, prefix string) {
		if len(all) > most {
			bad(flag, "%d names are too many: give at most %d", len(all), most)
		}
		for i, name := range all {
			if !bounds.IsName(strings.TrimPrefix(name, prefix)) {
				bad(flag, "%.80q is not a name: use %s", name, bounds.NameRule)
			} else if slices.Contains(all[:i], name) {
				bad(flag, "%q appears twice: give it once", name)
			}
		}
	}
	names("watch-attributes", c.WatchAttributes, maxWatchAttributes, "")
	names("watch-secrets", c.WatchSecrets, maxWatchSecrets, credential.Whole)
	if path := filepath.Clean(c.DecisionLog); c.DecisionLog != "" && !audit.IsStream(path) {
		if chain, access := c.auditFiles(); path == filepath.Clean(chain) || path == access {
			bad("decision-log", "%s is the audit log or the access log: give another file, like decisions.jsonl", path)
		}
	}
	if _, err := cost.ParsePrices(c.Prices); err != nil {
		bad("prices", "%v", err)
	}
	if share := c.DecisionLogAllowed; math.IsNaN(share) || share < 0 || share > 1 {
		bad("decision-log-allowed", "%v is not a share: give 0 to 1, like 0.01 for one check in a hundred", share)
	}
}

// validateHosts reports the names of Config.HTTPHosts that no request could have.
func (c *Config) validateHosts(bad func(flag, format string, args ...any)) {
	if len(c.HTTPHosts) > maxHTTPHosts {
		bad("http-hosts", "%d names are too many: give at most %d", len(c.HTTPHosts), maxHTTPHosts)
	}
	for _, name := range c.HTTPHosts {
		if name == "" || strings.ContainsAny(name, "/*@ ") {
			bad("http-hosts", "%.80q is not a host name: give one like weir.example.com, without scheme or wildcard", name)
		}
	}
}

// validateTracing reports the settings of traces and profiles that cannot work.
func (c *Config) validateTracing(bad func(flag, format string, args ...any)) {
	if c.OTLPEndpoint != "" {
		if _, err := tracing.ParseEndpoint(c.OTLPEndpoint); err != nil {
			bad("otlp-endpoint", "%v", err)
		}
	}
	if share := c.TraceShare; math.IsNaN(share) || share < 0 || share > 1 {
		bad("trace-share", "%v is not a share: give 0 to 1, like 0.001 for one call in a thousand", share)
	} else if share > 0 && c.OTLPEndpoint == "" {
		bad("trace-share", "traces need a collector: give --otlp-endpoint")
	}
	if c.DebugAddr == "" {
		return
	}
	_, socket := listen.Socket(c.DebugAddr)
	if host, _, err := net.SplitHostPort(c.DebugAddr); err != nil || socket {
		bad("debug-addr", "%.80q is not host:port: give an address like 127.0.0.1:6060", c.DebugAddr)
	} else if !loopback.Host(host) && !c.Insecure {
		bad("debug-addr", "%q is beyond loopback, and profiles have neither TLS nor credentials: "+
			"bind a loopback address like 127.0.0.1:6060, or give --insecure on a network you trust", c.DebugAddr)
	}
}

func (c *Config) validateAddresses(bad func(flag, format string, args ...any)) {
	for _, a := range append(c.listeners(), listener{"region-addr", c.RegionAddr}) {
		if a.addr == "" && !a.isForNodes() {
			continue // off
		}
		if path, ok := listen.Socket(a.addr); ok && path != "" && (a.flag == "grpc-addr" || a.flag == "http-addr" || a.flag == "resp-addr") {
			continue
		}
		if _, socket := listen.Socket(a.addr); socket {
			bad(a.flag, "%q cannot be bound: give host:port; only the listeners of clients take unix:PATH", a.addr)
		} else if _, _, err := net.SplitHostPort(a.addr); err != nil {
			bad(a.flag, "%q is not host:port: %v", a.addr, err)
		}
	}
}

package cli

import (
	"time"

	"github.com/weir-io/weir/node"
)

// gossipKeysText is the variable with the gossip keys themselves. It has no flag, because command lines are public.
const gossipKeysText = "WEIR_GOSSIP_KEYS_TEXT"

// securitySettings say how a node protects its connections, its calls and its data.
type securitySettings struct {
	Insecure    bool   `group:"encryption" env:"WEIR_INSECURE" help:"Allow listeners beyond loopback without TLS, gossip keys or credentials (${env})."`
	TLSCA       string `group:"encryption" name:"tls-ca" env:"WEIR_TLS_CA" placeholder:"FILE" help:"CA certificates that verify the nodes' certificates (${env})."`
	TLSCert     string `group:"encryption" name:"tls-cert" env:"WEIR_TLS_CERT" placeholder:"FILE" help:"This node's certificate; turns TLS on (${env})."`
	TLSKey      string `group:"encryption" name:"tls-key" env:"WEIR_TLS_KEY" placeholder:"FILE" help:"Private key of --tls-cert (${env})."`
	TLSClientCA string `group:"encryption" name:"tls-client-ca" env:"WEIR_TLS_CLIENT_CA" placeholder:"FILE" help:"CA certificates that verify clients' certificates; default: --tls-ca (${env})."`
	PublicCert  string `group:"encryption" env:"WEIR_PUBLIC_CERT" placeholder:"FILE" help:"Certificate that clients see; default: --tls-cert (${env})."`
	PublicKey   string `group:"encryption" env:"WEIR_PUBLIC_KEY" placeholder:"FILE" help:"Private key of --public-cert (${env})."`
	GossipKeys  string `group:"encryption" env:"WEIR_GOSSIP_KEYS" placeholder:"FILE" help:"Keys in base64: the first encrypts gossip, all decrypt it (${env}). WEIR_GOSSIP_KEYS_TEXT gives the keys without a file."`
	DataKey     string `group:"encryption" env:"WEIR_DATA_KEY" placeholder:"FILE" help:"Keys in base64: the first encrypts what the node stores, all decrypt it (${env})."`

	SPIFFENodes   string `group:"encryption" name:"spiffe-nodes" env:"WEIR_SPIFFE_NODES" placeholder:"ID" help:"SPIFFE id prefix of node certificates, such as spiffe://example.org/weir (${env})."`
	SPIFFEClients string `group:"encryption" name:"spiffe-clients" env:"WEIR_SPIFFE_CLIENTS" placeholder:"ID" help:"SPIFFE id prefix of client certificates, such as spiffe://example.org (${env})."`
	ExtraCA       string `group:"encryption" name:"extra-ca" env:"WEIR_EXTRA_CA" placeholder:"FILE" help:"CA certificates trusted in addition to the system's, for the OpenID provider, receivers and feeds (${env})."`

	Auth           string `group:"auth" env:"WEIR_AUTH" word:"" placeholder:"on|off" help:"Whether callers need credentials; default: on beyond loopback, but off with --insecure and no TLS (${env})."`
	OIDCIssuer     string `group:"auth" name:"oidc-issuer" env:"WEIR_OIDC_ISSUER" placeholder:"URL" help:"OpenID provider whose tokens are credentials (${env})."`
	OIDCAudience   string `group:"auth" name:"oidc-audience" env:"WEIR_OIDC_AUDIENCE" placeholder:"NAME" help:"Audience that those tokens must name (${env})."`
	OIDCRolesClaim string `group:"auth" name:"oidc-roles-claim" env:"WEIR_OIDC_ROLES_CLAIM" placeholder:"NAME" help:"Token claim that lists the caller's roles; default: roles (${env})."`
	MetricsOpen    bool   `group:"auth" env:"WEIR_METRICS_OPEN" help:"Serve /metrics without credentials (${env})."`

	OIDCGrants           string `group:"auth" name:"oidc-grants" env:"WEIR_OIDC_GRANTS" placeholder:"YAML" help:"Table that maps claims of tokens to roles and domains, in place of --oidc-roles-claim (${env})."`
	OIDCTokenFile        string `group:"auth" name:"oidc-token-file" env:"WEIR_OIDC_TOKEN_FILE" placeholder:"FILE" help:"Bearer token for reading the provider's keys, which Kubernetes asks for (${env})."`
	OIDCClientID         string `group:"auth" name:"oidc-client-id" env:"WEIR_OIDC_CLIENT_ID" placeholder:"NAME" help:"Client id under which people log in to the dashboard through the provider (${env})."`
	OIDCClientSecretFile string `group:"auth" name:"oidc-client-secret-file" env:"WEIR_OIDC_CLIENT_SECRET_FILE" placeholder:"FILE" help:"Secret of that client, if it has one (${env})."`
	OIDCScopes           string `group:"auth" name:"oidc-scopes" env:"WEIR_OIDC_SCOPES" placeholder:"LIST" help:"Scopes of that login, separated by spaces; default: those that the grants need (${env})."`

	JWTIssuer        string   `group:"auth" name:"jwt-issuer" env:"WEIR_JWT_ISSUER" placeholder:"URL" help:"Issuer of the users' tokens whose claims are attributes of /v1/decide (${env})."`
	JWTAudience      string   `group:"auth" name:"jwt-audience" env:"WEIR_JWT_AUDIENCE" placeholder:"NAME" help:"Audience that the users' tokens must name (${env})."`
	JWTAudiences     []string `group:"auth" name:"jwt-audiences" env:"WEIR_JWT_AUDIENCES" placeholder:"NAME" help:"Several audiences, of which a token must name one (${env})."`
	JWTAudienceClaim string   `group:"auth" name:"jwt-audience-claim" env:"WEIR_JWT_AUDIENCE_CLAIM" placeholder:"CLAIM" help:"Claim that has the audience of a token without aud, such as client_id (${env})."`
	JWTKeys          string   `group:"auth" name:"jwt-keys" env:"WEIR_JWT_KEYS" placeholder:"FILE|URL" help:"JSON Web Key Set that verifies them; default: that of --jwt-issuer (${env})."`
	JWTSecretFile    string   `group:"auth" name:"jwt-secret-file" env:"WEIR_JWT_SECRET_FILE" placeholder:"FILE" help:"Shared secret that verifies them, in place of public keys (${env})."`

	AuditFile      string        `group:"logs" env:"WEIR_AUDIT_FILE" placeholder:"FILE" help:"Where the audit log is written; default: audit.jsonl in the data dir (${env})."`
	AuditRetention time.Duration `group:"logs" env:"WEIR_AUDIT_RETENTION" placeholder:"TIME" help:"How long rotated audit files are kept; default: 400d (${env})."`
}

// fillSecurity copies the settings into those of a node.
func (s *securitySettings) fillSecurity(cfg *node.Config) {
	cfg.Insecure, cfg.GossipKeys, cfg.DataKey = s.Insecure, s.GossipKeys, s.DataKey
	cfg.TLSCA, cfg.TLSCert, cfg.TLSKey = s.TLSCA, s.TLSCert, s.TLSKey
	cfg.TLSClientCA, cfg.PublicCert, cfg.PublicKey = s.TLSClientCA, s.PublicCert, s.PublicKey
	cfg.Auth, cfg.MetricsOpen = s.Auth, s.MetricsOpen
	cfg.OIDCIssuer, cfg.OIDCAudience, cfg.OIDCRolesClaim = s.OIDCIssuer, s.OIDCAudience, s.OIDCRolesClaim
	cfg.OIDCGrants, cfg.OIDCTokenFile = s.OIDCGrants, s.OIDCTokenFile
	cfg.OIDCClientID, cfg.OIDCClientSecretFile, cfg.OIDCScopes = s.OIDCClientID, s.OIDCClientSecretFile, s.OIDCScopes
	cfg.JWTIssuer, cfg.JWTAudience, cfg.JWTKeys, cfg.JWTSecretFile = s.JWTIssuer, s.JWTAudience, s.JWTKeys, s.JWTSecretFile
	cfg.JWTAudiences, cfg.JWTAudienceClaim = s.JWTAudiences, s.JWTAudienceClaim
	cfg.SPIFFENodes, cfg.SPIFFEClients, cfg.ExtraCA = s.SPIFFENodes, s.SPIFFEClients, s.ExtraCA
	cfg.AuditFile, cfg.AuditRetention = s.AuditFile, s.AuditRetention
}

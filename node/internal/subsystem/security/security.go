// Package security is the subsystem that protects a node: certificates, gossip keys, the credentials and roles of
// callers, the audit log and the access log. A Security is safe for concurrent use once it is attached.
package security

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/security/gossipkeys"
	"github.com/weir-io/weir/internal/security/jwks"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/security/login"
	"github.com/weir-io/weir/internal/security/usertoken"
	"github.com/weir-io/weir/internal/security/usertoken/tokenmetrics"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/node/internal/subsystem/member"
)

// Config holds the settings of security. Its fields mean what those of node.Config do.
type Config struct {
	subsystem.Env
	NodeID, DataDir     string
	TLS                 certs.Config // TLS is off if it names no certificate
	GossipKeys, DataKey string
	Refusals            *noverdict.Tally // follows the callers whose handshakes fail; may be nil
	// KnownGossipKeys, if not nil, are used until the file of GossipKeys has been read.
	KnownGossipKeys []keyring.Key
	// Stateless derives the certificates of nodes from the gossip keys, if TLS names none.
	Stateless bool

	Auth, MetricsOpen   bool
	OIDC                login.OIDC // Open fills in its Grants and RootCAs
	OIDCGrants, ExtraCA string
	JWT                 usertoken.Config // Open fills in its RootCAs and Logger

	AuditFile, AccessFile string // "" if that log is not written
	AuditRetention        time.Duration
}

// A Security is the security of one node.
type Security struct {
	Certs   *certs.Store // nil without TLS
	Audit   *audit.Log
	RootCAs *x509.CertPool      // verify the servers that the node calls; nil = those of the system
	Tokens  *usertoken.Verifier // verifies the tokens of end users; nil = nothing does

	// Attach sets these.
	Guard    *access.Guard   // admits the calls of all front ends
	CodeFlow *login.CodeFlow // nil unless people log in through the OpenID provider
	Recorder *audit.Recorder // records the changes that are not entries of the replicated log

	cfg        Config
	member     *member.Member
	gossipKeys *gossipkeys.File // nil if gossip is not encrypted
	accessLog  *audit.AccessLog // nil if none is kept
}

// Open reads the certificates and the gossip keys. It writes no file.
func Open(cfg Config) (*Security, error) {
	s := &Security{cfg: cfg}
	if err := s.openGossipKeys(); err != nil {
		return nil, err
	}
	if err := s.openCerts(); err != nil {
		return nil, err
	}
	if err := s.openRoots(); err != nil {
		return nil, fmt.Errorf("--extra-ca: %w", err)
	}
	if err := s.openOIDC(); err != nil {
		return nil, err
	}
	if err := s.openTokens(); err != nil {
		return nil, fmt.Errorf("--jwt-keys or --jwt-secret-file: %w", err)
	}
	chain := audit.Config{Path: cfg.AuditFile, Retention: cfg.AuditRetention, Ask: s.askAudit, Clock: cfg.Clock, Logger: cfg.Log}
	if cfg.DataDir != "" {
		chain.Mark = filepath.Join(cfg.DataDir, "audit.mark")
	}
	s.Audit = audit.New(chain)
	return s, nil
}

// openOIDC completes the settings of OIDC, and checks that their files can be read.
func (s *Security) openOIDC() (err error) {
	o := &s.cfg.OIDC
	o.RootCAs = s.RootCAs
	if o.Grants, err = login.ParseGrants(s.cfg.OIDCGrants); err != nil {
		return fmt.Errorf("--oidc-grants: %w", err)
	}
	if _, err := jwks.ReadSecret(o.TokenFile); err != nil {
		return fmt.Errorf("--oidc-token-file: %w", err)
	}
	if _, err := jwks.ReadSecret(o.ClientSecretFile); err != nil {
		return fmt.Errorf("--oidc-client-secret-file: %w", err)
	}
	return nil
}

// openTokens makes the verifier of end users' tokens, if the settings ask for one.
func (s *Security) openTokens() (err error) {
	cfg := s.cfg.JWT
	if cfg.Enabled() {
		cfg.RootCAs, cfg.Logger = s.RootCAs, s.cfg.Log
		s.Tokens, err = usertoken.New(cfg, clock.Dates(s.cfg.Clock).Now)
	}
	return err
}

// Attach builds the guard on the member's principals, and answers the other members' questions.
func (s *Security) Attach(m *member.Member) error {
	s.member = m
	if s.cfg.AccessFile != "" {
		s.accessLog = audit.NewAccessLog(s.cfg.AccessFile, s.cfg.Clock, s.cfg.Log)
	}
	s.Recorder = &audit.Recorder{Store: m.Store, Access: s.accessLog}
	guard := access.Config{
		MetricsOpen: s.cfg.MetricsOpen, Record: s.accessLog.Record, Principals: m.Store.Principals, Now: clock.Dates(s.cfg.Clock).Now,
	}
	if s.cfg.Auth {
		logins := login.New(login.Config{
			Principals: m.Store.Principals, Joined: m.Cluster.Ready, OIDC: s.cfg.OIDC, Clock: clock.Dates(s.cfg.Clock), Logger: s.cfg.Log,
		})
		guard.Authenticator, s.CodeFlow = logins, login.NewCodeFlow(logins)
	}
	s.Guard = access.New(guard)
	if s.Certs != nil {
		s.Certs.ClientRefused, s.Certs.Refusals = s.Guard.CertificateRefused, s.cfg.Refusals
	}
	m.Cluster.Handle(audit.Topic, s.Audit.Answer)
	m.Cluster.Handle(gossipKeysTopic, s.answerGossipKeys)
	register := s.cfg.Metrics.Register
	if s.Tokens != nil {
		if err := register(tokenmetrics.Collector{Verifier: s.Tokens}); err != nil {
			return err
		}
	}
	return errors.Join(register(s.Guard.Metrics()), register(s.Guard.CallerMetrics()), register(s.Audit))
}

// askAudit asks the other members for lines of the audit log.
func (s *Security) askAudit(ctx context.Context, question []byte) (others [][]byte, silent int) {
	answers, failed := s.member.Cluster.Gather(ctx, audit.Topic, question)
	delete(answers, s.member.Self.ID)
	delete(failed, s.member.Self.ID)
	return slices.Collect(maps.Values(answers)), len(failed)
}

// Start begins to write the audit log. It is called after the member has started, so that a data directory that the
// member refuses is left as it is.
func (s *Security) Start() { s.Audit.Start() }

// Run reads certificates and gossip keys again when their files change, and keeps the keys of users' tokens current,
// until ctx ends.
func (s *Security) Run(ctx context.Context) {
	var wg sync.WaitGroup
	if s.Certs != nil {
		wg.Go(func() { s.Certs.Follow(ctx) })
	}
	if s.gossipKeys != nil {
		wg.Go(func() { s.gossipKeys.Watch(ctx) })
	}
	if s.Tokens != nil {
		wg.Go(func() { s.Tokens.Run(ctx) })
	}
	wg.Wait()
}

// Close writes the last lines of both logs.
func (s *Security) Close() {
	s.Audit.Close()
	s.accessLog.Close()
}

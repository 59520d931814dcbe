// Package login finds out who shows an API key, a client certificate or an OIDC token.
//
// An [Authenticator] is safe for concurrent use and starts no goroutine. It reads the newest principals for
// each call, so a revoked key fails as soon as the node has applied the change. It does not decide what a caller
// may do.
package login

import (
	"context"
	"log/slog"
	"strings"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/security/auth"
)

// Config is what an Authenticator is made of.
type Config struct {
	// Principals returns the newest principals, and whether they can be trusted yet. It must not block.
	Principals func() (t *auth.Table, known bool)
	// Joined returns why the node is no member of its cluster, nil if it is one. It may be nil.
	Joined func() error
	OIDC   OIDC // without an issuer, tokens are no credentials
	Clock  clock.Clock
	Logger *slog.Logger // nil = none
}

// An Authenticator turns credentials into callers.
type Authenticator struct {
	cfg     Config
	serials serials
	tokens  *tokens // nil without OIDC
}

// New returns an Authenticator. It asks the OpenID provider nothing before the first token comes.
func New(cfg Config) *Authenticator {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	a := &Authenticator{cfg: cfg}
	if cfg.OIDC.Issuer != "" {
		a.tokens = newTokens(cfg)
	}
	return a
}

// Authenticate returns the caller that credentials stand for, without its address. It takes no lock and allocates
// nothing for a key that works, nor for a certificate that it has seen. Only a token that is new to it may wait, for
// the provider's keys.
func (a *Authenticator) Authenticate(ctx context.Context, c auth.Credentials) (auth.Caller, *auth.Failure) {
	switch {
	case c.Bearer == "":
		return a.byCertificate(c.Certificate)
	case strings.HasPrefix(c.Bearer, auth.KeyPrefix):
		return a.byKey(c.Bearer, c.KeyHash)
	case a.tokens != nil:
		return a.tokens.caller(ctx, c)
	}
	return auth.Caller{}, &auth.Failure{Reason: auth.Malformed, Message: "the credential is not an API key, weir_ID_SECRET, and this node takes no OIDC tokens"}
}

func (a *Authenticator) byKey(key string, hash auth.Hash) (auth.Caller, *auth.Failure) {
	principals, known := a.cfg.Principals()
	if !known {
		if id, ok := auth.ParseKey(key); ok { // a malformed key is refused as that by any table
			return auth.Caller{}, a.uninformed("key:" + id)
		}
	}
	if hash == (auth.Hash{}) {
		return principals.ByKey(key, a.cfg.Clock.Now())
	}
	return principals.ByHashedKey(key, hash, a.cfg.Clock.Now())
}

// uninformed returns the refusal of a node that knows no principals yet. Its reason is no secret: /readyz shows it too.
func (a *Authenticator) uninformed(credential string) *auth.Failure {
	why := "try again, or ask another"
	if a.cfg.Joined != nil {
		if err := a.cfg.Joined(); err != nil {
			why = err.Error()
		}
	}
	return &auth.Failure{
		Reason: auth.Unavailable, Credential: credential, Message: "this node has not read the cluster's principals yet: " + why,
	}
}

// Bootstrapped reports whether the cluster has or had an admin of all domains, as far as this node knows.
func (a *Authenticator) Bootstrapped() bool {
	principals, _ := a.cfg.Principals()
	return principals.Bootstrapped
}

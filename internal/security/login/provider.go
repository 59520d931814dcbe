package login

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/security/jwks"
)

// The provider's keys are read when no known key fits a token, and when they are older than keysAge: at most
// fetchBurst times at once, and then once in fetchEvery.
const (
	keysAge      = 5 * time.Minute
	fetchBurst   = 4
	fetchEvery   = 2 * time.Second
	fetchTimeout = 3 * time.Second
)

var (
	errNoKeys    = errors.New("the provider's keys cannot be read")
	errSignature = errors.New("no key of the provider matches the signature")
)

// A provider holds the public keys of an OpenID provider. The library's RemoteKeySet is not used because it
// fetches for every bad token, and trusts a key that was withdrawn until it does.
type provider struct {
	issuer    string
	tokenFile string
	client    *http.Client
	clock     clock.Clock
	log       *slog.Logger

	keys atomic.Pointer[keySet] // stored by the holder of turn
	turn chan struct{}          // holds one token while a call reads the keys
	paid int64                  // guarded by turn: the time until which earlier reads have used the rate up
}

// A keySet is the outcome of a read. It is immutable.
type keySet struct {
	keys   []jose.JSONWebKey // of the last read that succeeded
	found  *jwks.Discovery   // of the same read; nil before it
	due    int64             // when they are to be read again, nanoseconds since the Unix epoch
	failed bool              // the last read did
}

func newProvider(cfg Config) *provider {
	p := &provider{
		issuer: cfg.OIDC.Issuer, tokenFile: cfg.OIDC.TokenFile, client: jwks.NewClient(cfg.OIDC.Issuer, cfg.OIDC.RootCAs),
		clock: cfg.Clock, log: cfg.Logger, turn: make(chan struct{}, 1),
	}
	p.keys.Store(&keySet{})
	return p
}

// verify returns the payload of a token that the provider has signed.
func (p *provider) verify(ctx context.Context, token string) ([]byte, error) {
	signed, err := jose.ParseSignedCompact(token, jwks.Algorithms)
	if err != nil {
		return nil, errSignature
	}
	had := p.keys.Load()
	payload, err := had.verify(signed)
	if err == nil && p.clock.Now() < had.due {
		return payload, nil
	}
	select {
	case p.turn <- struct{}{}:
	default:
		if err == nil { // another call reads the keys, and the old ones will do meanwhile
			return payload, nil
		}
		select {
		case p.turn <- struct{}{}:
		case <-ctx.Done():
			return nil, errNoKeys
		}
	}
	if p.keys.Load() == had {
		p.refresh(ctx, had)
	}
	<-p.turn
	if now := p.keys.Load(); now != had {
		return now.verify(signed)
	}
	return payload, err
}

// discover returns the provider's discovery document, or nil if it has never been read and cannot be read now.
func (p *provider) discover(ctx context.Context) *jwks.Discovery {
	if had := p.keys.Load(); had.found == nil || p.clock.Now() >= had.due {
		select {
		case p.turn <- struct{}{}:
			if p.keys.Load() == had {
				p.refresh(ctx, had)
			}
			<-p.turn
		case <-ctx.Done():
		}
	}
	return p.keys.Load().found
}

// refresh reads the keys, if the rate allows it. The caller holds the turn.
func (p *provider) refresh(ctx context.Context, had *keySet) {
	now := p.clock.Now()
	if p.paid-now > int64((fetchBurst-1)*fetchEvery) {
		return
	}
	p.paid = max(p.paid, now) + int64(fetchEvery)
	// Others wait for this read too, so it does not end with its caller's deadline.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
	defer cancel()
	keys, found, err := p.fetch(ctx)
	next := &keySet{keys: keys, found: found, due: now + int64(keysAge), failed: err != nil}
	switch {
	case err != nil:
		next.keys, next.found = had.keys, had.found
		if !had.failed {
			p.log.Warn("the keys of the OpenID provider cannot be read: tokens of unknown keys are refused",
				"issuer", p.issuer, "err", fmt.Sprintf("%.300s", err.Error()),
				condition.While(func() bool { return p.keys.Load().failed }))
		}
	case had.failed:
		p.log.Info("the keys of the OpenID provider can be read again", "issuer", p.issuer)
	}
	p.keys.Store(next)
}

// fetch returns the provider's keys that can verify a signature, and its discovery document.
func (p *provider) fetch(ctx context.Context) ([]jose.JSONWebKey, *jwks.Discovery, error) {
	bearer, err := jwks.ReadSecret(p.tokenFile)
	if err != nil {
		return nil, nil, fmt.Errorf("oidc_token_file: %w", err)
	}
	reader := jwks.Reader{ //nolint:gosec // these are the names of settings
		Client: p.client, Bearer: bearer, IssuerSetting: "oidc_issuer", CASetting: "extra_ca", BearerSetting: "oidc_token_file",
	}
	found, err := reader.Discover(ctx, p.issuer)
	if err != nil {
		return nil, nil, err
	}
	keys, err := reader.Keys(ctx, found.Keys)
	if err != nil {
		return nil, nil, fmt.Errorf("read jwks_uri: %w", err)
	}
	return keys, found, nil
}

func (s *keySet) verify(signed *jose.JSONWebSignature) ([]byte, error) {
	id, named := signed.Signatures[0].Header.KeyID, false
	for _, key := range s.keys {
		if id != "" && key.KeyID != id {
			continue
		}
		if payload, err := signed.Verify(key); err == nil {
			return payload, nil
		}
		named = true
	}
	if s.failed && !named {
		return nil, errNoKeys
	}
	return nil, errSignature
}

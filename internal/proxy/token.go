package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/security/usertoken"
	"github.com/weir-io/weir/internal/security/usertoken/tokenmetrics"
)

// tokens verifies the tokens of users.
type tokens struct {
	verifier *usertoken.Verifier
	required routes
	hasClaim bool // some attribute comes from a claim
	dryRun   bool
	// header is Config.TokenHeader.
	header  string
	stop    context.CancelFunc
	reader  sync.WaitGroup
	invalid usertoken.Streak
	log     *slog.Logger
}

// openTokens checks the settings of tokens, and sets p.tokens if there are any.
func (p *Proxy) openTokens() (err error) {
	cfg := usertoken.Config(p.cfg.JWT)
	cfg.Logger = cmp.Or(cfg.Logger, p.log)
	t := &tokens{log: p.log, dryRun: p.cfg.DryRun, header: p.cfg.TokenHeader, hasClaim: slices.ContainsFunc(p.proxied, httpsource.Source.InToken)}
	switch used := t.hasClaim || len(p.cfg.RequireToken) > 0; {
	case !used && !cfg.Enabled() && t.header == "":
		return nil
	case !used:
		return errors.New("nothing uses the tokens: take an attribute from a claim, as user=jwt:sub")
	}
	warn := p.warnOfRoute("a route of --require-token may miss requests, which then need no token")
	if t.required, err = parseRoutes(p.cfg.RequireToken, warn); err != nil {
		return err
	}
	if t.verifier, err = usertoken.New(cfg, nil); err != nil {
		return fmt.Errorf("tokens cannot be verified: %w", err)
	}
	if p.cfg.Metrics != nil {
		if err := p.cfg.Metrics.Register(tokenmetrics.Collector{Verifier: t.verifier}); err != nil {
			return fmt.Errorf("register the proxy's metrics: %w", err)
		}
	}
	p.tokens = t
	return nil
}

// start keeps the keys current until close is called. t may be nil.
func (t *tokens) start() {
	if t != nil {
		var ctx context.Context
		ctx, t.stop = context.WithCancel(context.Background())
		t.reader.Go(func() { t.verifier.Run(ctx) })
	}
}

func (t *tokens) close() {
	if t != nil {
		t.stop()
		t.reader.Wait()
	}
}

// TokenKeys returns why the keys of users' tokens cannot be read, or nil. usable reports whether tokens are still
// verified, by the keys of an earlier read.
func (p *Proxy) TokenKeys() (usable bool, err error) {
	if p.tokens == nil {
		return true, nil
	}
	return p.tokens.verifier.HasKeys(), p.tokens.verifier.KeysErr()
}

// withBearer returns the request to verify, which has the token of Config.TokenHeader in Authorization. If the client has
// sent different tokens, it has them all, and the verifier refuses it.
func (t *tokens) withBearer(r *http.Request) *http.Request {
	sent := r.Header.Values(t.header)
	if strings.Join(sent, "") == "" {
		return r
	}
	all := slices.Clone(r.Header["Authorization"])
	for _, token := range sent {
		all = append(all, "Bearer "+strings.TrimPrefix(token, "Bearer "))
	}
	r = r.WithContext(r.Context()) // a copy, since the service gets the header as it was sent
	r.Header = http.Header{"Authorization": slices.Compact(all)}
	return r
}

// requires reports whether a request needs a valid token. A dry run forwards ambiguous paths, which the service may read as
// any route.
func (t *tokens) requires(r *http.Request) bool {
	if t.dryRun && len(t.required) > 0 && hasAmbiguousPath(r) {
		return true
	}
	return t.required.match(r) && !usertoken.IsPreflight(r.Method, r.Header, r.ContentLength != 0)
}

// claims returns the claims of a request's token, which are nil unless it is valid. t may be nil.
func (t *tokens) claims(r *http.Request) (httpsource.Claims, *refusal) {
	if t == nil {
		return nil, nil
	}
	required := t.requires(r)
	if !required && !t.hasClaim {
		return nil, nil
	}
	claims, fault := t.verifier.Verify(t.withBearer(r))
	allInvalid := t.invalid.Add(fault)
	if allInvalid {
		t.log.Warn("the tokens of users are all invalid: compare the --jwt flags with the issuer's settings", "reason", fault.String())
	}
	switch {
	case fault == usertoken.Valid:
		return claims, nil
	case fault == usertoken.Repeated:
		return nil, &refusal{malformed, func(w http.ResponseWriter) { writeMalformed(w, httpsource.RepeatedToken) }}
	case required:
		return nil, &refusal{denied, func(w http.ResponseWriter) { usertoken.Refuse(w, fault, 0) }}
	}
	return nil, nil
}

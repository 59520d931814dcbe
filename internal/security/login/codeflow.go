package login

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/time/rate"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/security/jwks"
)

// SessionLife is how long a login to the dashboard lasts. Its ID token is accepted for that long after it has
// expired, because providers issue ID tokens for as little as five minutes.
const SessionLife = 12 * time.Hour

// Anybody can ask a node to redeem a code, so its calls of the token endpoint are bounded.
const (
	redeemRate    = 10 // a second
	redeemBurst   = 50
	redeemTimeout = 10 * time.Second
)

// A CodeFlow logs people in through the provider, by the authorization code flow with PKCE. It stores nothing about
// a login, so one node can finish what another began.
type CodeFlow struct {
	tokens  *tokens
	redeems *rate.Limiter
}

// An Attempt is a login that has begun. The caller keeps it secret, and binds it to the browser.
type Attempt struct{ State, Nonce, Verifier, RedirectURL string }

// NewCodeFlow returns the flow of an Authenticator's provider, or nil if no client id is set.
func NewCodeFlow(a *Authenticator) *CodeFlow {
	if a.tokens == nil || a.cfg.OIDC.ClientID == "" {
		return nil
	}
	return &CodeFlow{a.tokens, rate.NewLimiter(redeemRate, redeemBurst)}
}

// Host returns the provider's host name.
func (f *CodeFlow) Host() string {
	u, _ := url.Parse(f.tokens.cfg.Issuer) // CheckIssuer has parsed it
	return u.Hostname()
}

func (f *CodeFlow) client(ctx context.Context, redirectURL string) (*oauth2.Config, error) {
	cfg, found := &f.tokens.cfg, f.tokens.provider.discover(ctx)
	if found == nil {
		return nil, errors.New("this node cannot reach the OpenID provider, and its log says why: try again")
	}
	if u, err := url.Parse(found.Authorize); err != nil || (u.Scheme != "https" && !jwks.PlainOnLoopback(u)) {
		return nil, errors.New("the OpenID provider has no authorization_endpoint with https, so people cannot log in through it")
	}
	scopes := cfg.scopes(found.Scopes)
	endpoint := oauth2.Endpoint{AuthURL: found.Authorize, TokenURL: found.Token}
	if cfg.ClientSecretFile == "" {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{ClientID: cfg.ClientID, Endpoint: endpoint, RedirectURL: redirectURL, Scopes: scopes}, nil
}

// scopes returns the scopes to ask for, given those that the provider offers.
func (o *OIDC) scopes(offered []string) []string {
	scopes := []string{"openid"}
	if o.Scopes != "" {
		own := strings.Fields(strings.ReplaceAll(o.Scopes, ",", " "))
		return append(scopes, slices.DeleteFunc(own, func(scope string) bool { return scope == "openid" })...)
	}
	claims := append(slices.Clip(o.Grants.claims()), o.RolesClaim, "profile")
	if slices.Contains(claims, "hd") { // Google sends it with the scope email
		claims = append(claims, "email")
	}
	for _, scope := range []string{"profile", "email", "groups"} { // some providers refuse a scope that they do not know
		if slices.Contains(claims, scope) && slices.Contains(offered, scope) {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// Begin returns a new attempt, and the provider's address that the browser is to open.
func (f *CodeFlow) Begin(ctx context.Context, redirectURL string) (Attempt, string, error) {
	client, err := f.client(ctx, redirectURL)
	if err != nil {
		return Attempt{}, "", err
	}
	a := Attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), RedirectURL: redirectURL}
	return a, client.AuthCodeURL(a.State, oauth2.S256ChallengeOption(a.Verifier), oauth2.SetAuthURLParam("nonce", a.Nonce)), nil
}

// Finish takes the query with which the provider has sent the browser back, and returns the verified ID token.
// Its errors are for the person who logs in.
func (f *CodeFlow) Finish(ctx context.Context, a Attempt, answer url.Values) (string, error) {
	switch {
	case a.State == "" || answer.Get("state") != a.State:
		return "", errors.New("this login took too long, or was begun in another browser or tab: log in again")
	case answer.Has("error"):
		return "", fmt.Errorf("the provider refused the login: %.64s %.300s", answer.Get("error"), answer.Get("error_description"))
	case !f.redeems.Allow():
		return "", errors.New("this node has too many logins at once: try again")
	}
	token, err := f.redeem(ctx, a, answer.Get("code"))
	if err != nil {
		return "", err
	}
	switch v, bad := f.tokens.verify(ctx, token, true); {
	case bad != nil:
		return "", bad
	case v.nonce != a.Nonce:
		return "", errors.New("the provider's ID token has the nonce of another login: log in again")
	case !f.tokens.now().Add(SessionLife).Before(v.expires):
		return "", errors.New("the provider's ID token has expired already: compare the clocks of the provider and this node")
	}
	return token, nil
}

// redeem exchanges a code for an ID token.
func (f *CodeFlow) redeem(ctx context.Context, a Attempt, code string) (string, error) {
	p := f.tokens.provider
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, oauth2.HTTPClient, p.client), redeemTimeout)
	defer cancel()
	client, err := f.client(ctx, a.RedirectURL)
	if err != nil {
		return "", err
	}
	var got *oauth2.Token
	if client.ClientSecret, err = jwks.ReadSecret(f.tokens.cfg.ClientSecretFile); err == nil {
		got, err = client.Exchange(ctx, code, oauth2.VerifierOption(a.Verifier))
	}
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok && refusal.ErrorCode != "" {
		return "", fmt.Errorf("the provider issued no token: %.64s %.300s", refusal.ErrorCode, refusal.ErrorDescription)
	} else if err != nil {
		p.log.Warn("a login through the OpenID provider failed", "issuer", p.issuer, "err", fmt.Sprintf("%.300s", err.Error()),
			condition.Every(time.Minute))
		return "", errors.New("this node got no token from the provider, and its log says why: try again")
	}
	token, _ := got.Extra("id_token").(string)
	if token == "" || len(token) > maxToken {
		return "", fmt.Errorf("the provider's ID token has %d bytes: it must have 1 to %d", len(token), maxToken)
	}
	return token, nil
}

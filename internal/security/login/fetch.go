package login

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/weir-io/weir/internal/base/loopback"
)

// The bounds of what a provider sends.
const (
	maxBody   = 1 << 20  // bytes
	maxHeader = 64 << 10 // bytes
	maxKeys   = 100
)

// CheckIssuer returns why a URL cannot be that of an OpenID provider. It does not repeat the URL, which may
// hold a password.
func CheckIssuer(issuer string) error {
	u, err := url.Parse(issuer)
	switch {
	case err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return errors.New("it is not a URL without user, query and fragment: give the iss of the tokens, like https://id.example.com/realms/main")
	case u.Scheme != "https" && !plainOnLoopback(u):
		return errors.New("anybody on the way could forge the provider's keys: give an https URL, or http on loopback")
	}
	return nil
}

func plainOnLoopback(u *url.URL) bool { return u.Scheme == "http" && loopback.Host(u.Hostname()) }

// A transport bounds a provider's answers, and keeps redirects and the URL of the keys to https.
type transport struct {
	next  http.RoundTripper
	plain bool // the issuer is http on loopback, and so may these be
}

// newClient returns a client that keeps no connection open.
func newClient(issuer string) *http.Client {
	u, err := url.Parse(issuer)
	next := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader}
	return &http.Client{Transport: transport{next, err == nil && plainOnLoopback(u)}}
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if allowed := r.URL.Scheme == "https" || t.plain && plainOnLoopback(r.URL); !allowed {
		return nil, errors.New("the URL is not https")
	}
	resp, err := t.next.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxBody)
	}
	return resp, err
}

// fetchKeys discovers where a provider has its keys, and returns those that can verify a signature.
func fetchKeys(ctx context.Context, client *http.Client, issuer string) ([]jose.JSONWebKey, error) {
	var discovered struct {
		Keys string `json:"jwks_uri"`
	}
	p, err := oidc.NewProvider(oidc.ClientContext(ctx, client), issuer)
	if err == nil {
		err = p.Claims(&discovered)
	}
	if err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := getJSON(ctx, client, discovered.Keys, &set); err != nil {
		return nil, fmt.Errorf("read jwks_uri: %w", err)
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys[:min(len(set.Keys), maxKeys)] {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) == nil && key.IsPublic() && key.Use != "enc" { // a key of an unknown type spoils no other
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func getJSON(ctx context.Context, client *http.Client, from string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Cache-Control", "no-cache")
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}

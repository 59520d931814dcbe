package login

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/weir-io/weir/internal/base/loopback"
	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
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
func newClient(issuer string, roots *x509.CertPool) *http.Client {
	u, err := url.Parse(issuer)
	next := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader,
		TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
	}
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

// A discovery is a provider's description of itself.
type discovery struct {
	Issuer    string   `json:"issuer"`
	Keys      string   `json:"jwks_uri"`
	Authorize string   `json:"authorization_endpoint"`
	Token     string   `json:"token_endpoint"`
	Scopes    []string `json:"scopes_supported"`
}

// ReadSecret returns the token or secret in a file, or "" if path is empty. It is called for each use, because
// Kubernetes replaces such files.
func ReadSecret(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	if filepoll.Irregular(path) {
		return "", fmt.Errorf("%s is not a regular file", path)
	}
	text, err := smallfile.Read(path)
	secret := strings.TrimSpace(string(filetext.Decode(text)))
	if err == nil && (secret == "" || strings.Contains(secret, "\n")) {
		return "", fmt.Errorf("%s must have the secret alone, in one line", path)
	}
	return secret, err
}

// fetch returns the provider's keys that can verify a signature, and its discovery document.
func (p *provider) fetch(ctx context.Context) ([]jose.JSONWebKey, *discovery, error) {
	bearer, err := ReadSecret(p.tokenFile)
	if err != nil {
		return nil, nil, fmt.Errorf("oidc_token_file: %w", err)
	}
	found, from := &discovery{}, strings.TrimSuffix(p.issuer, "/")+"/.well-known/openid-configuration"
	if err := getJSON(ctx, p.client, from, bearer, found); err != nil {
		return nil, nil, fmt.Errorf("discovery: %w", err)
	}
	if found.Issuer != p.issuer {
		return nil, nil, fmt.Errorf("discovery: the provider calls itself %q: oidc_issuer must be exactly that", found.Issuer)
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := getJSON(ctx, p.client, found.Keys, bearer, &set); err != nil {
		return nil, nil, fmt.Errorf("read jwks_uri: %w", err)
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys[:min(len(set.Keys), maxKeys)] {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) == nil && key.IsPublic() && key.Use != "enc" { // a key of an unknown type spoils no other
			keys = append(keys, key)
		}
	}
	return keys, found, nil
}

func getJSON(ctx context.Context, client *http.Client, from, bearer string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Cache-Control", "no-cache")
	if bearer != "" {
		req.Header.Set("Authorization", "Bearer "+bearer)
	}
	resp, err := client.Do(req)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return fmt.Errorf("add the provider's CA to extra_ca: %w", err)
	}
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		return fmt.Errorf("status %d: give a token that the provider accepts in oidc_token_file", resp.StatusCode)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}

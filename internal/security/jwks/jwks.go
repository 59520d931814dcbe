// Package jwks reads the public keys of an issuer of JWTs, and finds claims in its tokens. The login of callers and the
// tokens of end users share it.
//
// It keeps no keys and starts no goroutine. All functions are safe for concurrent use.
package jwks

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
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
)

// The bounds of what a provider sends.
const (
	maxBody   = 1 << 20  // bytes
	maxHeader = 64 << 10 // bytes
)

// Algorithms are those that a token may be signed with. All are asymmetric, whatever the provider announces.
var Algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// CheckIssuer returns why a URL cannot be that of an OpenID provider. It does not repeat the URL, which may
// hold a password.
func CheckIssuer(issuer string) error {
	u, err := url.Parse(issuer)
	switch {
	case err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return errors.New("it is not a URL without user, query and fragment: give the iss of the tokens, like https://id.example.com/realms/main")
	case u.Scheme != "https" && !PlainOnLoopback(u):
		return errors.New("anybody on the way could forge the provider's keys: give an https URL, or http on loopback")
	}
	return nil
}

// PlainOnLoopback reports whether a URL is http, and names this machine.
func PlainOnLoopback(u *url.URL) bool { return u.Scheme == "http" && loopback.Host(u.Hostname()) }

// A transport bounds a provider's answers, and keeps redirects and the URL of the keys to https.
type transport struct {
	next  http.RoundTripper
	plain bool // the issuer is http on loopback, and so may these be
}

// NewClient returns a client that keeps no connection open.
func NewClient(issuer string, roots *x509.CertPool) *http.Client {
	u, err := url.Parse(issuer)
	next := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader,
		DialContext: netstack.Dialer(), TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
	}
	return &http.Client{Transport: transport{next, err == nil && PlainOnLoopback(u)}}
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if allowed := r.URL.Scheme == "https" || (t.plain && PlainOnLoopback(r.URL)); !allowed {
		return nil, errors.New("the URL is not https")
	}
	resp, err := t.next.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxBody)
	}
	return resp, err
}

// A Discovery is a provider's description of itself.
type Discovery struct {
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

// A Reader reads what a provider publishes.
type Reader struct {
	Client *http.Client // see [NewClient]
	// Bearer is the token that is sent to the provider, or empty for none.
	Bearer string
	// IssuerSetting, CASetting and BearerSetting name what an operator can correct. The last two may be empty.
	IssuerSetting, CASetting, BearerSetting string
}

// Discover returns the discovery document of an issuer.
func (r Reader) Discover(ctx context.Context, issuer string) (*Discovery, error) {
	found := &Discovery{}
	if err := r.getJSON(ctx, strings.TrimSuffix(issuer, "/")+"/.well-known/openid-configuration", found); err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	if strings.Contains(found.Issuer, "{tenantid}") { // as at /common of Microsoft Entra
		return nil, fmt.Errorf("discovery: each tenant of this provider is an issuer of its own: %s must be %q with the id of one tenant",
			r.IssuerSetting, found.Issuer)
	}
	if found.Issuer != issuer {
		return nil, fmt.Errorf("discovery: the provider calls itself %q: %s must be exactly that", found.Issuer, r.IssuerSetting)
	}
	return found, nil
}

// Keys is [Parse] for the key set at a URL.
func (r Reader) Keys(ctx context.Context, from string) ([]jose.JSONWebKey, error) {
	var text json.RawMessage
	if err := r.getJSON(ctx, from, &text); err != nil {
		return nil, err
	}
	return Parse(text)
}

// Parse returns those keys of a key set that are public and can verify a signature.
func Parse(text []byte) ([]jose.JSONWebKey, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(text, &set); err != nil || set.Keys == nil {
		return nil, errors.New(`it is not a JSON Web Key Set, which has the form {"keys": [...]}`)
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) == nil && key.IsPublic() && key.Use != "enc" { // a key of an unknown type spoils no other
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func (r Reader) getJSON(ctx context.Context, from string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, from, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Cache-Control", "no-cache")
	if r.Bearer != "" {
		req.Header.Set("Authorization", "Bearer "+r.Bearer)
	}
	resp, err := r.Client.Do(req)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown && r.CASetting != "" {
		return fmt.Errorf("add the provider's CA to %s: %w", r.CASetting, err)
	}
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	refused := resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden
	if refused && r.BearerSetting != "" {
		return fmt.Errorf("status %d: give a token that the provider accepts in %s", resp.StatusCode, r.BearerSetting)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}

// Package oidctest is an OpenID provider for tests. It has one user, and insists on PKCE.
package oidctest

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"

	"github.com/weir-io/weir/internal/test/bubble"
)

// Claims are those of a token.
type Claims = map[string]any

// A Provider is a server that the test starts with Start or StartTLS, after it has set the fields.
type Provider struct {
	*httptest.Server
	User         Claims // of the person who logs in
	ClientSecret string // "" = the client is public
	Bearer       string // that readers of the discovery document and the keys must show; "" = none

	t     testing.TB
	key   ed25519.PrivateKey
	codes sync.Map // the query of each authorization request, by its code
}

// New returns a provider that ends with the test.
func New(t testing.TB) *Provider {
	mux := http.NewServeMux()
	public, private, _ := ed25519.GenerateKey(nil) // the system's randomness does not fail
	p := &Provider{Server: bubble.NewUnstartedServer(mux), t: t, key: private}
	t.Cleanup(p.Close)
	mux.HandleFunc("GET /.well-known/", func(w http.ResponseWriter, r *http.Request) { // one document serves as both
		if p.Bearer != "" && r.Header.Get("Authorization") != "Bearer "+p.Bearer {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		answer(w, http.StatusOK, Claims{
			"issuer": p.URL, "jwks_uri": p.URL + "/.well-known/keys", "authorization_endpoint": p.URL + "/authorize",
			"token_endpoint": p.URL + "/token", "scopes_supported": []string{"openid", "email", "groups"},
			"keys": []jose.JSONWebKey{{Key: public}},
		})
	})
	mux.HandleFunc("GET /authorize", func(w http.ResponseWriter, r *http.Request) {
		const page = `<!doctype html><link rel="icon" href="data:,"><a data-test="consent" href="%s">Allow</a>`
		_, _ = fmt.Fprintf(w, page, html.EscapeString(p.Consent(r.URL.Query())))
	})
	mux.HandleFunc("POST /token", p.redeem)
	return p
}

func answer(w http.ResponseWriter, status int, body Claims) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client sees an error
}

// Token returns a token for the audience weir. Later claims replace earlier ones.
func (p *Provider) Token(claims ...Claims) (token string) {
	all := Claims{"iss": p.URL, "aud": "weir", "sub": "ann", "exp": time.Now().Add(time.Hour).Unix()}
	for _, c := range claims {
		maps.Copy(all, c)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: p.key}, nil)
	if err == nil {
		token, err = jwt.Signed(signer).Claims(all).Serialize()
	}
	if err != nil {
		p.t.Error(err)
	}
	return token
}

// Consent grants an authorization request, and returns where the browser goes next.
func (p *Provider) Consent(request url.Values) string {
	code := rand.Text()
	p.codes.Store(code, request)
	return request.Get("redirect_uri") + "?" + url.Values{"code": {code}, "state": {request.Get("state")}}.Encode()
}

func (p *Provider) redeem(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 1<<20)
	stored, _ := p.codes.LoadAndDelete(r.PostFormValue("code"))
	request, _ := stored.(url.Values)
	_, secret, _ := r.BasicAuth()
	if secret != p.ClientSecret || request.Get("redirect_uri") != r.PostFormValue("redirect_uri") ||
		request.Get("code_challenge") != oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier")) {
		answer(w, http.StatusBadRequest, Claims{"error": "invalid_grant"})
		return
	}
	token := p.Token(p.User, Claims{"aud": request.Get("client_id"), "nonce": request.Get("nonce")})
	answer(w, http.StatusOK, Claims{"access_token": "opaque", "token_type": "Bearer", "id_token": token})
}

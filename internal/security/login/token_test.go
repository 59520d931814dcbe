package login

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/security/jwks"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
)

// An issuer is a small OpenID provider, and a node's Authenticator that trusts it.
type issuer struct {
	*Authenticator
	t       *testing.T
	url     string
	clock   handClock
	key     atomic.Pointer[jose.JSONWebKey]
	answer  atomic.Pointer[http.HandlerFunc] // in place of the keys
	fetches atomic.Int32
}

func newIssuer(t *testing.T, claim string) *issuer {
	i := &issuer{t: t}
	i.key.Store(newKey(t, "first"))
	mux := http.NewServeMux()
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(claims{"issuer": i.url, "jwks_uri": i.url + "/keys", "id_token_signing_alg_values_supported": []string{"HS256", "none"}})
	})
	mux.HandleFunc("/keys", func(w http.ResponseWriter, r *http.Request) {
		i.fetches.Add(1)
		if answer := i.answer.Load(); answer != nil {
			(*answer)(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(claims{"keys": []any{claims{"kty": "future"}, sharedKey, i.key.Load().Public()}})
	})
	server := bubble.NewServer(mux)
	t.Cleanup(server.Close)
	i.url = server.URL
	i.Authenticator = New(Config{OIDC: OIDC{Issuer: i.url, Audience: "weir", RolesClaim: claim}, Clock: &i.clock})
	return i
}

// sharedKey is a symmetric key that the issuer publishes.
var sharedKey = &jose.JSONWebKey{KeyID: "shared", Algorithm: "HS256", Key: []byte("0123456789abcdef0123456789abcdef")}

func newKey(t *testing.T, id string) *jose.JSONWebKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &jose.JSONWebKey{KeyID: id, Algorithm: "ES256", Key: key}
}

// signed returns a token of ann, with some claims in place of good ones.
func (i *issuer) signed(key *jose.JSONWebKey, other claims) string {
	all := claims{"iss": i.url, "aud": "weir", "sub": "ann", "exp": epoch.Add(time.Hour).Unix(), "jti": rand.Text()}
	maps.Copy(all, other)
	payload, _ := json.Marshal(all)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil)
	if err != nil {
		i.t.Fatal(err)
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		i.t.Fatal(err)
	}
	token, _ := signed.CompactSerialize()
	return token
}

func (i *issuer) token(other claims) string { return i.signed(i.key.Load(), other) }

const ann = "oidc:ann oidc:ann"

func (i *issuer) want(what, token, want string) {
	i.t.Helper()
	if got := outcome(i.Authenticate(i.t.Context(), auth.Credentials{Bearer: token})); got != want {
		i.t.Errorf("%s: %s, want %s", what, got, want)
	}
}

func TestTokens(t *testing.T) { bubble.Run(t, testTokens) }

func testTokens(t *testing.T) {
	i := newIssuer(t, "")
	good := i.token(nil)
	parts := strings.Split(good, ".")
	i.want("a good token", good, ann)
	i.want("a verified address", i.token(claims{"email": "ann@example.com", "email_verified": true}), "oidc:ann@example.com oidc:ann")
	i.want("another address", i.token(claims{"email": "ann@example.com"}), ann)
	i.want("several audiences", i.token(claims{"aud": []string{"mail", "weir"}}), ann)
	i.want("another audience", i.token(claims{"aud": "mail"}), "unknown")
	i.want("another issuer", i.token(claims{"iss": i.url + "/other"}), "unknown")
	i.want("expired", i.token(claims{"exp": epoch.Unix() - 1}), "expired")
	i.want("no exp", i.token(claims{"exp": 0}), "expired")
	i.want("not valid yet", i.token(claims{"nbf": epoch.Add(time.Hour).Unix()}), "unknown")
	i.want("no subject", i.token(claims{"sub": ""}), "malformed")
	i.want("a subject of two lines", i.token(claims{"sub": "a\nb"}), "malformed")
	i.want("another key", i.signed(newKey(t, "first"), nil), "unknown")
	i.want("expired, by another key", i.signed(newKey(t, "first"), claims{"exp": 1}), "unknown")
	i.want("another payload", parts[0]+"."+strings.Split(i.token(nil), ".")[1]+"."+parts[2], "unknown")
	i.want("alg none", base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`))+"."+parts[1]+".", "malformed")
	i.want("HS256", i.signed(sharedKey, nil), "malformed")
	i.want("too long", i.token(claims{"pad": strings.Repeat("x", maxToken)}), "malformed")
	i.want("no token", "hello", "malformed")
	for token, want := range map[string]string{good: ann, i.token(nil): "unavailable"} {
		if got := outcome(i.Authenticate(t.Context(), auth.Credentials{Bearer: token, Throttled: true})); got != want {
			t.Errorf("throttled: %s, want %s", got, want)
		}
	}
	i.clock.pass(time.Hour)
	i.want("a token that expired since it was seen", good, "expired")
}

func TestRolesAndDomainsOfTokens(t *testing.T) { bubble.Run(t, testRolesAndDomainsOfTokens) }

func testRolesAndDomainsOfTokens(t *testing.T) {
	for _, tt := range []struct {
		claim string
		has   claims
		want  string
	}{
		{"", claims{"roles": []any{"reader", 7, "offline_access", "limiter"}}, "[limiter reader] [*]"},
		{"", claims{"groups": []any{"admin"}}, "[] [*]"},
		{"scope", claims{"scope": "openid operator domain:shop Domain:a:b domain:shop"}, "[operator] [a:b shop]"},
		{"realm_access.roles", claims{"realm_access": claims{"roles": []any{"admin"}}}, "[admin] [*]"},
		{"https://a.example/roles", claims{"https://a.example/roles": []any{"auditor"}}, "[auditor] [*]"},
		{"", claims{"roles": []any{"admin", "domain:my shop"}}, "malformed"},
		{"", claims{"roles": "admin domain: shop"}, "malformed"},
		{"", claims{"roles": "Billing Admin"}, "[] [*]"},
		{"", claims{"roles": "billing admin"}, "[] [*]"},
		{"", claims{"roles": "reader Limiter offline_access"}, "[limiter reader] [*]"},
		{"", claims{"roles": "reader other domain:shop"}, "[reader] [shop]"},
		{"scp", claims{"scp": "User.Read reader"}, "[reader] [*]"},
		{"", claims{"roles": []any{"reader", "Domain Users"}}, "[reader] [*]"},
		{"", claims{"roles": []any{"reader", "/domain:shop"}}, "malformed"},
		{"", claims{"roles": []any{"reader", " domain:shop"}}, "malformed"},
		{"", claims{"roles": []any{"reader", "domains:shop"}}, "malformed"},
		{"", claims{"roles": []any{"reader", "Domain = shop"}}, "malformed"},
		{"", claims{"roles": []any{"reader", "/domain/shop"}}, "malformed"},
		{"", claims{"roles": []any{"reader", claims{"domain": "shop"}}}, "malformed"},
		{"", claims{"roles": []any{"reader", "domain:blog", "/domain:shop"}}, "[reader] [blog]"},
		{"", claims{"roles": claims{"reader": claims{"4711": "shop.example"}, "admin": false}}, "[reader] [*]"},
		{"access.weir.example.roles", claims{"access": claims{"weir.example": claims{"roles": []any{"reader"}}}}, "[reader] [*]"},
	} {
		i := newIssuer(t, tt.claim)
		c, bad := i.Authenticate(t.Context(), auth.Credentials{Bearer: i.token(tt.has)})
		got := fmt.Sprint(c.Roles.Names(), c.Scope)
		if bad != nil {
			got = string(bad.Reason)
		}
		if got != tt.want {
			t.Errorf("claim %q of %v: %s, want %s", tt.claim, tt.has, got, tt.want)
		}
	}
}

func TestTheProviderRotatesItsKey(t *testing.T) { bubble.Run(t, testTheProviderRotatesItsKey) }

func testTheProviderRotatesItsKey(t *testing.T) {
	i := newIssuer(t, "")
	var all sync.WaitGroup
	for range 20 {
		token := i.token(nil)
		all.Go(func() { i.want("one of many at once", token, ann) })
	}
	all.Wait()
	if n := i.fetches.Load(); n != 1 {
		t.Errorf("%d fetches for the first tokens, want 1", n)
	}
	first := i.key.Swap(newKey(t, "second"))
	i.want("the new key", i.token(nil), ann)
	for range 50 {
		i.want("the old key", i.signed(first, nil), "unknown")
	}
	if n := i.fetches.Load(); n != fetchBurst {
		t.Errorf("%d fetches after many bad tokens, want %d", n, fetchBurst)
	}
	second := i.key.Swap(newKey(t, "third"))
	i.clock.pass(keysAge)
	i.want("a key that was withdrawn", i.signed(second, nil), "unknown")
}

func TestTheProviderFails(t *testing.T) { bubble.Run(t, testTheProviderFails) }

func testTheProviderFails(t *testing.T) {
	for name, answer := range map[string]http.HandlerFunc{
		"an error": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
		"too much": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprintf(w, `{"keys":[],"pad":"%s"}`, strings.Repeat("x", 1<<20))
		},
	} {
		i := newIssuer(t, "")
		i.answer.Store(&answer)
		for range 10 {
			i.want(name+" from the start", i.token(nil), "unavailable")
		}
		if n := i.fetches.Load(); n != fetchBurst {
			t.Errorf("%s: %d fetches, want %d", name, n, fetchBurst)
		}
		i.answer.Store(nil)
		i.clock.pass(fetchEvery)
		i.want("after "+name, i.token(nil), ann)
		i.answer.Store(&answer)
		i.clock.pass(keysAge)
		i.want(name+" with a known key", i.token(nil), ann)
		i.want(name+" with a new key", i.signed(newKey(t, "new"), nil), "unavailable")
	}
}

func TestKeysAreNotReadInTheClear(t *testing.T) {
	i := newIssuer(t, "")
	if _, err := (jwks.Reader{Client: jwks.NewClient("https://127.0.0.1", nil)}).Keys(t.Context(), i.url+"/keys"); !errtest.Contains(err, "is not https") || i.fetches.Load() != 0 {
		t.Errorf("an https issuer's keys were read by http: %v", err)
	}
	for issuer, ok := range map[string]bool{
		"https://id.example.com/realms/a": true, "http://127.0.0.1:8080": true, "http://[::1]/": true, "http://localhost": true,
		"http://id.example.com": false, "http://localhost.example.com": false, "id.example.com": false, "https://u:p@id.example.com": false,
	} {
		if err := jwks.CheckIssuer(issuer); !errtest.ContainsIf(!ok, err, "give an https URL", "give the iss") {
			t.Errorf("CheckIssuer(%s) = %v", issuer, err)
		}
	}
}

func TestRememberedTokensAreBounded(t *testing.T) {
	all := newTokens(Config{Clock: &handClock{}})
	for n := range 2 * maxTokens {
		all.remember([32]byte{byte(n), byte(n >> 8)}, verified{expires: epoch.Add(time.Hour)})
	}
	if n := len(all.seen); n > maxTokens || n < maxTokens/2 {
		t.Errorf("%d tokens are remembered, want up to %d", n, maxTokens)
	}
}

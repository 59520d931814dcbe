package usertoken

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/oidctest"
	"github.com/weir-io/weir/internal/test/poll"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

const (
	issuer = "https://id.example"
	secret = "0123456789abcdef0123456789abcdef"
)

func newKey(id string) jose.JSONWebKey {
	_, private, _ := ed25519.GenerateKey(nil)
	return jose.JSONWebKey{Key: private, KeyID: id, Algorithm: "EdDSA"}
}

// sign returns a token of ann, with some claims in place of good ones.
func sign(t testing.TB, key jose.JSONWebKey, other Claims) string {
	t.Helper()
	all := map[string]any{"iss": issuer, "aud": "shop", "sub": "ann", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, other)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(all).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func file(t testing.TB, text string) string {
	path := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func publish(keys ...jose.JSONWebKey) string {
	var set jose.JSONWebKeySet
	for _, k := range keys {
		set.Keys = append(set.Keys, k.Public())
	}
	text, _ := json.Marshal(set)
	return string(text)
}

func open(t testing.TB, cfg Config) *Verifier {
	t.Helper()
	v, err := New(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func run(t testing.TB, v *Verifier) {
	var wg sync.WaitGroup
	ctx := t.Context()
	wg.Go(func() { v.Run(ctx) })
	t.Cleanup(wg.Wait)
}

func request(fields ...string) *http.Request {
	return &http.Request{Header: http.Header{"Authorization": fields}}
}

func want(t *testing.T, v *Verifier, what, token string, fault Fault) {
	t.Helper()
	if claims, got := v.Verify(request("Bearer " + token)); got != fault || (claims.Text("sub") == "ann") != (fault == Valid) {
		t.Errorf("%s: got %s with %v, want %s", what, got, claims, fault)
	}
}

func TestVerify(t *testing.T) { synctest.Test(t, testVerify) }

func testVerify(t *testing.T) {
	rsaKey, _ := rsa.GenerateKey(rand.Reader, 2048)
	curveKey, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	key, byRSA := newKey("a"), jose.JSONWebKey{Key: rsaKey, KeyID: "r", Algorithm: "RS256"}
	byCurve := jose.JSONWebKey{Key: curveKey, KeyID: "e", Algorithm: "ES256"}
	v := open(t, Config{Issuer: issuer, Audience: "shop", Keys: file(t, "\ufeff"+publish(byRSA, byCurve, key))})
	run(t, v)
	good, bobs := strings.Split(sign(t, key, nil), "."), strings.Split(sign(t, key, Claims{"sub": "bob"}), ".")
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + good[1] + "."
	publicAsSecret := jose.JSONWebKey{Key: []byte(key.Public().Key.(ed25519.PublicKey)), KeyID: "a", Algorithm: "HS256"}
	counts := map[Fault]uint64{}
	for _, c := range []struct {
		what, token string
		want        Fault
	}{
		{"EdDSA", sign(t, key, nil), Valid},
		{"RS256", sign(t, byRSA, nil), Valid},
		{"ES256", sign(t, byCurve, nil), Valid},
		{"no kid", sign(t, jose.JSONWebKey{Key: key.Key, Algorithm: "EdDSA"}, nil), Valid},
		{"two audiences", sign(t, key, Claims{"aud": []string{"mail", "shop"}}), Valid},
		{"exp beyond an int64", sign(t, key, Claims{"exp": 1e30}), Valid},
		{"another audience", sign(t, key, Claims{"aud": "mail"}), Audience},
		{"an object as audience", sign(t, key, Claims{"aud": []any{Claims{}}}), Audience},
		{"another issuer", sign(t, key, Claims{"iss": issuer + "/"}), Issuer},
		{"expired", sign(t, key, Claims{"exp": time.Now().Unix() - 1}), Expired},
		{"no exp", sign(t, key, Claims{"exp": nil}), Malformed},
		{"early", sign(t, key, Claims{"nbf": time.Now().Add(time.Hour).Unix()}), Early},
		{"too long", sign(t, key, Claims{"pad": strings.Repeat("x", maxToken)}), Malformed},
		{"opaque", "abc", Malformed},
		{"unsigned", unsigned, Algorithm},
		{"the public key as a secret", sign(t, publicAsSecret, nil), Algorithm},
		{"another key under a known id", sign(t, newKey("a"), nil), Signature},
		{"the signature of another token", good[0] + "." + good[1] + "." + bobs[2], Signature},
	} {
		want(t, v, c.what, c.token, c.want)
		want(t, v, c.what+", again", c.token, c.want)
		counts[c.want] += 2
	}
	for fault, n := range counts {
		if got := v.Faults()[fault.String()]; fault != Valid && got != n {
			t.Errorf("%s was counted %d times, want %d", fault, got, n)
		}
	}
	token := strings.Join(good, ".")
	for fault, r := range map[Fault]*http.Request{
		Valid: request("bearer  " + token), Missing: request("Basic " + token), Repeated: request("Bearer "+token, "Bearer x"),
	} {
		if _, got := v.Verify(r); got != fault {
			t.Errorf("%.20q: got %s, want %s", r.Header["Authorization"], got, fault)
		}
	}
	synctest.Wait() // AllocsPerRun counts those of all goroutines, and Run begins with a read of the keys
	if r := request("Bearer " + token); testing.AllocsPerRun(100, func() { v.Verify(r) }) > 0 {
		t.Error("a remembered token allocates")
	}
}

func TestSharedSecret(t *testing.T) {
	v := open(t, Config{SecretFile: file(t, secret+"\r\n")})
	key := jose.JSONWebKey{Key: []byte(secret), Algorithm: "HS256", KeyID: "any"}
	want(t, v, "no issuer and audience", sign(t, key, Claims{"iss": nil, "aud": nil}), Valid)
	want(t, v, "a private key", sign(t, newKey(""), nil), Algorithm)
	key.Key = []byte(secret + "!")
	want(t, v, "another secret", sign(t, key, nil), Signature)
}

func TestClaimsAsText(t *testing.T) {
	var claims Claims
	const payload = `{"id":12345678901234567890,"a":{"b":{"c":"x"}},"https://a.example/plan":"gold","on":true,"one":["y"],"two":[1,2]}`
	if !decode(base64.RawURLEncoding.EncodeToString([]byte(payload)), &claims) {
		t.Fatal("the payload cannot be read")
	}
	for name, want := range map[string]string{
		"id": "12345678901234567890", "a.b.c": "x", "https://a.example/plan": "gold", "on": "true", "one": "y",
		"two": "", "a": "", "a.c": "",
	} {
		if got := claims.Text(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestBadSettings(t *testing.T) {
	for want, cfg := range map[string]Config{
		"issuer is missing":      {Audience: "shop"},
		"audience is missing":    {Issuer: issuer},
		"forge the provider's":   {Issuer: "http://id.example", Audience: "shop"},
		"forge the keys":         {Issuer: issuer, Audience: "shop", Keys: "http://id.example/keys"},
		"give the value":         {SecretFile: "b", AudienceClaim: "client_id"},
		"give one of them":       {Keys: "a", SecretFile: "b"},
		"at least 32 bytes":      {SecretFile: file(t, "secret")},
		"not a JSON Web Key Set": {Issuer: issuer, Audience: "shop", Keys: file(t, "-----BEGIN PUBLIC KEY-----")},
		"no public key":          {Issuer: issuer, Audience: "shop", Keys: file(t, `{"keys":[{"kty":"oct","k":"AAAA"}]}`)},
	} {
		if _, err := New(cfg, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", cfg, err, want)
		}
	}
}

// A server stands for a provider inside a synctest bubble, where no socket can be awaited.
type server struct {
	keys  atomic.Pointer[jose.JSONWebKey] // nil = it hangs
	reads atomic.Int64
	delay atomic.Int64 // of a response, in nanoseconds
}

func serve(t *testing.T, key *jose.JSONWebKey) (*server, *Verifier) {
	s, v := &server{}, open(t, Config{Issuer: issuer, Audience: "shop"})
	s.keys.Store(key)
	v.keys.source.read = func(ctx context.Context) ([]jose.JSONWebKey, error) {
		s.reads.Add(1)
		if key := s.keys.Load(); key != nil {
			wait(ctx, time.Duration(s.delay.Load()), nil)
			return []jose.JSONWebKey{key.Public()}, nil
		}
		wait(ctx, fetchTimeout, nil)
		return nil, errors.New("no answer")
	}
	run(t, v)
	return s, v
}

func TestRememberedTokensEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second, third := newKey("1"), newKey("2"), newKey("3")
		s, v := serve(t, &first)
		long, short := sign(t, first, nil), sign(t, first, Claims{"exp": time.Now().Unix() + 10})
		want(t, v, "at the start", long, Valid)
		want(t, v, "before its end", short, Valid)
		time.Sleep(10 * time.Second)
		want(t, v, "at its end", short, Expired)
		s.keys.Store(&second)
		time.Sleep(fetchEvery)
		want(t, v, "after its key was removed", long, UnknownKey)
		s.keys.Store(&third)
		time.Sleep(readPause + time.Second)
		want(t, v, "the first token of a new key", sign(t, third, nil), Valid)
	})
}

// A key is unknown only once a read has shown that, however slow the provider is.
func TestTokensJustAfterARotation(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			first, second := newKey("1"), newKey("2")
			s, v := serve(t, &first)
			s.delay.Store(int64(delay))
			time.Sleep(2 * time.Second)
			s.keys.Store(&second)
			rotated, foreign := sign(t, second, nil), sign(t, newKey("3"), nil)
			want(t, v, "a new key, just after a read", rotated, NoKeys)
			want(t, v, "a foreign key, just after a read", foreign, NoKeys)
			time.Sleep(readPause)
			synctest.Wait() // the slow provider answers at this instant
			want(t, v, "a new key, after the next read", rotated, Valid)
			want(t, v, "a foreign key, after the next read", foreign, UnknownKey)
		})
	}
}

func TestAudiences(t *testing.T) {
	key := newKey("a")
	keys := file(t, publish(key))
	for _, c := range []struct {
		cfg    Config
		claims Claims
		want   Fault
	}{
		{Config{Audiences: "web, ios"}, Claims{"aud": "ios"}, Valid},
		{Config{Audience: "web", Audiences: "ios"}, Claims{"aud": []string{"web"}}, Valid},
		{Config{Audiences: "web,ios,"}, Claims{"aud": ""}, Audience},
		{Config{Audience: "web,ios"}, Claims{"aud": "ios"}, Audience},
		{Config{Audience: "web"}, Claims{"aud": nil, "client_id": "web"}, Audience},
		{Config{Audience: "web", AudienceClaim: "client_id"}, Claims{"aud": nil, "client_id": "web"}, Valid},
		{Config{Audience: "web", AudienceClaim: "client_id"}, Claims{"aud": nil, "client_id": "ios"}, Audience},
		{Config{Audience: "web", AudienceClaim: "client_id"}, Claims{"aud": nil}, Audience},
		{Config{Audience: "web", AudienceClaim: "client_id"}, Claims{"aud": "mail", "client_id": "web"}, Audience},
	} {
		c.cfg.Issuer, c.cfg.Keys = issuer, keys
		want(t, open(t, c.cfg), fmt.Sprintf("%+v with %v", c.cfg, c.claims), sign(t, key, c.claims), c.want)
	}
}

func TestLargeKeySet(t *testing.T) {
	var keys []jose.JSONWebKey
	for i := range 101 {
		keys = append(keys, newKey(fmt.Sprint(i)))
	}
	v := open(t, Config{Issuer: issuer, Audience: "shop", Keys: file(t, publish(keys...))})
	want(t, v, "the last key", sign(t, keys[100], nil), Valid)
}

func TestFloodWhileTheProviderHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey("1")
		s, v := serve(t, nil)
		want(t, v, "before any keys", sign(t, key, nil), NoKeys)
		s.keys.Store(&key)
		time.Sleep(time.Minute)
		for _, hangs := range []bool{false, true} {
			if hangs {
				s.keys.Store(nil)
			}
			before, began := s.reads.Load(), time.Now()
			for i := 0; time.Since(began) < time.Minute; i++ {
				asked := time.Now()
				_, fault := v.Verify(request("Bearer " + sign(t, newKey(fmt.Sprint("x", i, hangs)), nil)))
				if fault != NoKeys && (hangs || fault != UnknownKey) {
					t.Fatalf("hangs %v: an unknown id got %s", hangs, fault)
				}
				if took := time.Since(asked); took > readWait {
					t.Fatalf("a request waited %v", took)
				}
				time.Sleep(200 * time.Millisecond)
			}
			if reads := s.reads.Load() - before; reads > int64(time.Minute/readPause)+1 || !errtest.ContainsIf(hangs, v.KeysErr(), "no answer") {
				t.Errorf("hangs %v: %d reads in a minute, and the error is %v", hangs, reads, v.KeysErr())
			}
			want(t, v, "a new token of the last key", sign(t, key, nil), Valid)
		}
	})
}

func TestKeysOfARealServer(t *testing.T) { bubble.Run(t, testKeysOfARealServer) }

func testKeysOfARealServer(t *testing.T) {
	p := oidctest.New(t)
	p.Start()
	for _, keys := range []string{"", p.URL + "/.well-known/keys"} {
		v := open(t, Config{Issuer: p.URL, Audience: "weir", Keys: keys})
		run(t, v)
		poll.Eventually(t, "the keys", v.KeysErr)
		want(t, v, "keys at "+keys, p.Token(), Valid)
	}
	tenants := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, `{"issuer":"https://id.example/{tenantid}/v2.0"}`)
	}))
	defer tenants.Close()
	if _, err := (&Config{Issuer: tenants.URL}).fetch(t.Context()); err == nil || !strings.Contains(err.Error(), "one tenant") {
		t.Errorf("got %v, want the advice to name one tenant", err)
	}
	gone := bubble.NewServer(nil)
	gone.Close()
	cfg := Config{Keys: gone.URL + "/keys?password=hidden"}
	if _, err := cfg.fetch(t.Context()); err == nil || strings.Contains(err.Error(), "hidden") {
		t.Errorf("got %v, want an error without the URL", err)
	}
}

func TestCacheIsBounded(t *testing.T) {
	var c cache
	for i := range 3 * maxCached / maxToken {
		token := fmt.Sprintf("%*d", maxToken, i)
		c.put(token, verified{expires: 1}, 0)
		c.put(token, verified{expires: 1}, 0)
		if _, ok := c.get(token); !ok || c.bytes > maxCached || c.bytes != len(c.tokens)*maxToken {
			t.Fatalf("token %d: kept %v, with %d bytes in %d tokens", i, ok, c.bytes, len(c.tokens))
		}
	}
}

// No text becomes a valid token with other claims than those that were signed.
func FuzzVerify(f *testing.F) {
	v := open(f, Config{SecretFile: file(f, secret)})
	run(f, v)
	f.Add(sign(f, jose.JSONWebKey{Key: []byte(secret), Algorithm: "HS256"}, nil))
	f.Add("e30.e30.")
	f.Fuzz(func(t *testing.T, token string) {
		if claims, fault := v.Verify(request("Bearer " + token)); (claims.Text("sub") == "ann") != (fault == Valid) {
			t.Errorf("%q: %s with %v", token, fault, claims)
		}
	})
}

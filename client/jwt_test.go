package client_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/oidctest"
	"github.com/weir-io/weir/internal/test/poll"
)

func TestFromJWT(t *testing.T) { bubble.Run(t, testFromJWT) }

func testFromJWT(t *testing.T) {
	provider, forger := oidctest.New(t), oidctest.New(t)
	provider.Start()
	tokens, err := client.NewJWTVerifier(client.JWTOptions{Issuer: provider.URL, Audience: "weir"})
	if err != nil {
		t.Fatal(err)
	}
	defer tokens.Close()
	poll.Eventually(t, "the keys", tokens.Err)
	extract := client.FromJWT(tokens, map[string]string{"user": "sub", "client.tier": "account.plan"})
	for _, c := range []struct {
		tokens []string
		want   string
		status int
	}{
		{[]string{provider.Token()}, "[{user ann}]", 404},
		{[]string{provider.Token(oidctest.Claims{"account": oidctest.Claims{"plan": "gold"}})}, "[{client.tier gold} {user ann}]", 404},
		{[]string{forger.Token(oidctest.Claims{"iss": provider.URL})}, "[]", 401},
		{nil, "[]", 401},
	} {
		r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		for _, token := range c.tokens {
			r.Header.Add("Authorization", "Bearer "+token)
		}
		tokens.Require(http.NotFoundHandler()).ServeHTTP(w, r)
		if got := fmt.Sprint(extract(r)); got != c.want || w.Code != c.status {
			t.Errorf("got %s and status %d, want %s and %d", got, w.Code, c.want, c.status)
		}
	}
	if got := tokens.Invalid(); got["signature"] != 2 || got["missing"] != 2 {
		t.Errorf("got the counts %v, want two of signature and of missing", got)
	}
	r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
	r.Header["Authorization"] = []string{"Bearer " + provider.Token(), "Bearer x"}
	client.Middleware(nil, client.HTTPRequest("shop", extract), client.MiddlewareOptions{})(nil).ServeHTTP(w, r)
	if w.Code != http.StatusBadRequest {
		t.Errorf("two tokens: got status %d, want 400", w.Code)
	}
	for _, c := range []struct {
		field  string
		length int64 // of the body; -1 if it has chunks
		status int
	}{{"Origin", 0, 404}, {"Cookie", 0, 401}, {"Content-Type", 0, 401}, {"Origin", 5, 401}, {"Origin", -1, 401}} {
		r, w := httptest.NewRequest(http.MethodOptions, "/", nil), httptest.NewRecorder()
		r.Header, r.ContentLength = http.Header{"Access-Control-Request-Method": {"GET"}, c.field: {"a"}}, c.length
		tokens.Require(http.NotFoundHandler()).ServeHTTP(w, r)
		if w.Code != c.status {
			t.Errorf("a preflight with %s and length %d: got status %d, want %d", c.field, c.length, w.Code, c.status)
		}
	}
}

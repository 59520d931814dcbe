package client_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
)

// limitOf returns a middleware whose checks leave so many of 100 hits; it denies if that is negative.
func limitOf(policy string, remaining int) func(http.Handler) http.Handler {
	status := client.LimitStatus{Allowed: remaining >= 0, Policy: policy, Limit: 100, RetryAfter: client.Never}
	status.Remaining = uint64(max(remaining, 0))
	d := &double{verdict: client.Verdict{LimitStatus: status}}
	return client.Middleware(d, byClient, client.MiddlewareOptions{Legacy: true})
}

func TestStackedMiddlewares(t *testing.T) {
	for _, c := range []struct {
		outer, inner int
		want         string // RateLimit, RateLimit-Policy and X-RateLimit-Remaining
	}{
		{2, 99, `"outer";r=2;a=2, "inner";r=99;a=99 | "outer";q=100, "inner";q=100 | 2`},
		{99, 2, `"outer";r=99;a=99, "inner";r=2;a=2 | "outer";q=100, "inner";q=100 | 2`},
		{5, -1, `"inner";r=0;a=0, "outer";r=5;a=5 | "inner";q=100, "outer";q=100 | 0`},
		{-1, 5, `"outer";r=0;a=0 | "outer";q=100 | 0`},
	} {
		w := httptest.NewRecorder()
		h := limitOf("outer", c.outer)(limitOf("inner", c.inner)(http.NotFoundHandler()))
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		var fields []string
		for _, name := range []string{"RateLimit", "RateLimit-Policy", "X-RateLimit-Remaining"} {
			fields = append(fields, w.Header().Values(name)...)
		}
		if got := strings.Join(fields, " | "); got != c.want {
			t.Errorf("outer %d, inner %d: got %s, want %s", c.outer, c.inner, got, c.want)
		}
	}
}

func TestMiddlewareBeforeAReverseProxy(t *testing.T) {
	bubble.Run(t, testMiddlewareBeforeAReverseProxy)
}

func testMiddlewareBeforeAReverseProxy(t *testing.T) {
	service := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
	}))
	defer service.Close()
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: service.Listener.Addr().String()})
	forward.Transport = service.Client().Transport
	front := bubble.NewServer(limitOf("outer", 2)(limitOf("inner", 9)(forward)))
	defer front.Close()
	resp, err := front.Client().Get(front.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if got, want := resp.Header.Get("RateLimit"), `"outer";r=2;a=2, "inner";r=9;a=9`; got != want {
		t.Errorf("after an interim answer: RateLimit %s, want %s", got, want)
	}
}

// Handlers assert the type of their ResponseWriter, so they get the one that the middleware got.
func TestMiddlewareKeepsTheWriter(t *testing.T) {
	given := httptest.NewRecorder()
	limitOf("p", 1)(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if w != given {
			t.Errorf("the handler writes to a %T, want the recorder", w)
		}
	})).ServeHTTP(given, httptest.NewRequest(http.MethodGet, "/", nil))
}

func TestClientFromANamedField(t *testing.T) {
	for peer, want := range map[string]string{"10.0.0.5:1": "203.0.113.7", "192.0.2.9:1": "192.0.2.9"} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr, r.Header = peer, http.Header{"X-Real-Ip": {"203.0.113.7"}, "X-Forwarded-For": {"192.0.2.1"}}
		got := client.FromHTTPBehind(client.Private, "X-Real-IP")(r)
		if len(got) != 4 || got[0] != client.Attr("client_ip", want) {
			t.Errorf("from %s: got %v, want four attributes with client_ip %s", peer, got, want)
		}
	}
}

func TestFromHeaderHost(t *testing.T) {
	got := client.FromHeader("tenant", "host")(httptest.NewRequest(http.MethodGet, "http://a.example/", nil))
	if len(got) != 1 || got[0].Value != "a.example" {
		t.Errorf("got %v, want a.example", got)
	}
}

func TestPartsOfAuthorization(t *testing.T) {
	basic := client.FromBasicAuth("user")
	signed := client.FromHeaderRegexp("user", "Authorization", regexp.MustCompile(`Credential=([^/]+)/`))
	const ann, absent, refused = "[{user ann} {weir.secret user}]", "[{user }]", "[{user ?} {user ?}]"
	for _, c := range []struct {
		extract client.Extractor
		values  []string
		want    string
	}{
		{basic, []string{"Basic YW5uOnB3"}, ann},
		{basic, []string{"Bearer ann"}, absent},
		{basic, nil, absent},
		{basic, []string{"Basic YW5u!OnB3"}, refused},
		{basic, []string{"Basic YW5uOnB3", "Bearer ann"}, refused},
		{signed, []string{"AWS4-HMAC-SHA256 Credential=ann/20270105/eu/s3, Signature=0f"}, ann},
		{signed, []string{"AWS4-HMAC-SHA256 Credential=ann/, Credential=bob/"}, refused},
		{signed, []string{"Basic YW5uOnB3"}, absent},
	} {
		if got := fmt.Sprint(c.extract(&http.Request{Header: http.Header{"Authorization": c.values}})); got != c.want {
			t.Errorf("%q: got %s, want %s", c.values, got, c.want)
		}
	}
}

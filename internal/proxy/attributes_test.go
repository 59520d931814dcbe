package proxy_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestLongValuesCountByTheirHash(t *testing.T) { bubble.Run(t, testLongValuesCountByTheirHash) }

func testLongValuesCountByTheirHash(t *testing.T) {
	s := start(t, 1, echoTarget, nil)
	long := strings.Repeat("x", 4000)
	for _, key := range []string{long, long + "y", "caf\xe9"} {
		for i, target := range []string{"/few/1", "/few/caf%E9", "/few/" + long, "/few/" + long} {
			resp, body := s.get(t, target, "X-Api-Key", key)
			if i < 3 && body != target || i == 3 && resp.StatusCode != http.StatusTooManyRequests {
				t.Errorf("key %.10q, request %d: %d %.40s; want three served", key, i+1, resp.StatusCode, body)
			}
		}
	}
}

func TestClientFromANamedField(t *testing.T) { bubble.Run(t, testClientFromANamedField) }

func testClientFromANamedField(t *testing.T) {
	for _, c := range []struct {
		trusted httpattr.Proxies
		want    string // for each request, what remains and the field that the service gets
	}{
		{httpattr.Loopback, "19 203.0.113.7, 18 203.0.113.7, 19 203.0.113.8, "},
		{httpattr.Private, "19 , 18 , 17 , "},
	} {
		s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, r.Header.Get("CF-Connecting-IP"))
		}, func(cfg *proxy.Config) {
			cfg.Proxies, cfg.Attributes = c.trusted, []proxy.Attribute{{Name: "client_ip", Header: "CF-Connecting-IP"}}
		})
		var got strings.Builder
		for _, addr := range []string{"203.0.113.7", "203.0.113.7", "203.0.113.8"} {
			resp, body := s.get(t, "/async", "CF-Connecting-IP", addr, "X-Forwarded-For", "192.0.2.1")
			left, _, _ := strings.Cut(strings.TrimPrefix(resp.Header.Get("RateLimit"), `"async";r=`), ";")
			got.WriteString(left + " " + body + ", ")
		}
		if got.String() != c.want {
			t.Errorf("trusted %v: got %q, want %q", c.trusted, got.String(), c.want)
		}
	}
}

// X-Forwarded-For does not say who the client is then, so no part of it is dropped.
func TestForwardedForBesideANamedField(t *testing.T) {
	bubble.Run(t, testForwardedForBesideANamedField)
}

func testForwardedForBesideANamedField(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("X-Forwarded-For"))
	}, func(cfg *proxy.Config) {
		cfg.Proxies, cfg.Attributes = httpattr.Loopback, []proxy.Attribute{{Name: "client_ip", Header: "CF-Connecting-IP"}}
	})
	_, got := s.get(t, "/", "CF-Connecting-IP", "203.0.113.7", "X-Forwarded-For", "203.0.113.7, 198.51.100.2")
	if want := "203.0.113.7, 198.51.100.2, 127.0.0.1"; got != want {
		t.Errorf("the service gets %q, want %q", got, want)
	}
}

func TestOnlyTrustedProxiesNameThePath(t *testing.T) {
	bubble.Run(t, testOnlyTrustedProxiesNameThePath)
}

func testOnlyTrustedProxiesNameThePath(t *testing.T) {
	for want, trusted := range map[int]httpattr.Proxies{200: httpattr.Loopback, 429: httpattr.Private} {
		s := start(t, 1, echoTarget, func(cfg *proxy.Config) {
			cfg.Proxies, cfg.Attributes = trusted, []proxy.Attribute{{Name: "path", Header: "X-Original-Uri"}}
		})
		if resp, _ := s.get(t, "/none", "X-Original-Uri", "/free"); resp.StatusCode != want {
			t.Errorf("trusted %v: status %d, want %d", trusted, resp.StatusCode, want)
		}
	}
}

func TestAttributesThatCannotWork(t *testing.T) {
	t.Parallel()
	for want, attributes := range map[string][]proxy.Attribute{
		"name the trusted proxies": {{Name: "client_ip", Header: "X-Real-IP"}}, // and no proxy is trusted
		"not the name of a header": {{Name: "key", Header: "X Key"}},
		"has two sources":          {{Name: "plan", Value: "gold"}, {Name: "plan", Header: "X-Plan"}},
	} {
		if _, err := proxy.New(proxy.Config{Upstream: &url.URL{Scheme: "http", Host: "x"}, Attributes: attributes}); !errtest.Contains(err, want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestAttributesFromTheQueryAndCookies(t *testing.T) {
	bubble.Run(t, testAttributesFromTheQueryAndCookies)
}

func testAttributesFromTheQueryAndCookies(t *testing.T) {
	s := start(t, 1, echoTarget, func(cfg *proxy.Config) {
		cfg.Attributes = []proxy.Attribute{
			{Name: "api_key", Query: "key"}, {Name: "api_key", Cookie: "sid"}, {Name: "plan", Value: "gold"},
		}
	})
	for _, c := range []struct {
		query, cookie string
		want          int
	}{
		{"key=a", "", 200}, {"x=%zz;y&%6Bey=%61", "", 200}, {"key=a", `x=1; sid="a"`, 200},
		{"KEY=a", "", 429}, {"", "sid=%61", 429}, {"key=b", "", 200},
		{"key=c&key=a", "", 400}, {"x=1;key=a", "", 400}, {"key=%zz", "", 400}, {"key=c", "sid=a", 400}, {"", "sid=c; sid=a", 400},
	} {
		if resp, body := s.get(t, "/few/1?"+c.query, "Cookie", c.cookie); resp.StatusCode != c.want {
			t.Errorf("%+v: got %d %s", c, resp.StatusCode, body)
		}
	}
}

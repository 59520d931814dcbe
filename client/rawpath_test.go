package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/longpath"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestMiddlewareSendsTheRawPath(t *testing.T) { bubble.Run(t, testMiddlewareSendsTheRawPath) }

func testMiddlewareSendsTheRawPath(t *testing.T) {
	sent := make(chan string, 8)
	s := startServer(t, func(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		for _, a := range r.GetAttributes() {
			if a.GetKey() == "weir.raw_path" && !r.GetPeek() {
				sent <- a.GetValue()
			}
		}
		return &weirv1.CheckResponse{Allowed: true}, nil
	})
	limit := client.Middleware(dial(t, s.addr), client.HTTPRequest("d", client.FromHTTP(nil)), client.MiddlewareOptions{})
	h := limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, c := range []struct {
		target, raw string
		status      int
	}{
		{"/a%2Fb/c?d", "/a%2Fb/c", 200},
		{"/a/b?c=%2F", "", 200},
		{"/a%2F" + strings.Repeat("x", 2048), "/" + httpattr.Value("a\ue000"+strings.Repeat("x", 2048)), 200},
	} {
		w, raw := httptest.NewRecorder(), ""
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, c.target, nil))
		if len(sent) > 0 {
			raw = <-sent
		}
		if w.Code != c.status || raw != c.raw {
			t.Errorf("%.20s: status %d with the raw path %q, want %d with %q", c.target, w.Code, raw, c.status, c.raw)
		}
	}
}

func TestMiddlewareCountsLongPathsWithAnEscapedSlash(t *testing.T) {
	long := strings.Repeat("x", 3000)
	cases := append(longpath.Cases(),
		longpath.Case{Name: "a backslash", Target: "/fit/a%2F%5C" + long, Allowed: true},
		longpath.Case{Name: "a backslash, on a route", Target: "/projects/a%2F%5C" + long + "/export"},
		longpath.Case{Name: "a byte that is not escaped", Target: "/fit/a%2F\xff", Allowed: true},
		longpath.Case{Name: "a byte that is not escaped, on a route", Target: "/files/a%2F\xff.json"})
	ownPath := func(r *http.Request) client.Request {
		return client.Request{Domain: "site", Attributes: []client.Attribute{{Key: "path", Value: path.Clean(r.URL.Path)}}}
	}
	for name, request := range map[string]func(*http.Request) client.Request{
		"FromHTTP": client.HTTPRequest("site", client.FromHTTP(nil)), "a path that is not shortened": ownPath,
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			limit := client.Middleware(dial(t, apitest.Open(t, longpath.Policies).Addr), request, client.MiddlewareOptions{})
			h := limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			for _, c := range cases {
				w := httptest.NewRecorder()
				h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, c.Target, nil))
				if want := map[bool]int{true: 200, false: 429}[c.Allowed]; w.Code != want {
					t.Errorf("%s: status %d, want %d", c.Name, w.Code, want)
				}
			}
		})
	}
}

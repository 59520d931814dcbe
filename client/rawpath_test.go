package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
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
		{"/a%2F" + strings.Repeat("x", 2048), "", 400},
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

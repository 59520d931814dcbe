package proxy_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestPagesCanReadOnlyTheProxysOwnResponses(t *testing.T) {
	bubble.Run(t, testPagesCanReadOnlyTheProxysOwnResponses)
}

func testPagesCanReadOnlyTheProxysOwnResponses(t *testing.T) {
	service := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/broken" {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusTooManyRequests)
	}
	for _, denied := range []http.Handler{nil, http.NotFoundHandler()} {
		s := start(t, 1, service, func(cfg *proxy.Config) { cfg.Denied = denied })
		for target, want := range map[string][]string{"/none": {"*"}, "/a/../b": {"*"}, "/broken": {"*"}, "/served": nil} {
			resp, _ := s.get(t, target, "Origin", "https://app.example")
			if got := resp.Header["Access-Control-Allow-Origin"]; !slices.Equal(got, want) {
				t.Errorf("%s: status %d allows the origins %q, want %q", target, resp.StatusCode, got, want)
			}
		}
	}
}

package httpapi_test

import (
	"cmp"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/httpapi"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestPagesOfOtherOriginsAreRefused(t *testing.T) {
	bubble.Run(t, testPagesOfOtherOriginsAreRefused)
}

func testPagesOfOtherOriginsAreRefused(t *testing.T) {
	s := httpapi.New(httpapi.Config{})
	served := func(http.ResponseWriter, *http.Request) {}
	for _, path := range []string{"/v1/policies", "/v1/decide"} {
		s.Handle(path, map[string]http.HandlerFunc{http.MethodGet: served, http.MethodPost: served})
	}
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	stopped := make(chan error)
	go func() { stopped <- s.Serve(l) }()
	defer func() {
		if err := cmp.Or(s.Shutdown(t.Context()), <-stopped); err != nil {
			t.Error(err)
		}
	}()
	own := l.Addr().String()
	for _, tt := range []struct {
		request, host, origin, site string
		want                        int
	}{
		{"POST /v1/policies", own, "", "", 200},
		{"POST /v1/policies", "weir.example", "", "", 200},
		{"POST /v1/policies", own, "http://" + own, "", 200},
		{"POST /v1/policies", "LocalHost:7072", "http://localhost:7072", "same-origin", 200},
		{"POST /v1/policies", "[::1]:7072", "http://[::1]:7072", "", 200},
		{"POST /v1/policies", own, "https://weir.example", "same-origin", 200}, // a proxy has replaced Host
		{"POST /v1/policies", own, "https://page.example", "", 403},
		{"GET /v1/policies", own, "https://page.example", "", 403},
		{"POST /v1/check", own, "https://page.example", "cross-site", 403},
		{"POST /v1/policies", own, "null", "", 403},
		{"POST /v1/policies", "localhost:7072", "http://localhost:3000", "", 403},
		{"POST /v1/policies", "localhost", "https://localhost", "cross-site", 403},
		{"POST /v1/policies", "page.example:7072", "http://page.example:7072", "same-origin", 403},
		{"POST /v1/policies", "localhost.page.example", "http://localhost.page.example", "", 403},
		{"POST /v1/decide/../policies", own, "https://page.example", "", 403},
		{"GET /v1/decide", "shop.example", "https://page.example", "cross-site", 200},
	} {
		method, path, _ := strings.Cut(tt.request, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+own+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Host, r.Close = tt.host, true
		if tt.origin != "" {
			r.Header.Set("Origin", tt.origin)
		}
		r.Header.Set("Sec-Fetch-Site", tt.site)
		got, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = got.Body.Close()
		if got.StatusCode != tt.want {
			t.Errorf("%+v: status %d", tt, got.StatusCode)
		}
	}
}

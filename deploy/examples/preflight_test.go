//go:build slow

package examples

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A preflight needs no token, so it must bring no body to the service, however that is framed.
func TestPreflightsBringNoBody(t *testing.T) {
	t.Parallel()
	for name, start := range allProxies {
		for _, version := range []string{"HTTP1", "HTTP2"} {
			t.Run(name+"/"+version, func(t *testing.T) {
				t.Parallel()
				program(t, name)
				tryPreflights(t, start, version == "HTTP2")
			})
		}
	}
}

func tryPreflights(t *testing.T, start proxy, http2 bool) {
	const target = "/a%2Fb?c=d"
	s, _ := tokenSite(t, "{algorithm: sliding_log, rate: 1/1h}")
	s.service = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a part of a body counts too
		if r.Method == http.MethodOptions && (len(body) > 0 || r.RequestURI != target) {
			t.Errorf("the service got %s with the body %q", r.RequestURI, body)
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	t.Cleanup(s.service.Close)
	edits := []string{"header.api_key=X-Api-Key", "token=required"}
	var protocols http.Protocols
	if http2 {
		protocols.SetUnencryptedHTTP2(true)
		s.client.Transport, s.listenOptions = &http.Transport{Protocols: &protocols}, " http2"
		edits = append(edits, "max_header_size", "protocols h1 h2 h2c\nmax_header_size")
	}
	s.withoutTimeouts(edits...)
	addr := start(t, s, true)
	send := func(body io.Reader, fields ...string) int {
		r := must(http.NewRequestWithContext(t.Context(), http.MethodOptions, "http://"+addr+target, body))
		for _, name := range append(fields, "Access-Control-Request-Method") {
			r.Header.Set(name, "GET")
		}
		resp, err := s.client.Do(r)
		if err != nil {
			t.Log(err) // a proxy may refuse a body by closing the connection
			return 0
		}
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	if got := send(nil); got != http.StatusNoContent {
		t.Errorf("a preflight got %d, want 204", got)
	}
	if got := send(nil, "Cookie"); got != http.StatusUnauthorized && got != http.StatusTooManyRequests {
		t.Errorf("a preflight with a cookie got %d, want 401 or 429", got)
	}
	send(strings.NewReader("sized"))
	send(io.MultiReader(strings.NewReader("unsized")))
}

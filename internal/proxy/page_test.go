package proxy_test

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/proxy"
)

// denying denies every request with one verdict.
type denying client.Verdict

func (d denying) Check(context.Context, client.Request) (client.Verdict, error) {
	return client.Verdict(d), nil
}

func (denying) Release(context.Context, ...client.Permit) (int, error) { return 0, nil }

// refusedBy sends a request from 192.0.2.1 to a proxy whose checker denies it. fields has names and values in turn.
func refusedBy(cfg proxy.Config, response *client.Response, fields ...string) *httptest.ResponseRecorder {
	cfg.Upstream, cfg.Domain = &url.URL{Scheme: "http", Host: "service.invalid"}, "site"
	limit := client.LimitStatus{Policy: "all", Limit: 5, Window: time.Minute, RetryAfter: 12 * time.Second}
	cfg.Checker = denying{LimitStatus: limit, Response: response}
	p := must(proxy.New(cfg))
	defer p.Close()
	r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
	for i := 0; i < len(fields); i += 2 {
		r.Header.Set(fields[i], fields[i+1])
	}
	p.ServeHTTP(w, r)
	return w
}

func TestOnlyNavigationsGetAPage(t *testing.T) {
	const accept, page, problem = "text/html,application/xhtml+xml,*/*;q=0.8", "<p>Try again in 12 seconds.</p>", `{"type":`
	navigation := []string{"Accept", accept, "Sec-Fetch-Mode", "navigate"}
	own := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "our page", http.StatusTooManyRequests) })
	for _, tt := range []struct {
		name     string
		fields   []string
		response *client.Response
		denied   http.Handler
		want     string
	}{
		{"a navigation", navigation, nil, nil, page},
		{"a navigation without TLS", []string{"Accept", accept, "Upgrade-Insecure-Requests", "1"}, nil, nil, page},
		{"a script", []string{"Accept", accept, "Sec-Fetch-Mode", "cors"}, nil, nil, problem},
		{"Java", []string{"Accept", "text/html, image/gif, image/jpeg, */*; q=0.2"}, nil, nil, problem},
		{"curl", []string{"Accept", "*/*"}, nil, nil, problem},
		{"a policy's status", navigation, &client.Response{Status: 403}, nil, "<h1>Forbidden</h1>"},
		{"a policy's body", navigation, &client.Response{ContentType: "application/problem+json", Body: `{"detail":"ours"}`}, nil, `{"detail":"ours"}`},
		{"a handler", navigation, nil, own, "our page"},
	} {
		w := refusedBy(proxy.Config{Denied: tt.denied}, tt.response, tt.fields...)
		isHTML := strings.HasPrefix(w.Header().Get("Content-Type"), "text/html")
		if !strings.Contains(w.Body.String(), tt.want) || isHTML != strings.HasPrefix(tt.want, "<") || w.Header().Get("Retry-After") != "12" {
			t.Errorf("%s: got %v %s, want %s", tt.name, w.Header(), w.Body, tt.want)
		}
	}
}

func TestEachForwardingFieldIsLogged(t *testing.T) {
	var trusted httpattr.Proxies
	if err := trusted.UnmarshalText([]byte("192.0.2.1")); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		proxies     httpattr.Proxies
		field, want string
	}{
		{nil, "X-Forwarded-For", "--trusted-proxies"},
		{nil, "X-Real-IP", "--trusted-proxies"},
		{nil, "Forwarded", "--trusted-proxies"},
		{nil, "CF-Connecting-IP", "--trusted-proxies"},
		{nil, "X-Forwarded-Proto", "--trusted-proxies"},
		{nil, "X-Request-Id", ""},
		{trusted, "X-Real-IP", "--attribute client_ip=header:FIELD"},
		{trusted, "X-Forwarded-For", ""},
	} {
		var log bytes.Buffer
		refusedBy(proxy.Config{Proxies: tt.proxies, Logger: slog.New(slog.NewTextHandler(&log, nil))}, nil, tt.field, "203.0.113.7")
		if !strings.Contains(log.String(), tt.want) || (tt.want == "" && log.Len() > 0) {
			t.Errorf("%s, trusted %v: the log has %q, want %q", tt.field, tt.proxies, &log, tt.want)
		}
	}
}

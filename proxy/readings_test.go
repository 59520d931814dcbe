package proxy_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/proxy"
)

func TestPathsWithSeveralReadings(t *testing.T) {
	bubble.Subtest(t, "direct", func(t *testing.T) { testPathsWithSeveralReadings(t, nil) })
	bubble.Subtest(t, "async", func(t *testing.T) {
		testPathsWithSeveralReadings(t, func(cfg *proxy.Config) {
			async := client.NewAsync(cfg.Checker.(*client.Client), client.AsyncOptions{})
			t.Cleanup(func() { _ = async.Close() }) // it has no error
			cfg.Checker = async
		})
	})
}

func testPathsWithSeveralReadings(t *testing.T, change func(*proxy.Config)) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Target", r.RequestURI) }, change)
	s.cluster.Apply(s.cluster.Nodes[0], `domain: site
policies:
  - {name: closed, routes: [/none, /projects/*/export], key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: pages, routes: [/pages/**], key: [path], meter: true, limits: [{algorithm: fixed_window, rate: 9/day}]}
`)
	for _, c := range []struct {
		target string
		status int
		cause  string
	}{
		{"/users/CORP%5Cann/", 200, ""},
		{"/bucket/reports%5C2026%5Cq1.csv", 200, ""},
		{"/projects/acme%2Fshop", 200, ""},
		{"/a%0a", 200, ""},
		{"http://a//simple/", 200, ""},
		{"http://a//x/none", 429, ""},
		{"http:///x/none", 429, ""},
		{"/%5cnone", 429, ""},
		{"/none%0a", 429, ""},
		{"/projects/acme%2Fshop/export", 429, ""},
		{"http://a//pages/pages/a", 400, "could be billed in two ways"},
		{"/a%2F" + strings.Repeat("x", 2048), 400, "too long to be checked"},
		{"/a/../b", 400, "the path has a dot segment"},
	} {
		resp, body := s.get(t, c.target)
		if resp.StatusCode != c.status || !strings.Contains(body, c.cause) {
			t.Errorf("%.40s: status %d with %s, want %d with %q", c.target, resp.StatusCode, body, c.status, c.cause)
		}
		if got := resp.Header.Get("Target"); c.status == 200 && got != strings.TrimPrefix(c.target, "http://a") {
			t.Errorf("%s: the service got %s", c.target, got)
		}
	}
}

// The verdicts of older nodes and of the mode local do not say that each reading was counted.
func TestReadingsNeedANodeThatCountsThem(t *testing.T) {
	bubble.Run(t, testReadingsNeedANodeThatCountsThem)
}

func testReadingsNeedANodeThatCountsThem(t *testing.T) {
	s := start(t, 0, func(http.ResponseWriter, *http.Request) {}, nil)
	for target, cause := range map[string]string{
		"http://a//x/a": "the path begins with //",
		"/a%5Cb":        "the path has an escaped backslash",
		"/a%0a":         "the path ends with a line feed",
		"/a%2Fb":        "",
	} {
		if resp, body := s.get(t, target); (resp.StatusCode == 400) != (cause != "") || !strings.Contains(body, cause) {
			t.Errorf("%s: status %d with %s, want the cause %q", target, resp.StatusCode, body, cause)
		}
	}
}

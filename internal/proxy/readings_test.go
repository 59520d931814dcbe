package proxy_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/longpath"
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
		{"/a%2F" + strings.Repeat("x", 2048), 200, ""},
		{"/a%2F" + strings.Repeat("%5C", 700), 400, "too long to be checked"},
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

		"/a%2F" + strings.Repeat("x", 2048):         "",
		"/a%0a%3F/b%2F" + strings.Repeat("x", 2048): "",
	} {
		if resp, body := s.get(t, target); (resp.StatusCode == 400) != (cause != "") || !strings.Contains(body, cause) {
			t.Errorf("%s: status %d with %s, want the cause %q", target, resp.StatusCode, body, cause)
		}
	}
}

func TestLongPathsWithAnEscapedSlash(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 1, func(http.ResponseWriter, *http.Request) {}, nil)
		s.cluster.Apply(s.cluster.Nodes[0], longpath.Policies)
		for _, c := range longpath.Cases() {
			want := map[bool]int{true: 200, false: 429}[c.Allowed]
			if resp, body := s.get(t, c.Target); resp.StatusCode != want {
				t.Errorf("%s: status %d with %s, want %d", c.Name, resp.StatusCode, body, want)
			}
		}
	})
}

func TestALongPathNeedsATokenUnderEachReading(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(strings.Repeat("s", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 0, func(http.ResponseWriter, *http.Request) {}, func(cfg *proxy.Config) {
			cfg.JWT.SecretFile, cfg.RequireToken = file, []string{"/projects/*/export", "/users/*/*/keys", "/files/*.json"}
		})
		long := strings.Repeat("x", 3000)
		for target, want := range map[string]int{
			"/projects/a%2F" + long + "/export": 401,
			"/users/a%2F" + long + "/keys":      401,
			"/files/a%2F" + long + ".json":      401,
			"/files/a%2F" + long + ".css":       200,
		} {
			if resp, _ := s.get(t, target); resp.StatusCode != want {
				t.Errorf("%s: status %d, want %d", strings.Replace(target, long, "<long>", 1), resp.StatusCode, want)
			}
		}
	})
}

// No check has the readings of the service's path if a header replaces it.
func TestPaddingDoesNotHideReadingsBehindAReplacedPath(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 1, func(http.ResponseWriter, *http.Request) {}, func(cfg *proxy.Config) {
			cfg.Attributes = []proxy.Attribute{{Name: "path", Header: "X-Path"}}
			cfg.Proxies = httpattr.Loopback
		})
		long := strings.Repeat("x", 3000)
		for target, want := range map[string]int{"/a%5Cb": 400, "/a%5C" + long: 400, "/a%2F" + long: 200} {
			if resp, _ := s.get(t, target, "X-Path", "/a"); resp.StatusCode != want {
				t.Errorf("%.20s: status %d, want %d", target, resp.StatusCode, want)
			}
		}
	})
}

// docs/policies.md shows the policy own-escaped.
func TestAnExemptionCanNameTheRawPath(t *testing.T) {
	const before = `domain: site
policies:
  - {name: others, group: npm, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: own, group: npm, match: {path: /@acme/**}, key: [], limits: unlimited}
`
	const after = before + `  - name: own-escaped
    group: npm
    match: {weir.raw_path: [/@acme%2f**, /@acme%2F**]}
    key: []
    limits: unlimited
`
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 1, func(http.ResponseWriter, *http.Request) {}, nil)
		for i, document := range []string{before, after} {
			s.cluster.Apply(s.cluster.Nodes[0], document)
			for target, want := range map[string][2]int{
				"/@acme/ui":            {200, 200},
				"/@acme%2fui":          {429, 200},
				"/@acme%2Fui/1.0.0":    {429, 200},
				"/@acmeother":          {429, 429},
				"/@acmeother%2fui":     {429, 429},
				"/@acme%252fui%2fa":    {429, 429},
				"/@acme%EE%80%80ui":    {429, 429},
				"/@acme%2f..%2f@other": {400, 400},
			} {
				if resp, _ := s.get(t, target); resp.StatusCode != want[i] {
					t.Errorf("document %d, %s: status %d, want %d", i, target, resp.StatusCode, want[i])
				}
			}
		}
	})
}

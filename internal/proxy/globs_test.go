package proxy_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/decide"
	"github.com/weir-io/weir/internal/api/resp"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

// A client must not get around a glob by a value that counts by its hash, at any front end.
func TestGlobsFitValuesThatCountByTheirHash(t *testing.T) {
	bubble.Run(t, testGlobsFitValuesThatCountByTheirHash)
}

func testGlobsFitValuesThatCountByTheirHash(t *testing.T) {
	long := strings.Repeat("ü", 2000)
	const closed = "key: [], limits: [{algorithm: fixed_window, rate: 0/h}]}\n"
	document := "domain: site\npolicies:\n" +
		`  - {name: admin, match: {path: ["/admin**", "**.zip", "/one/x*"]}, ` + closed +
		`  - {name: bots, match: {user_agent: "*bot*"}, ` + closed +
		`  - {name: tool, match: {user_agent: "tool/*"}, ` + closed +
		`  - {name: named, match: {user_agent: "` + httpattr.Value(long+"named") + `"}, ` + closed
	for _, others := range []int{0, 20} { // many policies are looked up, few are walked
		for i := range others {
			document += fmt.Sprintf(`  - {name: p%d, match: {path: "/p%[1]d/**", user_agent: "p%[1]d*"}, `, i) + closed
		}
		for name, allows := range frontEnds(t, apitest.Open(t, document)) {
			for _, tt := range []struct {
				path, agent string
				want        bool
			}{
				{"/" + long, long, true},
				{"/caf\xe9", "caf\xe9", true},
				{"/admin" + long, "a", false},
				{"/admin\xff", "a", false},
				{"/" + long + ".zip", "a", false},
				{"/\xff.zip", "a", false},
				{"/one/x" + long + long, "a", false},
				{"/one/x" + long + "/" + long, "a", true},
				{"/", "tool/" + long, false},
				{"/", long + "a bot", false},
				{"/", "\xff a bot \xff", false},
				{"/", long + "named", false},
			} {
				if got := allows(tt.path, tt.agent); got != tt.want {
					t.Errorf("%s, %d more policies: %.12q by %.12q is allowed: %t", name, others, tt.path, tt.agent, got)
				}
			}
		}
	}
}

// frontEnds returns, by front end, a function that reports whether a node allows a request.
func frontEnds(t *testing.T, n *apitest.Node) map[string]func(path, agent string) bool {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	weir, err := client.New([]string{n.Addr}, client.WithTimeout(10*time.Second))
	must(err)
	t.Cleanup(func() { _ = weir.Close() })
	service := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	upstream := bubble.NewServer(service)
	t.Cleanup(upstream.Close)
	p, err := proxy.New(proxy.Config{
		Upstream: &url.URL{Scheme: "http", Host: upstream.Listener.Addr().String()}, Checker: weir, Domain: "site",
		Attributes: []proxy.Attribute{{Name: "user_agent", Header: "User-Agent"}},
	})
	must(err)
	overHTTP := func(h http.Handler, question string) func(path, agent string) bool {
		return func(path, agent string) bool {
			target := (&url.URL{Path: path}).EscapedPath()
			r := httptest.NewRequest(http.MethodGet, cmp.Or(question, target), nil)
			r.Header.Set("X-Forwarded-Uri", target)
			r.Header.Set("User-Agent", agent)
			w := httptest.NewRecorder()
			if h.ServeHTTP(w, r); w.Code != http.StatusOK && w.Code != http.StatusTooManyRequests {
				t.Errorf("%.12q: status %d, %s", path, w.Code, w.Body)
			}
			return w.Code == http.StatusOK
		}
	}
	middleware := func(e ...client.Extractor) http.Handler {
		return client.Middleware(weir, client.HTTPRequest("site", e...), client.MiddlewareOptions{})(service)
	}
	redis := resp.New(resp.Config{Limiter: n.Limiter, Domain: "redis"})
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	must(err)
	served := make(chan error, 1)
	go func() { served <- redis.Serve(l) }()
	conn, err := netstack.Dial(t.Context(), "tcp", l.Addr().String())
	must(err)
	t.Cleanup(func() { must(cmp.Or(conn.Close(), redis.Shutdown(context.Background()), <-served)) })
	replies := bufio.NewScanner(conn)
	return map[string]func(path, agent string) bool{
		"proxy":      overHTTP(p, ""),
		"middleware": overHTTP(middleware(client.FromHTTP(nil), client.FromHeader("user_agent", "User-Agent")), ""),
		"own extractor": overHTTP(middleware(func(r *http.Request) []client.Attribute {
			return []client.Attribute{client.Attr("path", r.URL.Path), client.Attr("user_agent", r.UserAgent())}
		}), ""),
		"/v1/decide": overHTTP(decide.New(decide.Config{Limiter: n.Limiter}), "/?domain=site&header.user_agent=User-Agent"),
		"WEIR.CHECK": func(path, agent string) bool {
			command := "*7\r\n"
			for _, word := range []string{"WEIR.CHECK", "site", "1", "path", path, "user_agent", agent} {
				command += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
			}
			_, err := conn.Write([]byte(command + "PING\r\n"))
			must(err)
			var lines []string
			for replies.Scan() && replies.Text() != "+PONG" {
				lines = append(lines, replies.Text())
			}
			return len(lines) > 1 && lines[1] == ":0"
		},
	}
}

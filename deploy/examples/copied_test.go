//go:build slow

package examples

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/freeaddr"
)

// blockOfThePage returns the first block in a language of the page about proxies.
func blockOfThePage(t testing.TB, language string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/proxies.md")
	if err != nil {
		t.Fatal(err)
	}
	_, block, _ := strings.Cut(string(text), "```"+language+"\n")
	block, _, _ = strings.Cut(block, "```")
	return block
}

// mirror is a service that tells what it got. The query may ask for a status or a RateLimit field.
func mirror(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") == "websocket" && strings.EqualFold(r.Header.Get("Connection"), "upgrade") {
		conn, rw, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return // the client gets no 101
		}
		defer func() { _ = conn.Close() }()
		_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
			"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n") // for the key of RFC 6455
		line, _ := rw.ReadString('\n')
		_, _ = io.WriteString(conn, line)
		return
	}
	size, _ := io.Copy(io.Discard, r.Body)
	if r.URL.Query().Has("own") {
		w.Header().Set("RateLimit", `"own";r=7`)
	}
	w.Header().Set("X-Offered", r.Header.Get("Upgrade"))
	w.Header().Set("X-Hosts", strconv.Itoa(len(r.Header.Values("X-Forwarded-Host"))))
	w.Header().Set("X-Keys", strconv.Itoa(len(r.Header.Values("X-Api-Key"))))
	if status, err := strconv.Atoi(r.URL.Query().Get("status")); err == nil {
		w.WriteHeader(status)
	}
	_, _ = fmt.Fprintln(w, r.Host, r.RequestURI, r.Header.Values("X-Forwarded-For"), r.Header.Get("X-Forwarded-Proto"), size)
}

// ask sends a request with these fields and body to shop.example, and returns the final answer.
func ask(t *testing.T, addr, target, fields, body string) answer {
	t.Helper()
	w := connect(t, addr)
	_, err := fmt.Fprintf(w.conn, "POST %s HTTP/1.1\r\nHost: shop.example:8443\r\nContent-Length: %d\r\n%s\r\n%s",
		target, len(body), fields, body)
	for err == nil {
		var resp *http.Response
		if resp, err = http.ReadResponse(w.in, nil); err == nil && resp.StatusCode >= http.StatusOK {
			text, _ := io.ReadAll(resp.Body) // an error shows in the body
			return answer{resp.StatusCode, resp.Header, string(text)}
		}
	}
	t.Fatalf("%s: %v", target, err)
	return answer{}
}

// closedToday is so long that a node sends it in chunks.
var closedToday = strings.Repeat("closed today ", 200) + "sorry"

// Each example, with the policy that is printed beside it, changes nothing but what the limit needs.
func TestExamplesAsCopied(t *testing.T) {
	t.Parallel()
	shut := `  - name: shut
    match: {path: /shut}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
    response: {body: ` + closedToday + `, headers: {x-plan: free}}
`
	for name, start := range map[string]proxy{"nginx": nginx, "caddy": caddy, "haproxy": haproxy} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program(t, name)
			s := newSiteOf(t, 3, blockOfThePage(t, "yaml")+shut, mirror)
			addr := start(t, s, true)
			tryUnchanged(t, addr)
			tryQuotaFields(t, addr)
			got := ask(t, addr, "/shut", "", "")
			if got.status != http.StatusTooManyRequests || got.header["Retry-After"] != nil {
				t.Errorf("a denial for good: %+v, want 429 without Retry-After", got)
			}
			if name != "nginx" && (got.body != closedToday || got.header.Get("X-Plan") != "free") {
				t.Errorf("a denial: %+v, want the response of its policy", got)
			}
			// A second key must not reach the service uncounted.
			got = ask(t, addr, "/v1/a", "X-Api-Key: k1\r\nX-Api-Key: k2\r\n", "")
			if got.header.Get("X-Keys") == "2" {
				t.Errorf("two keys: %+v, want a denial or one key", got)
			}
			for _, n := range s.cluster.Nodes {
				n.Kill()
			}
			tryUnchanged(t, addr)
		})
	}
}

func tryUnchanged(t *testing.T, addr string) {
	t.Helper()
	const forged = "X-Forwarded-For: 192.0.2.1\r\nX-Forwarded-Proto: https\r\n"
	for target, status := range map[string]int{
		"/a//%62%2Fc?d=1;e=%zz": 200, "/?status=401": 401, "/?status=403": 403, "/?status=500": 500, "/?status=503": 503,
	} {
		got, want := ask(t, addr, target, forged, "hello"), "shop.example:8443 "+target+" [127.0.0.1] http 5\n"
		if got.status != status || got.body != want {
			t.Errorf("%s: %d %q, want %d %q", target, got.status, got.body, status, want)
		}
		if got.header["Ratelimit"] != nil || got.header["Ratelimit-Policy"] != nil {
			t.Errorf("%s: no limit applies, and the answer has %v", target, got.header)
		}
	}
	// The requests of a connection that has switched to HTTP/2 would reach the service uncounted.
	if got := ask(t, addr, "/", "Connection: Upgrade\r\nUpgrade: h2c\r\n", ""); got.status != 200 || got.header.Get("X-Offered") != "" {
		t.Errorf("an upgrade to HTTP/2: %+v, want a plain request", got)
	}
	if got := ask(t, addr, "/", "", ""); got.header.Get("X-Hosts") != "1" {
		t.Errorf("a request with Host: %+v, want one X-Forwarded-Host", got)
	}
	w := connect(t, addr)
	_, _ = io.WriteString(w.conn, "GET / HTTP/1.0\r\nX-Forwarded-Host: forged.example\r\n\r\n")
	if resp, err := http.ReadResponse(w.in, nil); err != nil || resp.Header.Get("X-Hosts") == "1" {
		t.Errorf("a request without Host: %+v, %v; want no X-Forwarded-Host", resp, err)
	}
	w = connect(t, addr)
	_, _ = io.WriteString(w.conn, "GET /socket HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
	if resp, err := http.ReadResponse(w.in, nil); err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Errorf("an upgrade: %+v, %v; want 101", resp, err)
		return
	}
	_, _ = io.WriteString(w.conn, "ping\n")
	if got, err := w.in.ReadString('\n'); got != "ping\n" {
		t.Errorf("an upgraded connection echoes %q, %v; want ping", got, err)
	}
}

func tryQuotaFields(t *testing.T, addr string) {
	t.Helper()
	for _, c := range []struct {
		target, fields string
		want           []string // the names in RateLimit, sorted
	}{
		{"/v1/a", "", []string{"by-address"}},
		{"/v1/a", "X-Api-Key: k1\r\n", []string{"by-key"}},
		{"/v1/a", "X-Api-Key:\r\n", []string{"by-address"}},
		{"/v1/a", "X-Api-Key: " + strings.Repeat("k", 4000) + "\r\n", []string{"by-key"}},
		{"/v1/caf%E9", "X-Api-Key: caf\xe9\r\n", []string{"by-key"}},
		{"/v1/a", "Expect: 100-continue\r\n", []string{"by-address"}},
		{"/v1/a?own", "", []string{"by-address", "own"}},
		{"/a?own", "", []string{"own"}},
	} {
		got := ask(t, addr, c.target, c.fields, "hello")
		var names []string
		for item := range strings.SplitSeq(strings.Join(got.header["Ratelimit"], ","), ",") {
			name, _, _ := strings.Cut(item, ";")
			names = append(names, strings.Trim(name, `" `))
		}
		if slices.Sort(names); got.status != http.StatusOK || !slices.Equal(names, c.want) {
			t.Errorf("%s with %.30q: %d, RateLimit %q; want 200 and %q", c.target, c.fields, got.status, got.header["Ratelimit"], c.want)
		}
	}
}

// With the lines for a load balancer in use, the client is the address that the balancer has appended.
func TestExamplesBehindALoadBalancer(t *testing.T) {
	for name, start := range map[string]func(*testing.T, *site) string{
		"nginx": func(t *testing.T, s *site) string {
			dir, addr := t.TempDir(), freeaddr.Free(t)
			runNginx(t, addr, dir, "include "+s.configure(t, "nginx/site.conf", dir, map[string]string{
				"listen 80;": "listen " + addr + ";", "# real_ip": "real_ip",
				"# set_real_ip_from 10.": "set_real_ip_from 127.",
			})+";")
			return addr
		},
		"caddy": func(t *testing.T, s *site) string {
			return caddyWith(t, s, map[string]string{"# trusted_proxies 10.": "trusted_proxies 127."})
		},
		"haproxy": func(t *testing.T, s *site) string {
			return haproxyWith(t, s, map[string]string{"# http-request set-src": "http-request set-src", "src 10.": "src 127."})
		},
	} {
		t.Run(name, func(t *testing.T) {
			program(t, name)
			addr := start(t, newSiteOf(t, 1, policies, mirror))
			for i, c := range []struct{ client, left string }{{"203.0.113.7", "r=2"}, {"203.0.113.8", "r=2"}, {"203.0.113.7", "r=1"}} {
				got := ask(t, addr, "/v1/orders/7", fmt.Sprintf("X-Forwarded-For: 192.0.2.%d, %s\r\n", i, c.client), "")
				if !strings.Contains(got.header.Get("RateLimit"), c.left) || !strings.Contains(got.body, c.client) {
					t.Errorf("request %d: %+v, want %s for %s", i+1, got, c.left, c.client)
				}
			}
		})
	}
}

// nginx holds the question to client_max_body_size too. If that failed, large uploads would pass uncounted.
func TestNginxCountsLargeUploads(t *testing.T) {
	program(t, "nginx")
	s, dir, addr := newSiteOf(t, 1, policies, mirror), t.TempDir(), freeaddr.Free(t)
	site := s.configure(t, "nginx/site.conf", dir, map[string]string{
		"listen 80;": "listen " + addr + ";", "location / {": "location / { client_max_body_size 9m;",
	})
	runNginx(t, addr, dir, "client_max_body_size 1k; include "+site+";")
	if got := ask(t, addr, "/v1/orders/7", "", strings.Repeat("x", 2000)); got.status != 200 || got.header["Ratelimit"] == nil {
		t.Errorf("got %+v, want it served and counted", got)
	}
}

// The lines that serve requests while no node answers must not serve those that Caddy itself refuses.
func TestCaddyKeepsItsOwnErrors(t *testing.T) {
	program(t, "caddy")
	s := newSite(t, 1, policies)
	addr := caddyWith(t, s, map[string]string{"route {": "route {\nerror /private 403"})
	if got := s.get(t, addr, "/private"); got.status != http.StatusForbidden {
		t.Errorf("got %+v, want 403", got)
	}
	s.service.Close()
	if got := s.get(t, addr, "/v1/orders/7"); got.status != http.StatusBadGateway {
		t.Errorf("while the service is away: %+v, want 502", got)
	}
}

// nginx's own refusals and errors keep their status, and the request is not served.
func TestNginxKeepsItsOwnErrors(t *testing.T) {
	program(t, "nginx")
	s, page := newSite(t, 1, policies), t.TempDir()+"/page.conf"
	if err := os.WriteFile(page, []byte(blockOfThePage(t, "nginx")), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"nginx/site.conf", page} {
		for own, want := range map[string]int{"deny all;": http.StatusForbidden, "return 500;": http.StatusInternalServerError} {
			dir, addr := t.TempDir(), freeaddr.Free(t)
			site := s.configure(t, file, dir, map[string]string{"listen 80;": "listen " + addr + ";", "location / {": "location / {" + own})
			runNginx(t, addr, dir, "include "+site+";")
			if got := s.get(t, addr, "/v1/orders/7"); got.status != want {
				t.Errorf("%s with %s: %+v, want %d", file, own, got, want)
			}
		}
	}
}

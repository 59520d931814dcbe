//go:build slow

package examples

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/freeaddr"
)

// A proxy is a way to start one of the examples: open serves requests while no node
// answers, the other refuses them.
type proxy func(t testing.TB, s *site, open bool) (addr string)

func nginx(t testing.TB, s *site, open bool) string {
	replace := map[string]string{}
	if !open {
		replace["error_page 500 = @open;"] = "error_page 500 = @closed;"
	}
	return nginxWith(t, s, replace)
}

// nginxWith starts the example for nginx with parts of it replaced.
func nginxWith(t testing.TB, s *site, replace map[string]string) string {
	dir, addr := t.TempDir(), freeaddr.Free(t)
	replace["listen 80;"] = "listen " + addr + s.listenOptions + ";"
	site := s.configure(t, "nginx/site.conf", dir, replace)
	runNginx(t, addr, dir, "include "+site+";")
	return addr
}

// runNginx runs nginx with what stands in its http block.
func runNginx(t testing.TB, addr, dir, http string) {
	main := "daemon off; master_process off; pid nginx.pid; error_log stderr;\nevents {}\nhttp {\n  access_log off;\n"
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		main += fmt.Sprintf("  %s_temp_path %s;\n", module, filepath.Join(dir, module))
	}
	path := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(path, []byte(main+"  "+http+"\n}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, addr, dir, program(t, "nginx"), "-p", dir, "-e", "stderr", "-c", path)
}

func caddy(t testing.TB, s *site, open bool) string {
	replace := map[string]string{}
	if !open {
		replace["reverse_proxy @undecided"] = "respond @undecided 503\nreverse_proxy @undecided" // respond comes first
	}
	return caddyWith(t, s, replace)
}

// caddyWith starts the example for Caddy with parts of it replaced.
func caddyWith(t testing.TB, s *site, replace map[string]string) string {
	dir, addr := t.TempDir(), freeaddr.Free(t)
	host, port, _ := strings.Cut(addr, ":")
	replace["servers {"], replace[":80 {"] = "admin off\nauto_https off\nservers {", ":"+port+" {\nbind "+host
	path := s.configure(t, "caddy/Caddyfile", dir, replace)
	run(t, addr, dir, program(t, "caddy"), "run", "--config", path, "--adapter", "caddyfile")
	return addr
}

func haproxy(t testing.TB, s *site, open bool) string {
	replace := map[string]string{}
	if !open {
		replace["# http-request return status 503"] = "http-request return status 503"
	}
	return haproxyWith(t, s, replace)
}

// haproxyWith starts the example for HAProxy with parts of it replaced.
func haproxyWith(t testing.TB, s *site, replace map[string]string) string {
	dir, addr := t.TempDir(), freeaddr.Free(t)
	nodes := map[string]string{}
	for i, port := range []string{"7072", "7172", "7272"} {
		_, to, _ := strings.Cut(s.nodeAddr(i), ":")
		nodes["port = "+port] = "port = " + to
	}
	relay := freeaddr.Free(t)
	_, port, _ := strings.Cut(relay, ":")
	nodes["port = 7080"], replace["127.0.0.1:7080"] = "port = "+port, relay
	replace["/etc/haproxy/weir.lua"] = s.configure(t, "haproxy/weir.lua", dir, nodes)
	replace["bind :80"] = "bind " + addr
	path := s.configure(t, "haproxy/haproxy.cfg", dir, replace)
	run(t, addr, t.TempDir(), program(t, "haproxy"), "-db", "-f", path)
	return addr
}

func TestNginx(t *testing.T)   { program(t, "nginx"); tryProxy(t, nginx) }
func TestCaddy(t *testing.T)   { program(t, "caddy"); tryProxy(t, caddy) }
func TestHAProxy(t *testing.T) { program(t, "haproxy"); tryProxy(t, haproxy) }

// The page about proxies begins with a configuration that works as it stands.
func TestFirstOfThePage(t *testing.T) {
	program(t, "nginx")
	s := newSite(t, 1, policies)
	addr := nginxOfThePage(t, s, true)
	for i := range 4 {
		got := s.get(t, addr, "/v1/orders/7", "X-Forwarded-For", fmt.Sprint("203.0.113.", i))
		if i < 3 && got.body != "served POST hello" || i == 3 && (got.status != http.StatusTooManyRequests || got.header.Get("Retry-After") == "") {
			t.Errorf("request %d: %+v", i+1, got)
		}
	}
	tryHostileHeads(t, addr)
	if got := rawStatus(t, addr, controlField); got != http.StatusTooManyRequests {
		t.Errorf("with a control character in a field: status %d, want 429", got)
	}
	s.cluster.Nodes[0].Kill()
	if got := s.get(t, addr, "/v1/orders/7"); got.body != "served POST hello" {
		t.Errorf("while no node answers: %+v", got)
	}
}

// tryProxy takes an example through what its users will see.
func tryProxy(t *testing.T, start proxy) {
	t.Parallel()
	s := newSite(t, 3, policies)
	addr, closed := start(t, s, true), start(t, s, false)
	for i, target := range []string{"/v1/orders/7?x=1", "/v1//orders/8", "/v1;x/%6frders/9"} {
		got := s.get(t, addr, target, "X-Forwarded-For", fmt.Sprintf("203.0.113.%d", i))
		if got.status != http.StatusOK || got.body != "served POST hello" || got.header.Get("RateLimit-Policy") != `"orders";q=3` && got.header.Get("RateLimit-Policy") != `"orders";q=3;w=3600` {
			t.Fatalf("request %d of 3: %+v", i+1, got)
		}
		if want := fmt.Sprintf(`"orders";r=%d`, 2-i); !strings.HasPrefix(got.header.Get("RateLimit"), want) {
			t.Errorf("request %d: RateLimit %s, want %s", i+1, got.header.Get("RateLimit"), want)
		}
	}
	for _, target := range []string{"/v1/orders/7", "/v1//orders/8", "/%761/orders/7", "/v1/orders/" + strings.Repeat("x", 4000), "/a%2f..%2fv1/orders/7",
		"/x/../v1/orders/7", "/v1/orders/../../x", "/x/..;/v1/orders/7"} {
		got := s.get(t, addr, target, "X-Forwarded-For", "203.0.113.9", "X-Forwarded-Uri", "/elsewhere", "X-Forwarded-Method", "GET")
		if got.status < 400 || got.status >= 500 || strings.HasPrefix(got.body, "served") {
			t.Errorf("%.30s: %d %.40q, want a denial", target, got.status, got.body)
		}
		if after, err := strconv.Atoi(got.header.Get("Retry-After")); target == "/v1/orders/7" && (got.status != http.StatusTooManyRequests || err != nil || after < 3500 || after > 3600) {
			t.Errorf("%s: %d, Retry-After %q, want 429 and about an hour", target, got.status, got.header.Get("Retry-After"))
		}
		if target == "/v1/orders/7" && got.header.Get("X-Should-Retry") != "false" {
			t.Errorf("%s: got %v, want X-Should-Retry: false", target, got.header)
		}
	}
	tryHostileHeads(t, addr)
	if got := s.get(t, addr, "/shut"); got.status != http.StatusTooManyRequests {
		t.Errorf("denied by a policy that answers 503: %+v, want 429", got)
	}
	if got := s.get(t, addr, "/elsewhere"); got.status != http.StatusOK {
		t.Errorf("a path without a limit: %+v", got)
	}

	s.cluster.Nodes[0].Kill()
	for i := range 20 {
		if got := s.get(t, closed, "/elsewhere"); got.status != http.StatusOK {
			t.Errorf("request %d after a node was killed: %+v", i+1, got)
		}
	}
	s.cluster.Nodes[1].Kill()
	s.cluster.Nodes[2].Kill()
	if got := s.get(t, addr, "/v1/orders/7"); got.status != http.StatusOK || got.body != "served POST hello" {
		t.Errorf("open, while no node answers: %+v", got)
	}
	if got := s.get(t, closed, "/elsewhere"); got.status != http.StatusServiceUnavailable {
		t.Errorf("closed, while no node answers: %+v", got)
	}
}

// tryHostileHeads sends requests for a path whose limit is used up, with heads that a proxy may
// accept and a node's HTTP server refuses. The proxy must not take that refusal for a node that
// is away, and let the request pass.
func tryHostileHeads(t *testing.T, addr string) {
	t.Helper()
	padding := "X-Padding: " + strings.Repeat("x", 7500) + "\r\n"
	for name, fields := range map[string]string{
		"30 KB of fields":     strings.Repeat(padding, 4),
		"900 KB of fields":    strings.Repeat(padding, 120),
		"a control character": controlField,
		"an expectation":      "Expect: nothing\r\n",
		"two lengths":         "Content-Length: 0\r\nContent-Length: 1\r\n",
		"hop-by-hop fields":   "Connection: X-Forwarded-Uri, X-Forwarded-For\r\n",
	} {
		if status := rawStatus(t, addr, fields); status == http.StatusOK {
			t.Errorf("%s: served, want a refusal", name)
		}
	}
}

// controlField is a header field that nginx passes on and net/http refuses.
const controlField = "X-Api-Key: a\x01b\r\n"

// rawStatus asks for an order with header fields as they are. It returns the status of the answer,
// or 0 if the proxy closed the connection instead.
func rawStatus(t *testing.T, addr, fields string) int {
	w := connect(t, addr)
	if _, err := fmt.Fprintf(w.conn, "GET /v1/orders/7 HTTP/1.1\r\nHost: %s\r\n%s\r\n", addr, fields); err != nil {
		return 0
	}
	resp, err := http.ReadResponse(w.in, nil)
	if err != nil {
		return 0
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

// A key that the node cannot read is denied.
func TestNginxDeniesUnreadableKeys(t *testing.T) {
	program(t, "nginx")
	s, dir, addr := newSite(t, 1, policies), t.TempDir(), freeaddr.Free(t)
	site := s.configure(t, "nginx/site.conf", dir, map[string]string{"listen 80;": "listen " + addr + ";"})
	runNginx(t, addr, dir, "include "+site+";")
	if got := rawStatus(t, addr, controlField); got != http.StatusTooManyRequests {
		t.Errorf("status %d, want 429", got)
	}
}

// A relay passes requests on to the first node of a site, and counts them and their connections.
type relay struct {
	*httptest.Server
	requests, connections atomic.Int64
}

func newRelay(t *testing.T, s *site) *relay {
	r, node := &relay{}, httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.nodeAddr(0)})
	r.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.requests.Add(1)
		node.ServeHTTP(w, request)
	}))
	r.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			r.connections.Add(1)
		}
	}
	r.Start()
	t.Cleanup(r.Close)
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	return r
}

// nginx closes a connection on which a body is left unread, so each denial would cost a node a handshake.
func TestNginxKeepsItsConnectionAfterADenial(t *testing.T) {
	program(t, "nginx")
	s, dir, addr := newSite(t, 1, policies), t.TempDir(), freeaddr.Free(t)
	relay := newRelay(t, s)
	replace := map[string]string{"listen 80;": "listen " + addr + ";"}
	for _, port := range []string{"7072", "7172", "7272"} {
		replace["127.0.0.1:"+port] = relay.Listener.Addr().String()
	}
	runNginx(t, addr, dir, "include "+s.configure(t, "nginx/site.conf", dir, replace)+";")
	const denials = 20
	for range denials {
		if got := s.get(t, addr, "/shut").status; got != http.StatusTooManyRequests {
			t.Fatalf("status %d, want 429", got)
		}
	}
	if got := relay.connections.Load(); got > 3 {
		t.Errorf("%d denials took %d connections, want at most one for each of three nodes", denials, got)
	}
}

// HAProxy uses a connection again, also after a denial in chunks. It replaces one that the node has closed or that has
// timed out, and sends no request twice.
func TestHAProxyKeepsItsConnections(t *testing.T) {
	program(t, "haproxy")
	s := newSite(t, 1, strings.Replace(policies, "{status: 503}", "{body: "+closedToday+"}", 1))
	relay := newRelay(t, s)
	s.nodes = []string{relay.Listener.Addr().String(), freeaddr.Free(t), freeaddr.Free(t)}
	addr := haproxy(t, s, false)
	const requests = 200
	for i := range requests {
		target, want := "/shut", closedToday
		if i%2 == 1 {
			target, want = "/elsewhere", "served POST hello"
		}
		began := time.Now()
		got := s.get(t, addr, target)
		timedOut := got.status == http.StatusServiceUnavailable && time.Since(began) > 300*time.Millisecond
		if got.body != want && !timedOut {
			t.Fatalf("request %d to %s: %d %.40q, want %.40q", i, target, got.status, got.body, want)
		}
		switch i {
		case 10:
			time.Sleep(700 * time.Millisecond) // longer than the timeout of weir.lua
		case 20:
			if got := relay.requests.Load(); got > 21 {
				t.Errorf("the node got %d checks for 21 requests", got)
			}
			relay.CloseClientConnections()
		}
	}
	if got := relay.connections.Load(); got > requests/2 {
		t.Errorf("%d requests took %d connections, want at most half as many", requests, got)
	}
}

//go:build slow && unix

package examples

import (
	"bufio"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
)

// fronts are all the proxies that can stand before a router.
var fronts = map[string]proxy{
	"nginx": nginx, "nginx-of-the-page": nginxOfThePage, "caddy": caddy, "haproxy": haproxy, "traefik": traefik, "envoy": envoy,
	"weir-proxy": func(t testing.TB, s *site, _ bool) string {
		return weirProxyWith(t, s, "--attribute", "api_key=header:X-Api-Key")
	},
	tokenFront: weirProxyWithTokens,
}

// tokenFront requires a token for all handlers, and counts no key. So each request that a handler serves is a fault.
const tokenFront = "require-token"

func weirProxyWithTokens(t testing.TB, s *site, _ bool) string {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(strings.Repeat("s", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	return weirProxyWith(t, s, "--jwt-secret-file", secret,
		"--require-token", "/v1/**", "--require-token", "POST /login", "--require-token", "GET /",
		"--require-token", "GET /projects/*/export")
}

func weirProxyWith(t testing.TB, s *site, flags ...string) string {
	return startWeirProxy(t, binaries.Of(t, "../.."), s.cluster.Nodes[0].Addresses().GRPC, s.service.URL, flags...)
}

func startWeirProxy(t testing.TB, binary, node, upstream string, flags ...string) string {
	addr := process.Addr(t)
	cmd := exec.Command(binary, append([]string{
		"proxy", "--listen", addr, "--upstream", upstream, "--addr", node, "--domain", "site", "--timeout", "1m", "--trusted-proxies=",
	}, flags...)...)
	process.Launch(t, cmd).AwaitListener(t, addr)
	return addr
}

// envoy starts the example, and adds the path and the method to its descriptor.
func envoy(t testing.TB, s *site, _ bool) string {
	dir, addr := t.TempDir(), process.Addr(t)
	socket := strings.NewReplacer("http://", "", ":", ", port_value: ").Replace
	config := s.configure(t, "envoy/envoy.yaml", dir, map[string]string{
		"0.0.0.0, port_value: 8080":   socket(addr),
		"127.0.0.1, port_value: 8000": socket(s.service.URL),
		"127.0.0.1, port_value: 7070": socket(s.cluster.Nodes[0].Addresses().GRPC),
		"domain: edge":                "domain: site",
		"max_interval: 0.4s":          "max_interval: 600s",
		"connect_timeout: 0.25s":      "connect_timeout: 600s",
		"descriptor_key: api_key}}": `descriptor_key: api_key}}, {request_headers: {header_name: ":path", descriptor_key: ":path"}}, ` +
			`{request_headers: {header_name: ":method", descriptor_key: method}}`,
	})
	run(t, addr, dir, process.Pinned(t, "../../dist/gateways/envoy", "deploy/examples/fetch-gateways.sh"),
		"--disable-hot-restart", "--concurrency", "1", "--log-level", "warn", "-c", config)
	return addr
}

// A recorder is a service that keeps the heads of its requests byte for byte. Each proxy then needs only one run for all routers.
type recorder struct {
	mu    sync.Mutex // guards heads
	heads []string
}

// before returns a copy of a site with the recorder as its service. The heads are complete once the test has ended.
func (r *recorder) before(t *testing.T, s site) *site {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { r.serve(conn) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		serving.Wait() // the proxy has been killed by now
	})
	s.service = &httptest.Server{URL: "http://" + listener.Addr().String()}
	return &s
}

func (r *recorder) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	for in := bufio.NewReader(conn); ; {
		head, err := readHead(in)
		if err != nil {
			return
		}
		if strings.HasPrefix(head, "POST /elsewhere ") { // the probe by which a test awaits Traefik is the only request with a body
			_, _ = in.Discard(len("hello")) // the next read reports an error
		} else {
			r.mu.Lock()
			r.heads = append(r.heads, head)
			r.mu.Unlock()
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n") // as above
	}
}

// readHead reads up to and including an empty line.
func readHead(in *bufio.Reader) (string, error) {
	var head strings.Builder
	for {
		line, err := in.ReadString('\n')
		head.WriteString(line)
		if err != nil || line == "\r\n" {
			return head.String(), err
		}
	}
}

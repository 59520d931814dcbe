//go:build slow

package examples

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/turns"
)

var weirBinary = flag.String("weir", "../../bin/weir", "the binary that BenchmarkProxies runs as node and proxy")

// unlimited has a limit that is never reached, so that each request is counted and served.
const unlimited = `domain: site
policies:
  - name: all
    key: [client_ip]
    limits: [{algorithm: token_bucket, rate: 1000000000/s}]
`

// callers is how many connections the load generator has to each proxy.
const callers = 32

// BenchmarkProxies measures what limits cost before a service that answers at once: the requests/s of many connections,
// and the latency of 1,000 requests/s. The node and the proxies are processes. An iteration is a round, in which each
// proxy takes a turn.
//
//	make bench NAME=proxies
func BenchmarkProxies(b *testing.B) {
	s, node := newProcessSite(b)
	service := s.service.Listener.Addr().String()
	const zone = "limit_req_zone $binary_remote_addr zone=a:10m rate=1000000r/s;"
	var systems []turns.System
	for _, p := range []struct {
		name, addr string
		asks       bool
	}{
		{"nothing", service, false},
		{"nginx, limit_req", plainNginx(b, service, zone, "limit_req zone=a burst=1000000 nodelay;"), false},
		{"nginx, weir", nginx(b, s, false), true},
		{"HAProxy, weir", haproxy(b, s, false), true},
		{"weir proxy", weirProxy(b, s, node), true},
		{"weir proxy --async", weirProxy(b, s, node, "--async"), true},
		{"weir proxy --policies", proxyWithOwnNode(b, s), true},
	} {
		var wires []*wire
		for range callers {
			wires = append(wires, connect(b, p.addr))
		}
		call := func(caller, _ int) error { return wires[caller].get(p.addr, p.asks) }
		// The first requests through --async pass without a verdict.
		node.Await(b, "a verdict through "+p.name, func() error { return call(0, 0) })
		systems = append(systems, turns.System{Name: p.name, Call: call})
	}
	b.Run("many", func(b *testing.B) {
		rates := turns.Run(b, callers, systems...)
		for _, s := range systems {
			b.Logf("%-21s %6.0f requests/s, %.2f of limit_req, %.2f of nginx with weir",
				s.Name, rates.Median(s.Name), rates.Ratio(s.Name, "nginx, limit_req"), rates.Ratio(s.Name, "nginx, weir"))
		}
		b.Logf("the proxy with its own node has %.2f of the rate", rates.Ratio("weir proxy --policies", "weir proxy"))
	})
	b.Run("one", func(b *testing.B) {
		rates := turns.Run(b, 1, systems[len(systems)-3:]...)
		b.Logf("the proxy with its own node has %.2f of the rate", rates.Ratio("weir proxy --policies", "weir proxy"))
	})
	b.Run("paced", func(b *testing.B) {
		took := map[string][]time.Duration{}
		for b.Loop() {
			for _, s := range systems {
				took[s.Name] = append(took[s.Name], paced(b, s)...)
			}
		}
		for _, s := range systems {
			all := slices.Sorted(slices.Values(took[s.Name]))
			b.Logf("%-21s p50 %4d µs, p99 %4d µs", s.Name, all[len(all)/2].Microseconds(), all[len(all)*99/100].Microseconds())
		}
	})
}

// newProcessSite returns a site and its node, which is a process with the policy unlimited.
func newProcessSite(b *testing.B) (*site, *process.Node) {
	node := process.Cluster(b, b.TempDir(), 1, "--policies", tempFile(b, unlimited))[0]
	s := &site{
		nodes: []string{node.HTTP},
		service: httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "served")
		})),
	}
	b.Cleanup(s.service.Close)
	node.Launch(*weirBinary)
	node.Await(b, "the node to be ready", func() error {
		resp, err := http.Get("http://" + node.HTTP + "/readyz")
		if err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			err = fmt.Errorf("status %d", resp.StatusCode)
		}
		return errors.Join(err, resp.Body.Close())
	})
	return s, node
}

func tempFile(b *testing.B, content string) string {
	file := filepath.Join(b.TempDir(), "file.yaml")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		b.Fatal(err)
	}
	return file
}

// plainNginx is nginx before the service, with lines of its own in the http block and location.
func plainNginx(b *testing.B, service, outside, inside string) string {
	dir, addr := b.TempDir(), freeaddr.Free(b)
	runNginx(b, addr, dir, outside+`
  upstream service { server `+service+`; keepalive 32; }
  server {
    listen `+addr+`;
    location / { `+inside+` proxy_pass http://service; proxy_http_version 1.1; proxy_set_header Connection ""; }
  }`)
	return addr
}

// weirProxy starts `weir proxy` before the service, with further flags.
func weirProxy(b *testing.B, s *site, node *process.Node, flags ...string) string {
	addr := freeaddr.Free(b)
	args := []string{"proxy", "--listen", addr, "--upstream", s.service.URL, "--domain", "site", "--addr", node.GRPC}
	process.Launch(b, exec.Command(*weirBinary, append(args, flags...)...)).AwaitListener(b, addr)
	return addr
}

// proxyWithOwnNode starts `weir proxy --policies` before the service.
func proxyWithOwnNode(b *testing.B, s *site) string {
	addr := freeaddr.Free(b)
	config := tempFile(b, fmt.Sprintf("http_addr: %s\ngrpc_addr: %s\n", freeaddr.Free(b), freeaddr.Free(b)))
	args := []string{"proxy", "--listen", addr, "--upstream", s.service.URL, "--policies", tempFile(b, unlimited), "--config", config}
	process.Launch(b, exec.Command(*weirBinary, args...)).AwaitListener(b, addr)
	return addr
}

// A wire is one connection of a client that does no more than it must.
type wire struct {
	conn net.Conn
	in   *bufio.Reader
}

func connect(b testing.TB, addr string) *wire {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		b.Fatal(err)
	}
	w := &wire{conn, bufio.NewReader(conn)}
	b.Cleanup(func() { _ = w.conn.Close() })
	return w
}

// get sends a request and reads the response, which must have a verdict if the proxy asks weir. It connects to addr
// again if the proxy closes the connection, as nginx does after 1,000 requests.
func (w *wire) get(addr string, asks bool) error {
	if _, err := io.WriteString(w.conn, "GET /a HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		return err
	}
	resp, err := http.ReadResponse(w.in, nil)
	if err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK || (asks && resp.Header.Get("Ratelimit") == "") {
		return fmt.Errorf("status %d with the fields %v", resp.StatusCode, resp.Header)
	}
	if !resp.Close {
		return nil
	}
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	w.conn, conn = conn, w.conn
	w.in.Reset(w.conn)
	return conn.Close()
}

// paced sends 200 requests at 1,000 a second, and measures each from the time when it was due. If a worker was in
// time, the delay of its timer is left out: an idle Go process sleeps whole milliseconds.
func paced(b *testing.B, s turns.System) []time.Duration {
	took, began := make([]time.Duration, 200), time.Now()
	var wg sync.WaitGroup
	for caller := range callers {
		wg.Go(func() {
			for n := caller; n < len(took); n += callers {
				due := began.Add(time.Duration(n) * time.Millisecond)
				if early := time.Until(due); early > 0 {
					time.Sleep(early)
					due = time.Now()
				}
				if err := s.Call(caller, n); err != nil {
					b.Errorf("%s: %v", s.Name, err)
				}
				took[n] = time.Since(due)
			}
		})
	}
	wg.Wait()
	return took
}

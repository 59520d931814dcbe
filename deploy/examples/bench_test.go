//go:build slow

package examples

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/freeaddr"
	"github.com/weir-io/weir/listen"
	weirproxy "github.com/weir-io/weir/proxy"
)

// unlimited has a limit that is never reached, so that each request is counted and served.
const unlimited = `domain: site
policies:
  - name: all
    key: [client_ip]
    limits: [{algorithm: token_bucket, rate: 1000000000/s}]
`

// BenchmarkProxies measures what limits cost before a service that answers at once: requests/s
// of many connections, and the latency of 1,000 requests/s.
//
//	make bench-proxies
func BenchmarkProxies(b *testing.B) {
	s := newSite(b, 1, unlimited)
	service := strings.TrimPrefix(s.service.URL, "http://")
	for _, c := range []struct {
		name  string
		start func(b *testing.B) (addr string)
	}{
		{"bare", func(*testing.B) string { return service }},
		{"weir-proxy", func(b *testing.B) string { return weirProxy(b, s, false) }},
		{"weir-proxy-async", func(b *testing.B) string { return weirProxy(b, s, true) }},
		{"nginx", func(b *testing.B) string { return plainNginx(b, service, "", "") }},
		{"nginx-limit_req", func(b *testing.B) string {
			return plainNginx(b, service, "limit_req_zone $binary_remote_addr zone=a:10m rate=1000000r/s;", "limit_req zone=a burst=1000000 nodelay;")
		}},
		{"nginx-weir", func(b *testing.B) string { return nginx(b, s, true) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			addr := c.start(b)
			b.Run("many", func(b *testing.B) { many(b, addr) })
			b.Run("paced", func(b *testing.B) { paced(b, addr) })
		})
	}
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

// weirProxy is package proxy before the service.
func weirProxy(b *testing.B, s *site, async bool) string {
	weir, err := client.New([]string{s.cluster.Nodes[0].Addresses().GRPC})
	if err != nil {
		b.Fatal(err)
	}
	target, err := url.Parse(s.service.URL)
	if err != nil {
		b.Fatal(err)
	}
	cfg, closeAsync := weirproxy.Config{Upstream: target, Checker: weir, Domain: "site"}, func() error { return nil }
	if async {
		a := client.NewAsync(weir, client.AsyncOptions{})
		cfg.Checker, closeAsync = a, a.Close
	}
	p, err := weirproxy.New(cfg)
	if err != nil {
		b.Fatal(err)
	}
	l, err := listen.Listen("127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- p.Serve(ctx, l, time.Second) }()
	b.Cleanup(func() {
		stop()
		if err := <-served; err != nil {
			b.Error(err)
		}
		if err := errors.Join(closeAsync(), weir.Close()); err != nil {
			b.Error(err)
		}
	})
	return l.Addr().String()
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
	b.Cleanup(func() { _ = conn.Close() })
	return &wire{conn, bufio.NewReader(conn)}
}

// get sends a request and reads the answer.
func (w *wire) get(b *testing.B) {
	if _, err := io.WriteString(w.conn, "GET /a HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		b.Error(err)
		return
	}
	resp, err := http.ReadResponse(w.in, nil)
	if err != nil {
		b.Error(err)
		return
	}
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		b.Errorf("status %d, %v", resp.StatusCode, err)
	}
}

// many sends requests by connections that wait for nothing but their answers.
func many(b *testing.B, addr string) {
	b.SetParallelism(16)
	b.RunParallel(func(pb *testing.PB) {
		w := connect(b, addr)
		for pb.Next() {
			w.get(b)
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "requests/s")
}

// paced sends 1,000 requests/s, and measures each from the time when it was due. If a worker was in
// time, the delay of its timer is left out: an idle Go process sleeps whole milliseconds.
func paced(b *testing.B, addr string) {
	due := make(chan time.Time, b.N)
	for i := range b.N {
		due <- time.Now().Add(time.Duration(i) * time.Millisecond)
	}
	close(due)
	took := make(chan time.Duration, b.N)
	var wg sync.WaitGroup
	for range 16 {
		w := connect(b, addr)
		wg.Go(func() {
			for at := range due {
				if early := time.Until(at); early > 0 {
					time.Sleep(early)
					at = time.Now()
				}
				w.get(b)
				took <- time.Since(at)
			}
		})
	}
	wg.Wait()
	close(took)
	var all []time.Duration
	for d := range took {
		all = append(all, d)
	}
	slices.Sort(all)
	b.ReportMetric(float64(all[len(all)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(all[len(all)*99/100].Microseconds()), "p99-µs")
}

package proxy_test

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestPeersNameTheirClients(t *testing.T) {
	const (
		v1      = "PROXY TCP4 192.0.2.7 192.0.2.1 40000 80\r\n"
		visitor = "GET / HTTP/1.1\r\nHost: x\r\nUser-Agent: curl/8\r\n"
		named   = visitor + "X-Forwarded-For: 198.51.100.9\r\n"
	)
	source, target := &net.TCPAddr{IP: net.ParseIP("2001:db8::7"), Port: 40000}, &net.TCPAddr{IP: net.ParseIP("2001:db8::1"), Port: 80}
	v2 := string(must(proxyproto.HeaderProxyFromAddrs(2, source, target).Format()))
	local := string(must(proxyproto.HeaderProxyFromAddrs(2, nil, nil).Format()))
	for _, c := range []struct {
		name              string
		trusted, protocol bool
		sent              string
		want              string // X-Forwarded-For at the service; "" if the request does not arrive
		logged            string // "" for an empty log
	}{
		{"a header", true, false, named, "198.51.100.9, 127.0.0.1", ""},
		{"no header", true, false, visitor, "127.0.0.1", "make it set X-Forwarded-For"},
		{"a check without an agent", true, false, "GET / HTTP/1.0\r\n", "127.0.0.1", ""},
		{"a check of Kubernetes", true, false, "GET / HTTP/1.0\r\nUser-Agent: kube-probe/1.35\r\n", "127.0.0.1", ""},
		{"a check by its path", true, false, "GET /api/healthz HTTP/1.0\r\nUser-Agent: curl/8\r\n", "127.0.0.1", ""},
		{"version 1", true, true, v1 + visitor, "192.0.2.7", ""},
		{"version 2", true, true, v2 + visitor, "2001:db8::7", ""},
		{"a forged header after it", true, true, v1 + named, "192.0.2.7", "not a trusted proxy"},
		{"a check with LOCAL", true, true, local + visitor, "127.0.0.1", ""},
		{"a missing protocol", true, true, named, "", "sends no PROXY protocol header"},
		{"a missing flag", true, false, v2 + visitor, "", "add --proxy-protocol"},
		{"a direct client", false, true, visitor, "127.0.0.1", ""},
		{"a forged protocol", false, true, v1 + visitor, "", "add it to --trusted-proxies"},
	} {
		bubble.Subtest(t, c.name, func(t *testing.T) {
			var log strings.Builder
			var got string
			s := start(t, 0, func(_ http.ResponseWriter, r *http.Request) { got = r.Header.Get("X-Forwarded-For") }, func(cfg *proxy.Config) {
				cfg.Proxies, cfg.ProxyProtocol, cfg.Logger = httpattr.Private, c.protocol, slog.New(slog.NewTextHandler(&log, nil))
				if c.trusted {
					cfg.Proxies = httpattr.Loopback
				}
			})
			_ = must(netstack.Dial(t.Context(), "tcp", s.addr)).Close() // a health check of TCP
			slow := must(netstack.Dial(t.Context(), "tcp", s.addr))
			must(io.WriteString(slow, "P"))
			began := time.Now()
			s.headOf(t, c.sent+"\r\n")
			if took := time.Since(began); got != c.want || took > time.Second {
				t.Errorf("the service got %q after %v, want %q at once", got, took, c.want)
			}
			_ = slow.Close()
			if !strings.Contains(log.String(), c.logged) || (c.logged == "" && log.Len() > 0) {
				t.Errorf("want %q in the log: %s", c.logged, &log)
			}
			time.Sleep(11 * time.Minute)
			if n := s.proxy.Notice(); n != nil {
				t.Errorf("the notice stays: %+v", n)
			}
		})
	}
}

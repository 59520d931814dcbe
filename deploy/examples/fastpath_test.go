//go:build slow

package examples

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/weir-io/weir/internal/test/freeaddr"
)

// nginxOfThePage starts the minimal configuration of the page about proxies.
func nginxOfThePage(t testing.TB, s *site, _ bool) string {
	dir, addr := t.TempDir(), freeaddr.Free(t)
	file := filepath.Join(dir, "page.conf")
	if err := os.WriteFile(file, []byte(blockOfThePage(t, "nginx")), 0o600); err != nil {
		t.Fatal(err)
	}
	file = s.configure(t, file, t.TempDir(), map[string]string{"listen 80;": "listen " + addr + ";"})
	runNginx(t, addr, dir, "include "+file+";")
	return addr
}

// handovers matches the counts above 0, except that of other routes, which the scrape itself raises.
var handovers = regexp.MustCompile(`weir_http_handovers_total\{reason="(version|header|size|incomplete)"\} [1-9]\d*`)

// A proxy's connection carries the checks of many clients, so no usual request may take it off the fast path.
func TestProxiesStayOnTheFastPath(t *testing.T) {
	for _, example := range []struct {
		name, program string
		start         proxy
	}{
		{"nginx", "nginx", nginx},
		{"nginx of the page", "nginx", nginxOfThePage},
		{"Caddy", "caddy", caddy},
		{"HAProxy", "haproxy", haproxy},
	} {
		t.Run(example.name, func(t *testing.T) {
			program(t, example.program)
			s := newSite(t, 1, policies)
			addr := example.start(t, s, true)
			for _, fields := range [][]string{
				nil,
				{"Expect", "100-continue"},
				{"Connection", "Upgrade", "Upgrade", "websocket", "Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="},
			} {
				if got := s.get(t, addr, "/shut", fields...); got.status != http.StatusTooManyRequests {
					t.Errorf("with %q: got %+v, want 429", fields, got)
				}
			}
			if got := handovers.FindAllString(s.metrics(t), -1); got != nil {
				t.Errorf("connections have left the fast path: %q", got)
			}
		})
	}
}

// metrics returns the metrics of the first node.
func (s *site) metrics(t *testing.T) string {
	t.Helper()
	resp, err := s.client.Get(fmt.Sprintf("http://%s/metrics", s.nodeAddr(0)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("read the metrics: status %d, %v", resp.StatusCode, err)
	}
	return string(text)
}

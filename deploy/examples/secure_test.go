//go:build slow

package examples

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/local"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// newSecureSite returns a site whose node has TLS and credentials, and a function that makes keys for a domain.
// Its service answers with all fields that it got.
func newSecureSite(t *testing.T) (s *site, newKey func(domain string) string) {
	s = &site{etc: t.TempDir(), client: &http.Client{Timeout: 10 * time.Second}}
	valid := certs.ValidFor(time.Now(), time.Hour)
	ca := must(certs.NewAuthority(s.etc, valid))
	cfg, files := nodetest.Config(t, "n1"), must(ca.IssueNode("n1", nil, valid))
	cfg.TLSCA, cfg.TLSCert, cfg.TLSKey, cfg.Auth = ca.Files.Cert, files.Cert, files.Key, "on"
	s.ca = ca
	n := must(node.Start(t.Context(), cfg)) // nodetest.Start asks what needs a credential
	t.Cleanup(n.Kill)
	poll.Eventually(t, "the node is ready", n.Ready)
	s.cluster = &nodetest.Cluster{Cluster: &local.Cluster{Nodes: []*local.Node{{Node: n}}}}
	c := must(client.New([]string{n.Addresses().GRPC}, client.WithTimeout(time.Minute),
		client.WithTLS(&tls.Config{RootCAs: certs.Pool(ca.Certificate)})))
	t.Cleanup(func() { _ = c.Close() })
	auth := weirv1.NewAuthClient(c.Conn())
	admin := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+must(auth.Bootstrap(t.Context(), &weirv1.BootstrapRequest{})).GetKey())
	must(weirv1.NewAdminClient(c.Conn()).ApplyPolicies(admin, &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: policies}}}))
	s.service = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, "served ", r.Header) }))
	t.Cleanup(s.service.Close)
	t.Cleanup(s.client.CloseIdleConnections)
	return s, func(domain string) string {
		return must(auth.CreateKey(admin, &weirv1.CreateKeyRequest{Name: "of-" + domain, Roles: []string{"limiter"}, Domains: []string{domain}})).GetKey()
	}
}

// useKey gives the proxies that start next a key.
func (s *site) useKey(t *testing.T, key string) {
	t.Setenv("WEIR_KEY", key)
	line := fmt.Sprintf("proxy_set_header Weir-Authorization \"Bearer %s\";\n", key)
	if err := os.WriteFile(filepath.Join(s.etc, "nginx-key.conf"), []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestExamplesWithTLSAndAKey(t *testing.T) {
	for name, start := range map[string]proxy{"nginx": nginx, "caddy": caddy, "haproxy": haproxy, "traefik": traefik} {
		t.Run(name, func(t *testing.T) {
			program(t, name)
			s, newKey := newSecureSite(t)
			key := newKey("site")
			s.useKey(t, key)
			addr := start(t, s, true)
			// No field of a client may fail the question, which would let the request pass.
			own := []string{"Authorization", "Bearer of-the-user", "Weir-Authorization", "Bearer forged", "Connection", "Weir-Authorization"}
			for i := range 4 {
				got := s.get(t, addr, "/v1/orders/7", own...)
				wantsFields := name != "traefik" || i == 3 // Traefik passes them on only with a denial
				if i < 3 && !strings.Contains(got.body, "Bearer of-the-user") || i == 3 && got.status != http.StatusTooManyRequests ||
					(wantsFields && got.header.Get("RateLimit") == "") || strings.Contains(fmt.Sprint(got), key) {
					t.Errorf("request %d of a limit of 3: %+v", i+1, got)
				}
			}
			tryHostileHeads(t, addr)
			if got := rawStatus(t, addr, "Connection: Upgrade\r\nUpgrade: other\r\n"); got != http.StatusTooManyRequests {
				t.Errorf("with an upgrade: status %d, want 429", got)
			}

			s.useKey(t, newKey("other"))
			if got := s.get(t, start(t, s, true), "/shut"); got.status != http.StatusOK {
				t.Errorf("open, with the key of another domain: %+v", got)
			}
			s.useKey(t, "unknown")
			if got := s.get(t, start(t, s, false), "/free"); got.status != http.StatusServiceUnavailable || got.header.Get("WWW-Authenticate") != "" {
				t.Errorf("closed, with a bad key: %+v", got)
			}
			s.etc = t.TempDir()
			must(certs.NewAuthority(s.etc, certs.ValidFor(time.Now(), time.Hour)))
			s.useKey(t, key)
			if got := s.get(t, start(t, s, false), "/free"); got.status != http.StatusServiceUnavailable {
				t.Errorf("closed, with another authority: %+v", got)
			}
		})
	}
}

// The relay passes over nodes that are away.
func TestHAProxyFailsOverWithTLS(t *testing.T) {
	program(t, "haproxy")
	s, newKey := newSecureSite(t)
	s.useKey(t, newKey("site"))
	addr := haproxyWith(t, s, map[string]string{"127.0.0.1:7072": freeaddr.Free(t), "127.0.0.1:7172": freeaddr.Free(t)})
	for i := range 6 {
		if got := s.get(t, addr, "/shut"); got.status != http.StatusTooManyRequests {
			t.Errorf("request %d: %+v, want 429", i+1, got)
		}
	}
}

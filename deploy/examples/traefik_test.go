//go:build slow

package examples

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

func traefik(t testing.TB, s *site, open bool) string {
	dir, addr := t.TempDir(), freeaddr.Free(t)
	static := map[string]string{`":80"`: fmt.Sprintf("%q", addr)}
	dynamic := map[string]string{"Host(`shop.example.com`)": "PathPrefix(`/`)"}
	for _, internal := range []string{"127.0.0.1:7080", "127.0.0.1:7081", "127.0.0.1:7082"} {
		static[internal] = process.Addr(t)
		dynamic[internal] = static[internal]
	}
	if !open {
		dynamic["middlewares: [weir-open"] = "middlewares: [weir-closed"
	}
	file := "dynamic.yaml"
	if s.etc != "" {
		file = "secure.yaml"
	}
	static["filename: dynamic.yaml"] = "filename: " + s.configure(t, "traefik/"+file, dir, dynamic)
	run(t, addr, dir, program(t, "traefik"), "--configFile", s.configure(t, "traefik/traefik.yaml", dir, static))
	poll.Eventually(t, "Traefik has its routes, and has checked the nodes", poll.True(func() bool {
		status := s.get(t, addr, "/elsewhere").status
		return status != http.StatusNotFound && status != http.StatusInternalServerError
	}))
	return addr
}

func TestTraefik(t *testing.T) {
	t.Parallel()
	program(t, "traefik")
	s := newSite(t, 3, policies)
	addr, closed := traefik(t, s, true), traefik(t, s, false)
	served := 0
	for i, target := range []string{
		"/v1/orders/7?x=1", "/v1//orders/8", "/v1;x/%6frders/9", "/v1/orders/7", "/%761/orders/7", "/x/../v1/orders/7",
		"/x/..;/v1/orders/7", "/a%2f..%2fv1/orders/7",
	} {
		got := s.get(t, addr, target, "X-Forwarded-For", fmt.Sprint("203.0.113.", i), "X-Forwarded-Uri", "/elsewhere")
		if got.body == "served POST hello" {
			served++
		}
	}
	if got := s.get(t, addr, "/v1/orders/7"); served != 3 || got.status != http.StatusTooManyRequests || got.header.Get("Retry-After") == "" {
		t.Errorf("%d requests were served, and then came %+v; want 3, and 429 with Retry-After", served, got)
	}
	tryHostileHeads(t, addr)

	s.cluster.Nodes[0].Kill()
	poll.Eventually(t, "Traefik avoids the dead node", func() error {
		for range 6 {
			if got := s.get(t, addr, "/shut"); got.status != http.StatusTooManyRequests {
				return fmt.Errorf("got %+v, want 429", got)
			}
		}
		return nil
	})
	s.cluster.Nodes[1].Kill()
	s.cluster.Nodes[2].Kill()
	if got := s.get(t, addr, "/v1/orders/7"); got.body != "served POST hello" {
		t.Errorf("open, while no node answers: %+v", got)
	}
	if got := s.get(t, closed, "/elsewhere"); got.status < http.StatusInternalServerError {
		t.Errorf("closed, while no node answers: %+v", got)
	}
}

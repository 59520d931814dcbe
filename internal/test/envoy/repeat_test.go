//go:build slow

package envoy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
)

// A fault handles the rate limit calls that reach the i-th relay.
type fault func(i int, w http.ResponseWriter, call *http.Request, node http.Handler)

// startBehindRelays starts Envoy with three relays to the first node in the place of its nodes.
func (s *site) startBehindRelays(config string, handle fault) {
	var h2c http.Protocols
	h2c.SetUnencryptedHTTP2(true)
	nodes := s.nodes
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: nodes[0].GRPC})
	node.Transport = &http.Transport{Protocols: &h2c}
	s.nodes = nil
	for i := range 3 {
		relay := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, call *http.Request) {
			if strings.HasSuffix(call.URL.Path, "/ShouldRateLimit") {
				handle(i, w, call, node)
			} else {
				node.ServeHTTP(w, call)
			}
		}))
		relay.Config.Protocols = &h2c
		relay.Start()
		s.t.Cleanup(relay.Close)
		s.nodes = append(s.nodes, &process.Node{GRPC: relay.Listener.Addr().String()})
	}
	s.start(s.withAddresses(config))
	s.nodes = nodes
}

// The client tries to give all requests one id, and Envoy is set to keep its X-Request-Id.
func TestRepeatedCallsAreBilledOnce(t *testing.T) {
	s := newSite(t, 1)
	s.apply("domain: edge\npolicies: [{name: quota, key: [api_key], meter: true, limits: [{algorithm: fixed_window, rate: 100/month}]}]")
	config := replaced(t, read(examples+"envoy.yaml"), ` +stat_prefix: site`,
		indented("stat_prefix: site\npreserve_external_request_id: true", 16))
	s.startBehindRelays(config, func(i int, w http.ResponseWriter, call *http.Request, node http.Handler) {
		if i > 0 {
			node.ServeHTTP(w, call)
			return
		}
		node.ServeHTTP(httptest.NewRecorder(), call)
		<-call.Context().Done()
	})
	id := strings.Repeat("a", 32)
	for range 12 {
		s.get("/", "X-Api-Key", "customer", "Weir-Check-Id", id, "X-Request-Id", id)
	}
	if got := s.get("/", "X-Api-Key", "customer").Header.Get("RateLimit"); !strings.Contains(got, fmt.Sprintf(";r=%d;", 100-13)) {
		t.Fatalf("the 13th request got RateLimit %q, want 87 hits left", got)
	}
	s.awaitBill("customer", 13)
}

// Envoy does not repeat a call that is refused for overload. It must still ask about all other requests.
func TestRefusalsEndNoOtherLimit(t *testing.T) {
	s := newSite(t, 1)
	s.apply(strings.ReplaceAll(threeADay(), "3/day", "0/s"))
	var refuse atomic.Bool
	s.startBehindRelays(read(examples+"envoy.yaml"), func(_ int, w http.ResponseWriter, call *http.Request, node http.Handler) {
		if !refuse.Load() {
			node.ServeHTTP(w, call)
			return
		}
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", "14")
	})
	refuse.Store(true)
	for range 5 {
		s.wantServed(8, "X-Api-Key", "spent")
	}
	refuse.Store(false)
	s.wantServed(0, "X-Api-Key", "spent")
}

//go:build slow

package examples

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
)

// A fault handles the checks that reach the i-th relay.
type fault func(i int, w http.ResponseWriter, check *http.Request)

// The examples keep their timeouts here. A slow node holds its response back until the proxy has given up.
func TestExamplesWithSlowAndOverloadedNodes(t *testing.T) {
	try := func(t *testing.T, s *site, start proxy) {
		r := newRestart(t, s)
		s.edit = strings.NewReplacer(r.healthy...)
		addr := start(t, s, true)
		r.wantOneBill(t, addr)
		r.wantLimitsAfterTimeouts(t, addr)
		r.wantLimitsAmongRefusals(t, addr)
	}
	for name, start := range allProxies {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program(t, name)
			try(t, newSite(t, 1, policies), start)
		})
	}
	t.Run("haproxy with TLS", func(t *testing.T) { // its relay has retries of its own
		program(t, "haproxy")
		s, newKey := newSecureSite(t)
		s.useKey(t, newKey("site"))
		try(t, s, haproxy)
	})
}

func (r *restart) inject(f fault) { r.fault.Store(&f) }

// wantOneBill sends 12 requests while one node is slow. Their client tries to give them all one id.
func (r *restart) wantOneBill(t *testing.T, addr string) {
	t.Helper()
	var last atomic.Pointer[http.Request]
	r.inject(func(i int, w http.ResponseWriter, check *http.Request) {
		detached := check.Clone(context.WithoutCancel(check.Context()))
		last.Store(detached)
		if i > 0 {
			r.toReady.ServeHTTP(w, detached)
			return
		}
		r.toReady.ServeHTTP(httptest.NewRecorder(), detached)
		<-check.Context().Done()
	})
	id := strings.Repeat("a", 32)
	for range 12 {
		r.get(t, addr, "/billed", "Weir-Check-Id", id, "X-Request-Id", id)
	}
	free := last.Load().Clone(t.Context())
	free.URL.RawQuery += "&hits=0"
	var left int
	poll.Eventually(t, "all requests are counted", poll.True(func() bool {
		w := httptest.NewRecorder()
		r.toReady.ServeHTTP(w, free)
		_, err := fmt.Sscanf(w.Header().Get("RateLimit"), `"billed";r=%d`, &left)
		return err == nil && left <= 100-12
	}))
	if billed := 100 - left; billed != 12 {
		t.Errorf("%d hits are billed for 12 requests", billed)
	}
}

func (r *restart) wantLimitsAfterTimeouts(t *testing.T, addr string) {
	t.Helper()
	r.inject(func(_ int, _ http.ResponseWriter, check *http.Request) { <-check.Context().Done() })
	var clients sync.WaitGroup
	for range 12 {
		clients.Go(func() { r.get(t, addr, "/elsewhere") })
	}
	clients.Wait()
	r.fault.Store(nil)
	r.wantDenied(t, addr, 35, "after timeouts at all nodes")
}

func (r *restart) wantLimitsAmongRefusals(t *testing.T, addr string) {
	t.Helper()
	var checks atomic.Uint64
	r.inject(func(_ int, w http.ResponseWriter, check *http.Request) {
		node := r.toReady
		if rand.New(rand.NewPCG(1, checks.Add(1))).IntN(20) == 0 {
			node = r.toStarting
		}
		node.ServeHTTP(w, check)
	})
	requests := 1000
	if r.ca != nil {
		requests = 100 // each check has a handshake
	}
	r.wantDenied(t, addr, requests, "while 5 % of the checks are refused")
}

// wantDenied sends requests that a policy denies. Two may pass, since all attempts of a check can fail by chance.
func (r *restart) wantDenied(t *testing.T, addr string, requests int, when string) {
	t.Helper()
	passed := 0
	for range requests {
		if r.get(t, addr, "/shut").status != http.StatusTooManyRequests {
			passed++
		}
	}
	t.Logf("%s, %d of %d requests passed", when, passed, requests)
	if passed > 2 {
		t.Error("want at most 2")
	}
}

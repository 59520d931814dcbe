//go:build slow

package examples

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// A nodeState says how a node treats checks.
type nodeState string

const (
	ready    nodeState = "ready"
	starting nodeState = "starting" // refuses with 503, as an overloaded node does too
	crashing nodeState = "crashing" // counts the check, and closes the connection without a response
	late     nodeState = "late"     // counts the check, and responds with 504, which is Traefik's status for a timeout
)

// A restart puts three relays in the place of an example's nodes. Each passes checks to a real node that is ready, or
// to one that waits for its cluster. The proxy's health checks always succeed.
type restart struct {
	*site
	relays              []*httptest.Server
	toReady, toStarting http.Handler
	// healthy has the old and new strings by which a proxy believes that all nodes are healthy.
	healthy []string
	// fault handles checks in place of the states, unless it is nil.
	fault atomic.Pointer[fault]

	mu               sync.Mutex // guards the fields below, and is held during a check, so that no node is overloaded
	states           [3]nodeState
	decided, refused int // checks since the last call of set
}

func newRestart(t *testing.T, s *site) *restart {
	cfg, scheme, transport := nodetest.Config(t, "waiting"), "http", &http.Transport{}
	cfg.BootstrapExpect, cfg.Join = 3, []string{freeaddr.Free(t)}
	if s.ca != nil {
		files := must(s.ca.IssueNode("waiting", nil, certs.ValidFor(time.Now(), time.Hour)))
		cfg.TLSCA, cfg.TLSCert, cfg.TLSKey, cfg.Auth = s.ca.Files.Cert, files.Cert, files.Key, "on"
		scheme, transport.TLSClientConfig = "https", &tls.Config{RootCAs: certs.Pool(s.ca.Certificate)}
	}
	waiting := must(node.Start(t.Context(), cfg))
	t.Cleanup(waiting.Kill)
	t.Cleanup(transport.CloseIdleConnections)
	to := func(addr string) http.Handler {
		p := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: scheme, Host: addr})
		p.Transport = transport
		return p
	}
	r := &restart{site: s, toReady: to(s.nodeAddr(0)), toStarting: to(waiting.Addresses().HTTP)}
	r.set(ready, ready, ready)
	for i := range r.states {
		relay := serveAsNode(t, cfg, func(w http.ResponseWriter, check *http.Request) { r.serve(i, w, check) })
		r.relays, s.nodes = append(r.relays, relay), append(s.nodes, relay.Listener.Addr().String())
	}
	_, healthPort, _ := strings.Cut(serveAsNode(t, cfg, func(http.ResponseWriter, *http.Request) {}).Listener.Addr().String(), ":")
	r.healthy = []string{
		"path: /readyz, interval: 1s", "port: " + healthPort + ", path: /readyz, interval: 1h",
		"check inter 1s", "check check-ssl port " + healthPort + " inter 1h",
	}
	s.withoutTimeouts(r.healthy...)
	return r
}

// withoutTimeouts keeps timeouts from expiring when the machine stalls. edits are further old and new strings in turn.
func (s *site) withoutTimeouts(edits ...string) {
	s.client.Timeout = 0
	s.edit = strings.NewReplacer(append(edits,
		"100ms", "600s", "200ms", "600s", "800ms", "600s", "500ms", "600s", " 1s", " 600s", " 30s", " 600s",
		"timeout = 0.5", "timeout = 600", "\nglobal\n", "\nglobal\n\ttune.lua.session-timeout 600s\n",
	)...)
}

// serveAsNode starts a server with the certificate of a node, if that has one. Its port stays reserved after Close.
func serveAsNode(t *testing.T, cfg node.Config, handler http.HandlerFunc) *httptest.Server {
	server := &httptest.Server{Config: &http.Server{Handler: handler}}
	// A process that another test is just starting can still hold the socket with which Free has tried the port.
	poll.Eventually(t, "the server listens", func() (err error) {
		server.Listener, err = net.Listen("tcp", freeaddr.Free(t))
		return err
	})
	server.Config.SetKeepAlivesEnabled(false) // otherwise a check could race with the close of an idle connection
	if cfg.TLSCert == "" {
		server.Start()
	} else {
		server.TLS = &tls.Config{Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(cfg.TLSCert, cfg.TLSKey))}}
		server.StartTLS()
	}
	t.Cleanup(server.Close)
	return server
}

// serve handles a check that the i-th relay has received.
func (r *restart) serve(i int, w http.ResponseWriter, check *http.Request) {
	if handle := r.fault.Load(); handle != nil {
		(*handle)(i, w, check)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch r.states[i] {
	case ready:
		r.decided++
		r.toReady.ServeHTTP(w, check)
	case starting:
		r.refused++
		r.toStarting.ServeHTTP(w, check)
	case crashing:
		r.decided++
		panic(http.ErrAbortHandler)
	case late:
		r.decided++
		w.WriteHeader(http.StatusGatewayTimeout)
	}
}

// set changes the states of the nodes, and resets the counts.
func (r *restart) set(states ...nodeState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.states, r.decided, r.refused = [3]nodeState(states), 0, 0
}

func (r *restart) counts() (decided, refused int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.decided, r.refused
}

// wantVerdicts checks that a spent key is denied, that other requests are served, and that each is decided once.
// Its clients run concurrently, because round robin can then send a retry to the node that has just failed.
func (r *restart) wantVerdicts(t *testing.T, addr, when string) {
	t.Helper()
	const clients, rounds = 6, 4
	var passed atomic.Int64
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			for range rounds {
				if r.get(t, addr, "/v1/orders/7").status != http.StatusTooManyRequests {
					passed.Add(1)
				}
			}
			got := r.get(t, addr, "/elsewhere")
			lostBody := r.ca == nil && got.body != "served POST hello" // the service of a secure site echoes no body
			if got.status != http.StatusOK || lostBody {
				t.Errorf("%s: a request without a limit got %+v", when, got)
			}
		})
	}
	wg.Wait()
	if got := passed.Load(); got > 0 {
		t.Errorf("%s: %d of %d requests of a spent key were not denied", when, got, clients*rounds)
	}
	if got, _ := r.counts(); got != clients*(rounds+1) {
		t.Errorf("%s: %d checks were decided, want %d", when, got, clients*(rounds+1))
	}
}

// wantNoRetry checks that a request is not sent again after a node may have counted it.
func (r *restart) wantNoRetry(t *testing.T, addr string, state nodeState) {
	t.Helper()
	r.set(state, state, state)
	r.get(t, addr, "/elsewhere")
	if got, _ := r.counts(); got != 1 {
		t.Errorf("%s nodes counted a request %d times, want once", state, got)
	}
}

// A node can die, or restart, between two health checks of a proxy.
func TestProxiesAskAnotherNode(t *testing.T) {
	for _, example := range []struct {
		name    string
		start   proxy
		noRetry []nodeState
	}{
		{"nginx", nginx, nil},
		{"haproxy", haproxy, nil},
		{"caddy", caddy, []nodeState{late}},
		{"traefik", traefik, []nodeState{late, crashing}},
	} {
		t.Run(example.name, func(t *testing.T) {
			t.Parallel()
			program(t, example.name)
			tryRestart(t, newSite(t, 1, policies), example.start, example.noRetry)
		})
		t.Run(example.name+" with TLS", func(t *testing.T) {
			program(t, example.name)
			s, newKey := newSecureSite(t)
			s.useKey(t, newKey("site"))
			tryRestart(t, s, example.start, example.noRetry)
		})
	}
}

func tryRestart(t *testing.T, s *site, start proxy, noRetry []nodeState) {
	r := newRestart(t, s)
	addr := start(t, s, true)
	for range 3 { // spends the key
		s.get(t, addr, "/v1/orders/7")
	}
	for _, state := range noRetry {
		r.wantNoRetry(t, addr, state)
	}

	r.set(starting, starting, starting)
	got := s.get(t, addr, "/v1/orders/7")
	if _, refused := r.counts(); got.status != http.StatusOK || refused > 3 {
		t.Errorf("all nodes refuse: status %d after %d checks, want 200 after at most 3", got.status, refused)
	}

	for _, states := range [][]nodeState{{starting, ready, ready}, {ready, starting, ready}, {ready, ready, starting}} {
		r.set(states...)
		r.wantVerdicts(t, addr, fmt.Sprint(states))
	}

	r.set(ready, ready, ready)
	r.relays[0].Close()
	poll.Eventually(t, "the dead node refuses connections", poll.True(func() bool {
		conn, err := net.Dial("tcp", s.nodeAddr(0))
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	}))
	r.wantVerdicts(t, addr, "the first node is dead")
}

// While a request waits for a node, another request changes which node HAProxy asks first. Only the second node is ready.
func TestHAProxySkipsNoNode(t *testing.T) {
	program(t, "haproxy")
	s := newSite(t, 1, policies)
	proxyAddr := make(chan string, 1)
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case addr := <-proxyAddr: // only during the first check
			s.get(t, addr, "/elsewhere")
		default:
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(refusing.Close)
	s.nodes = []string{refusing.Listener.Addr().String(), s.nodeAddr(0), freeaddr.Free(t)}
	s.withoutTimeouts()
	addr := haproxyWith(t, s, map[string]string{"\nglobal\n": "\nglobal\n\tnbthread 1\n"}) // each thread has its own order
	proxyAddr <- addr
	if got := s.get(t, addr, "/shut"); got.status != http.StatusTooManyRequests {
		t.Errorf("got %+v, want 429", got)
	}
}

//go:build slow

package examples_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/suite"
	"github.com/weir-io/weir/node/nodetest"
)

func TestMain(m *testing.M) {
	suite.Overlap()
	m.Run()
}

func TestMiddleware(t *testing.T) {
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, l)
			t.Run("limits", s.limits)
			for name, test := range map[string]func(*testing.T){
				"mounted": s.underAMount, "failures": s.failures, "fail-over": s.failOver, "timeout": s.timeout,
				"overload": s.overload,
			} {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					test(t)
				})
			}
		})
	}
}

func (s *stage) serve(t *testing.T, env ...string) *service {
	return s.start(t, filepath.Join(s.dir, s.service), env...)
}

// standIn starts a server in place of a node, and counts its requests.
func standIn(t *testing.T, answer http.HandlerFunc) (server *httptest.Server, asked *atomic.Int64) {
	asked = new(atomic.Int64)
	server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		answer(w, r)
	}))
	t.Cleanup(server.Close)
	return server, asked
}

func (s *stage) limits(t *testing.T) {
	proxy := "http://" + freeaddr.Free(t) // a question by way of it would fail
	service := s.serve(t, "https_proxy="+proxy, "HTTPS_PROXY="+proxy, "no_proxy=", "NO_PROXY=", "NODE_USE_ENV_PROXY=1")
	for i, left := range []string{"2", "1", "0", "0"} {
		resp, body := service.get("/login")
		h, denied := resp.Header, i == 3
		if (resp.StatusCode == 429) != denied || (body != "hello\n") != denied || (h.Get("Retry-After") != "") != denied ||
			!strings.HasPrefix(h.Get("RateLimit"), `"login";r=`+left) || h.Get("RateLimit-Policy") != `"login";q=3;w=60` ||
			!denied && h.Get("Cache-Control") != "" {
			t.Errorf("login %d: %d %v %q", i+1, resp.StatusCode, h, body)
		}
	}
	resp, body := service.get("/own")
	if resp.StatusCode != 401 || body != "sign in" || resp.Header.Get("X-Plan") != "free" {
		t.Errorf("a policy's own response: %d %v %q", resp.StatusCode, resp.Header, body)
	}
	if resp, _ := service.get("/", "X-Api-Key: \xff"+strings.Repeat("k", 9000)); !strings.Contains(resp.Header.Get("RateLimit"), "by-key") {
		t.Errorf("a long key that is not UTF-8 is not counted: %d %v", resp.StatusCode, resp.Header)
	}
	for _, c := range []struct {
		target, field string
		python, node  int
	}{
		{"/other", "", 200, 200},
		{"/login?a=1", "", 429, 429},
		{"/%6cogin", "", 429, 429},
		{"/%256cogin", "", 200, 200}, // it is decoded once
		{"//login", "", 429, 400},
		{"//shop.example/login", "", 200, 400}, // new URL reads a host
		{"/LOGIN/", "", 429, 429},              // a route ignores both
		{"/%4Cogin", "", 429, 429},
		{"/login#a", "", 200, 400},
		{"/login%0a", "", 400, 429},
		{"login", "", 400, 400},
		{"http://shop.example/login", "", 400, 429},
		{"/a/../login", "", 400, 400},
		{"/a/..;x/login", "", 400, 400},
		{"/login;x", "", 429, 429},
		{"/a/%2e%2E/login", "", 400, 400},
		{"/closed/..", "", 400, 400}, // a router takes it for a parameter
		{"/closed/..%2fother", "", 400, 400},
		{`/closed\a`, "", 400, 400},
		{"/closed/", "", 429, 429},
		{"/closed/%zz", "", 429, 400},
		{"/closed/%ff", "", 429, 429},
		{"/closed/\xff", "", 429, 400},
		{"/caf%C3%A9", "", 429, 429},
		{"/closed/" + strings.Repeat("a", 9000), "", 429, 429},
		{"/login", "X-Forwarded-For: 203.0.113.7", 429, 429},
		{"/login", "X-Forwarded-Uri: /other", 429, 429},
		{"/login", "Weir-0: 203.0.113.7", 429, 429},
		{"/login", "Authorization: Bearer mine\r\nWeir-Authorization: Bearer mine", 429, 429},
		{"/login", "X-Api-Key: a\x01b", 400, 400},
		{"/login", "X-Api-Key: a\r\n b", 400, 400},
		{"/login", "X-Api-Key:", 429, 429},
	} {
		service.want(map[string]int{"python": c.python, "node": c.node}[s.name], c.target, c.field)
	}
	if log := service.Logged(); strings.Contains(log, "no verdict") {
		t.Errorf("a client has made a question fail:\n%s", log)
	}
}

func (s *stage) underAMount(t *testing.T) {
	c := nodetest.Start(t, 1)
	c.Apply(c.Nodes[0], "domain: site\npolicies:"+morePolicies)
	service := s.start(t, "testdata/"+s.mounted, "WEIR_NODES=http://"+c.Nodes[0].Addresses().HTTP)
	service.want(429, "/mount/closed")
	service.want(200, "/mount/closed/a")
	service.want(map[string]int{"python": 400, "node": 200}[s.name], "/a/b", "X-Script-Name: /a")
	service.want(429, "/mount/a?zo%C3%AB")
	service.want(400, "/mount/a?a%0d%0aWeir-2:%20/")
	service.want(400, "/mount/a?"+strings.Repeat("a", 40_000))

	// The framework knows the address, or nobody does.
	service.want(429, "/mount/a", "X-Address: 203.0.113.9")
	service.want(200, "/mount/a", "X-Address:")
	service.wantLogged("address is not known")
	service.want(200, "/mount/a", "X-Forwarded-For: 203.0.113.9")
	service.wantLogged("X-Forwarded-For is ignored")
	if s.name == "node" {
		service.want(500, "/mount/a?%zz") // the promise of attributes is rejected
		service.want(200, "/mount/getReport")
		service.wantLogged("in lower case")
	}
}

func (s *stage) failures(t *testing.T) {
	elsewhere, reached := standIn(t, func(http.ResponseWriter, *http.Request) {})
	redirects, _ := standIn(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, elsewhere.URL, http.StatusTemporaryRedirect)
	})
	noNode, _ := standIn(t, func(http.ResponseWriter, *http.Request) {})
	for _, c := range []struct {
		env    string
		status int // 0 = the service does not start
		logged string
	}{
		{"WEIR_NODES=http://" + freeaddr.Free(t), 200, "requests pass without a limit"},
		{"WEIR_NO_ANSWER=closed WEIR_KEY=wrong", 503, "status 401"},
		{"WEIR_DOMAIN=foreign", 200, "status 403"},
		{"WEIR_DOMAIN=typo", 200, "check the domain typo"},
		{"WEIR_TLS_CA=" + certstest.New(t).Files.Cert, 200, "verify"},
		{"WEIR_NO_ANSWER=closed WEIR_NODES=" + redirects.URL + "," + noNode.URL, 503, "status 307"},
		{"WEIR_NODES=http://weir.invalid", 0, "a key is not sent to http://weir.invalid without TLS"},
		{"WEIR_NODES=127.0.0.1:1", 0, `127.0.0.1:1`},
	} {
		service := s.serve(t, strings.Fields(c.env)...)
		for i := 0; i < 21 && c.status != 0; i++ {
			service.want(c.status, "/closed/a")
		}
		service.wantLogged(c.logged)
		if c.status == 0 && service.addr != "" || strings.Contains(service.Logged(), s.key) {
			t.Errorf("%s: the service starts, or logs its key", c.env)
		}
	}
	if reached.Load() > 0 {
		t.Error("a redirect was followed")
	}
}

// drips is a node whose answer never ends, and that is never silent for long.
func drips(w http.ResponseWriter, r *http.Request) {
	for {
		_, _ = io.WriteString(w, "a")
		w.(http.Flusher).Flush()
		select {
		case <-r.Context().Done():
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// Nodes that are dead, starting or silent are asked once, and then the one that has answered.
func (s *stage) failOver(t *testing.T) {
	starting, askedStarting := standIn(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) })
	silent, askedSilent := standIn(t, drips)
	nodes := []string{"http://" + freeaddr.Free(t), starting.URL, silent.URL, s.url}
	service := s.serve(t, "WEIR_NODES="+strings.Join(nodes, ","), "WEIR_TIMEOUT_MS=3000")
	for range 5 {
		service.want(429, "/closed/a")
	}
	if askedStarting.Load() != 1 || askedSilent.Load() != 1 {
		t.Errorf("the starting node was asked %d times, the silent one %d; want 1", askedStarting.Load(), askedSilent.Load())
	}
}

// A request that a node refuses for overload goes to no other node. The next ones do.
func (s *stage) overload(t *testing.T) {
	busy, asked := standIn(t, func(w http.ResponseWriter, _ *http.Request) { problem.Write(w, admission.ErrOverloaded) })
	service := s.serve(t, "WEIR_NODES="+busy.URL+","+s.url, "WEIR_TIMEOUT_MS=10000")
	service.want(200, "/closed/a")
	service.wantLogged("overloaded:")
	service.want(429, "/closed/a")
	if asked.Load() != 1 {
		t.Errorf("the overloaded node was asked %d times, want 1", asked.Load())
	}
}

// The only node is passed over while it is silent, and is found again.
func (s *stage) timeout(t *testing.T) {
	var back atomic.Bool
	node, asked := standIn(t, func(w http.ResponseWriter, r *http.Request) {
		if !back.Load() {
			drips(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
	})
	service := s.serve(t, "WEIR_NODES="+node.URL, "WEIR_TIMEOUT_MS=100", "WEIR_NO_ANSWER=closed")
	for range 20 {
		service.want(503, "/")
	}
	service.wantLogged("timed out")
	if n := asked.Load(); n > 10 {
		t.Errorf("%d of 20 requests waited for the silent node", n)
	}
	back.Store(true)
	served := func() bool { resp, _ := service.get("/"); return resp.StatusCode == 200 }
	poll.Eventually(t, "the node is asked again", poll.True(served))
	poll.Eventually(t, "a connection that the node has closed is replaced", poll.True(func() bool {
		served()
		node.CloseClientConnections()
		return served()
	}))
}

package proxy_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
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
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/suite"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestMain(m *testing.M) { suite.Main(m) }

const policies = `domain: site
policies:
  - name: few
    match: {path: /few/**}
    key: [client_ip, plan, api_key]
    limits: [{algorithm: sliding_log, rate: 3/1h}]
  - name: none
    match: {path: /none}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
  - name: async
    match: {path: /async}
    key: [client_ip]
    limits: [{algorithm: sliding_log, rate: 20/1h}]
  - name: shaped
    match: {path: /shaped}
    key: []
    limits: [{algorithm: leaky_bucket, rate: 5/s, burst: 10}]
  - name: slots
    match: {path: /slots}
    key: []
    limits: [{algorithm: concurrency, permits: 2, ttl: 60s}]
`

// A stage is a cluster, a service and a proxy between them and a client.
type stage struct {
	cluster *nodetest.Cluster
	proxy   *proxy.Proxy
	addr    string // of the proxy
	client  *http.Client
	stop    func() error // ends the proxy as SIGTERM does
}

// startCluster returns a cluster that has the policies, and a client of all its nodes.
func startCluster(t *testing.T, nodes int) (*nodetest.Cluster, *client.Client) {
	t.Helper()
	cluster := nodetest.Start(t, nodes)
	if _, err := cluster.Nodes[0].Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: policies}}}); err != nil {
		t.Fatal(err)
	}
	var addrs []string
	for _, n := range cluster.Nodes {
		addrs = append(addrs, n.Addresses().GRPC)
	}
	weir, err := client.New(addrs, client.WithTimeout(5*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = weir.Close() })
	return cluster, weir
}

// start puts a proxy before a handler. Without nodes, the proxy allows every request.
func start(t *testing.T, nodes int, service http.HandlerFunc, change func(*proxy.Config)) *stage {
	t.Helper()
	s, weir := new(stage), client.Checker(unlimited{})
	if nodes > 0 {
		s.cluster, weir = startCluster(t, nodes)
	}
	upstream := bubble.NewServer(service)
	t.Cleanup(upstream.Close)
	target, err := url.Parse(upstream.URL)
	if err != nil {
		t.Fatal(err)
	}
	cfg := proxy.Config{Upstream: target, Checker: weir, Domain: "site", Attributes: []proxy.Attribute{{Name: "api_key", Header: "X-Api-Key"}, {Name: "plan", Value: "gold"}}}
	if change != nil {
		change(&cfg)
	}
	p, err := proxy.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	l, err := listen.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.proxy, s.addr = p, l.Addr().String()
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	plain := netstack.Layered{Listener: l, Secure: func(l net.Listener) net.Listener { return l }}
	go func() { served <- p.Serve(ctx, plain, 2*time.Second) }()
	s.stop = sync.OnceValue(func() error {
		defer p.Close()
		cancel()
		return <-served
	})
	transport := &http.Transport{MaxIdleConnsPerHost: 64, DialContext: netstack.Dialer()}
	s.client = &http.Client{Transport: transport, Timeout: 30 * time.Second}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		if err := s.stop(); err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return s
}

// get asks for a path; headers are names and values in turn.
func (s *stage) get(t *testing.T, target string, headers ...string) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.addr, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.URL.Opaque = target // as it is
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	resp, err := s.client.Do(r)
	if err != nil {
		t.Errorf("%.40s: %v", target, err)
		return &http.Response{}, ""
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Errorf("%.40s: %v", target, err)
	}
	return resp, string(body)
}

func TestLimits(t *testing.T) { bubble.Run(t, testLimits) }

func testLimits(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, "%s %s from %s, method %q", r.Host, r.URL.Path, r.Header.Get("X-Forwarded-For"), r.Header.Get("X-Forwarded-Method")+r.Header.Get("X_Forwarded_Method"))
	}, nil)
	forged := []string{"X-Api-Key", "k1", "X-Forwarded-For", "203.0.113.7", "X-Forwarded-Method", "PUT", "X_Forwarded_Method", "PUT"}
	for i, target := range []string{"/few/1?x", "/few//2", "/%66ew;x/3"} {
		resp, body := s.get(t, target, forged...)
		want := fmt.Sprintf("/%d from 127.0.0.1, method \"\"", i+1)
		if resp.StatusCode != http.StatusOK || !strings.HasSuffix(body, want) || !strings.HasPrefix(body, s.addr) {
			t.Errorf("%s: %d %s, want it served %s", target, resp.StatusCode, body, want)
		}
		if got, want := resp.Header.Get("RateLimit"), fmt.Sprintf(`"few";r=%d;a=%[1]d;w=3600`, 2-i); got != want {
			t.Errorf("%s: RateLimit %s, want %s", target, got, want)
		}
	}
	resp, body := s.get(t, "/few/4", forged...)
	if resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") == "" || !strings.Contains(body, `"violated-policies":["few"]`) {
		t.Errorf("the fourth: %d, Retry-After %q, %s", resp.StatusCode, resp.Header.Get("Retry-After"), body)
	}
	if resp, _ := s.get(t, "/few/1", "X-Api-Key", "k2"); resp.StatusCode != http.StatusOK {
		t.Errorf("another key: %d", resp.StatusCode)
	}
	if resp, _ := s.get(t, "/few/1", "X-Api-Key", "k1", "X-Api-Key", "k3"); resp.StatusCode != http.StatusBadRequest {
		t.Errorf("two keys: %d, want 400", resp.StatusCode)
	}
	if resp, _ := s.get(t, "/a%2f..%2ffew/1", "X-Api-Key", "k1"); resp.StatusCode != http.StatusBadRequest {
		t.Errorf("a path of two readings: %d, want 400", resp.StatusCode)
	}
}

// Malformed requests are refused and take no hits from a limit.
func TestHostileRequests(t *testing.T) { bubble.Run(t, testHostileRequests) }

func testHostileRequests(t *testing.T) {
	served := make(chan string, 16)
	s := start(t, 1, func(_ http.ResponseWriter, r *http.Request) { served <- r.RequestURI }, nil)
	const key = "X-Api-Key: k\r\n"
	for _, c := range []struct{ name, request, status string }{
		{"two lengths", "POST /few/1 HTTP/1.1\r\nHost: x\r\n" + key + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab", "400"},
		{"a length that is no number", "POST /few/1 HTTP/1.1\r\nHost: x\r\n" + key + "Content-Length: +1\r\n\r\na", "400"},
		{"an unknown encoding", "POST /few/1 HTTP/1.1\r\nHost: x\r\n" + key + "Transfer-Encoding: chunked, odd\r\n\r\n", "501"},
		{"two hosts", "GET /few/1 HTTP/1.1\r\nHost: x\r\nHost: y\r\n" + key + "\r\n", "400"},
		{"a blank before a colon", "GET /few/1 HTTP/1.1\r\nHost: x\r\nX-Api-Key : k\r\n\r\n", "400"},
		{"too many fields", "GET /few/1 HTTP/1.1\r\nHost: x\r\n" + key + strings.Repeat("X-A: "+strings.Repeat("a", 1000)+"\r\n", 100) + "\r\n", "431"},
		{"a path too long", "GET /few/" + strings.Repeat("1", 100_000) + " HTTP/1.1\r\nHost: x\r\n" + key + "\r\n", "431"},
		{"a fragment", "GET /x#/../few/1 HTTP/1.1\r\nHost: x\r\n" + key + "\r\n", "400"},
		{"a scheme and no slash", "GET http:few/1 HTTP/1.1\r\nHost: x\r\n" + key + "\r\n", "400"},
		{"a scheme and one slash", "GET http:/none HTTP/1.1\r\nHost: x\r\n\r\n", "429"},
		{"no HTTP", "\x16\x03\x01\x02\x00\x01\r\n\r\n", "400"},
	} {
		conn, err := netstack.Dial(t.Context(), "tcp", s.addr)
		if err != nil {
			t.Fatal(err)
		}
		go func() { _, _ = io.WriteString(conn, c.request) }() // the proxy may close before it read all
		answer, err := bufio.NewReader(conn).ReadString('\n')
		if !strings.HasPrefix(answer, "HTTP/1.1 "+c.status) {
			t.Errorf("%s: %q, %v; want %s", c.name, answer, err, c.status)
		}
		_ = conn.Close()
	}
	if resp, _ := s.get(t, "/few/1", "X-Api-Key", "k"); resp.Header.Get("RateLimit") != `"few";r=2` && !strings.HasPrefix(resp.Header.Get("RateLimit"), `"few";r=2;`) {
		t.Errorf("afterwards: RateLimit %s, want 2 of 3 left", resp.Header.Get("RateLimit"))
	}
	if len(served) != 1 {
		t.Errorf("%d requests reached the service, want the proper one", len(served))
	}
}

func TestTrustedProxies(t *testing.T) { bubble.Run(t, testTrustedProxies) }

func testTrustedProxies(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("X-Forwarded-For")+" "+r.Header.Get("X-Forwarded-Proto"))
	}, func(cfg *proxy.Config) {
		cfg.Proxies = httpattr.Loopback
		cfg.Denied = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "slow down", http.StatusTooManyRequests) })
	})
	for i := range 4 {
		resp, body := s.get(t, "/few/1", "X-Api-Key", "k", "X-Forwarded-For", "192.0.2.1, 203.0.113.7", "X-Forwarded-Proto", "https")
		if want := "203.0.113.7, 127.0.0.1 https"; i < 3 && body != want || i == 3 && (resp.StatusCode != http.StatusTooManyRequests || body != "slow down\n") {
			t.Errorf("request %d: %d %q", i+1, resp.StatusCode, body)
		}
	}
	if resp, _ := s.get(t, "/few/1", "X-Api-Key", "k", "X-Forwarded-For", "203.0.113.8"); resp.StatusCode != http.StatusOK {
		t.Errorf("another client: %d", resp.StatusCode)
	}
}

// Requests of a leaky bucket wait for their turn in the proxy.
func TestShapes(t *testing.T) { bubble.Run(t, testShapes) }

func testShapes(t *testing.T) {
	s := start(t, 1, func(http.ResponseWriter, *http.Request) {}, nil)
	began := time.Now()
	var wg sync.WaitGroup
	for range 6 {
		wg.Go(func() {
			if resp, _ := s.get(t, "/shaped"); resp.StatusCode != http.StatusOK {
				t.Errorf("status %d, want all served", resp.StatusCode)
			}
		})
	}
	wg.Wait()
	if took := time.Since(began); took < 990*time.Millisecond {
		t.Errorf("six requests at 5/s took %v, want a second", took)
	}
}

// Permits are held while a request is served, and given back when its client leaves.
func TestPermits(t *testing.T) { bubble.Run(t, testPermits) }

func testPermits(t *testing.T) {
	inside, gone, leave := make(chan struct{}, 8), make(chan struct{}, 8), make(chan struct{})
	s := start(t, 1, func(_ http.ResponseWriter, r *http.Request) {
		inside <- struct{}{}
		select {
		case <-leave:
		case <-r.Context().Done():
			gone <- struct{}{}
		}
	}, nil)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.addr+"/slots", nil)
			if err != nil {
				t.Error(err)
				return
			}
			if resp, err := s.client.Do(r); err == nil {
				t.Errorf("status %d, want the client gone before its answer", resp.StatusCode)
				_ = resp.Body.Close()
			} else if !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, want the request cancelled", err)
			}
		})
	}
	<-inside
	<-inside
	if resp, _ := s.get(t, "/slots"); resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("a third request: %d, want 429", resp.StatusCode)
	}
	cancel()
	wg.Wait()
	<-gone // the service was told
	<-gone
	close(leave)
	poll.Eventually(t, "the permits of clients that left", func() error {
		if resp, _ := s.get(t, "/slots"); resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", resp.StatusCode)
		}
		return nil
	})
}

// A stream's first bytes arrive before its last are written.
func TestStreams(t *testing.T) { bubble.Run(t, testStreams) }

func testStreams(t *testing.T) {
	next := make(chan struct{})
	s := start(t, 1, func(w http.ResponseWriter, _ *http.Request) {
		for _, part := range []string{"first\n", "second\n"} {
			_, _ = io.WriteString(w, part)
			w.(http.Flusher).Flush()
			<-next
		}
	}, nil)
	resp, err := s.client.Get("http://" + s.addr + "/stream")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	lines := bufio.NewReader(resp.Body)
	for _, want := range []string{"first\n", "second\n"} {
		if got, err := lines.ReadString('\n'); got != want || err != nil {
			t.Fatalf("got %q, %v; want %q", got, err, want)
		}
		next <- struct{}{}
	}
}

// An upgraded connection carries bytes both ways, and ends when the proxy stops.
func TestUpgrade(t *testing.T) { bubble.Run(t, testUpgrade) }

func testUpgrade(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, _ *http.Request) {
		conn, rw, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = conn.Close() }()
		_, _ = rw.WriteString("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
		_ = rw.Flush()
		_, _ = io.Copy(conn, rw)
	}, nil)
	conn, err := netstack.Dial(t.Context(), "tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.WriteString(conn, "GET /ws HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	r := bufio.NewReader(conn)
	resp, err := http.ReadResponse(r, nil)
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("%+v, %v; want 101", resp, err)
	}
	for _, line := range []string{"one\n", "two\n"} {
		if _, err := io.WriteString(conn, line); err != nil {
			t.Fatal(err)
		}
		if got, err := r.ReadString('\n'); got != line || err != nil {
			t.Fatalf("got %q, %v; want %q back", got, err, line)
		}
	}
	if err := s.stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	if _, err := r.ReadString('\n'); !errors.Is(err, io.EOF) {
		t.Errorf("the connection outlives the proxy, or the error is wrong: %v", err)
	}
}

// While nodes die, others decide. The proxy fails closed, so a request without a verdict shows.
func TestNodesDie(t *testing.T) { bubble.Run(t, testNodesDie) }

func testNodesDie(t *testing.T) {
	s := start(t, 3, func(http.ResponseWriter, *http.Request) {}, func(cfg *proxy.Config) { cfg.NoAnswer = client.FailClosed })
	stop := make(chan struct{})
	statuses := make(chan int, 1<<16)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				resp, _ := s.get(t, "/free")
				statuses <- resp.StatusCode
			}
		})
	}
	answered := func(n int) {
		poll.Eventually(t, "answers", func() error {
			if len(statuses) < n {
				return fmt.Errorf("%d of %d", len(statuses), n)
			}
			return nil
		})
	}
	answered(100)
	s.cluster.Nodes[0].Kill()
	answered(len(statuses) + 100)
	close(stop)
	wg.Wait()
	close(statuses)
	var all []int
	for status := range statuses {
		all = append(all, status)
	}
	if slices.Sort(all); all[0] != http.StatusOK || all[len(all)-1] != http.StatusOK {
		t.Errorf("statuses from %d to %d, want all 200", all[0], all[len(all)-1])
	}
}

func TestNoNode(t *testing.T) { bubble.Run(t, testNoNode) }

func testNoNode(t *testing.T) {
	for mode, want := range map[client.FailMode]int{client.FailOpen: http.StatusOK, client.FailClosed: http.StatusServiceUnavailable} {
		s := start(t, 1, func(http.ResponseWriter, *http.Request) {}, func(cfg *proxy.Config) { cfg.NoAnswer = mode })
		s.cluster.Nodes[0].Kill()
		if resp, _ := s.get(t, "/few/1", "X-Api-Key", "k"); resp.StatusCode != want {
			t.Errorf("mode %d, no node answers: %d, want %d", mode, resp.StatusCode, want)
		}
	}
}

func TestServiceAway(t *testing.T) { bubble.Run(t, testServiceAway) }

func testServiceAway(t *testing.T) {
	s := start(t, 1, nil, func(cfg *proxy.Config) { cfg.Upstream = &url.URL{Scheme: "http", Host: "127.0.0.1:1"} })
	if resp, _ := s.get(t, "/"); resp.StatusCode != http.StatusBadGateway {
		t.Errorf("status %d, want 502", resp.StatusCode)
	}
	if _, err := proxy.New(proxy.Config{Upstream: &url.URL{Host: "x"}}); !errtest.Contains(err, "give a URL") {
		t.Errorf("a service without a scheme is accepted, or the error is wrong: %v", err)
	}
}

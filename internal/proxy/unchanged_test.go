package proxy_test

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

// A wire is a connection to the proxy on which a test writes requests byte for byte.
type wire struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func (s *stage) dial(t *testing.T) *wire {
	t.Helper()
	conn, err := netstack.Dial(t.Context(), "tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &wire{t, conn, bufio.NewReader(conn)}
}

func (w *wire) send(text string) *wire {
	w.t.Helper()
	if _, err := io.WriteString(w.conn, text); err != nil {
		w.t.Fatal(err)
	}
	return w
}

// head reads the head of the next answer, which may be an interim one.
func (w *wire) head() *http.Response {
	w.t.Helper()
	resp, err := http.ReadResponse(w.in, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	return resp
}

// answer reads the next answer with its body.
func (w *wire) answer() (*http.Response, string) {
	w.t.Helper()
	resp := w.head()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		w.t.Fatal(err)
	}
	return resp, string(body)
}

func echoTarget(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.RequestURI) }

func TestTargetArrivesAsSent(t *testing.T) { bubble.Run(t, testTargetArrivesAsSent) }

func testTargetArrivesAsSent(t *testing.T) {
	for _, prefix := range []string{"", "/in%2Fner"} {
		s := start(t, 1, echoTarget, func(cfg *proxy.Config) {
			cfg.Upstream.Path = "/"
			cfg.Upstream = cfg.Upstream.JoinPath(prefix + "/")
		})
		for target, want := range map[string]string{
			"/log?repo=a.git;view=short": "", "/?z=1&off=50%&a=2": "", "/a?": "", "/a?b=%zz&&=&c=|{}": "",
			"/a|b%2Fc": "", "/%7e/%7E/~": "", "/{x}^\"`": "", "/café": "", "/a;x/.b/c..//d": "", "//?c;d": "",
			"http://shop.example/a|b?c;d": "/a|b?c;d",
			"http://shop.example":         "/",
		} {
			if want == "" {
				want = target
			}
			_, got := s.dial(t).send("GET " + target + " HTTP/1.1\r\nHost: x\r\n\r\n").answer()
			if got != prefix+want {
				t.Errorf("%s arrives as %s, want %s", target, got, prefix+want)
			}
		}
	}
}

func TestOptionsOfTheServerReachTheService(t *testing.T) {
	bubble.Run(t, testOptionsOfTheServerReachTheService)
}

func testOptionsOfTheServerReachTheService(t *testing.T) {
	service := bubble.NewUnstartedServer(http.HandlerFunc(echoTarget))
	service.Config.DisableGeneralOptionsHandler = true
	service.Start()
	defer service.Close()
	s := start(t, 1, nil, func(cfg *proxy.Config) { cfg.Upstream.Host = service.Listener.Addr().String() })
	if _, got := s.dial(t).send("OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n").answer(); got != "*" {
		t.Errorf("the service gets %q, want *", got)
	}
}

// With a path in the service's URL, "/../inner/none" would be "/none" for the service and not for policies.
func TestTargetStaysBelowTheUpstreamPath(t *testing.T) {
	bubble.Run(t, testTargetStaysBelowTheUpstreamPath)
}

func testTargetStaysBelowTheUpstreamPath(t *testing.T) {
	s := start(t, 1, echoTarget, func(cfg *proxy.Config) { cfg.Upstream.Path = "/inner" })
	for target, want := range map[string]int{"/../inner/none": 400, "/a/../../x": 400, "/none": 429, "/b": 200} {
		if resp, _ := s.get(t, target); resp.StatusCode != want {
			t.Errorf("%s: status %d, want %d", target, resp.StatusCode, want)
		}
	}
}

func TestBodiesStreamBothWays(t *testing.T) { bubble.Run(t, testBodiesStreamBothWays) }

func testBodiesStreamBothWays(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		if err := control.EnableFullDuplex(); err != nil {
			t.Error(err)
		}
		for lines := bufio.NewScanner(r.Body); lines.Scan(); {
			_, _ = fmt.Fprintln(w, lines.Text())
			_ = control.Flush()
		}
		_, _ = io.WriteString(w, r.Trailer.Get("X-Sum"))
	}, nil)
	w := s.dial(t).send("POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nTrailer: X-Sum\r\n\r\n")
	var back *bufio.Reader
	for _, part := range []string{"a\n", "b\n", "c\n"} { // each is sent when the one before has come back
		if w.send("2\r\n" + part + "\r\n"); back == nil {
			back = bufio.NewReader(w.head().Body)
		}
		if got, err := back.ReadString('\n'); got != part || err != nil {
			t.Fatalf("got %q, %v; want %q back", got, err, part)
		}
	}
	w.send("0\r\nX-Sum: 6\r\n\r\n")
	if got, err := io.ReadAll(back); string(got) != "6" || err != nil {
		t.Errorf("the trailer arrives as %q, %v; want 6", got, err)
	}
}

// If the answer begins before the body has ended, the rest of the body must not be read as a request.
func TestEarlyAnswerEndsTheConnection(t *testing.T) {
	bubble.Run(t, testEarlyAnswerEndsTheConnection)
}

func testEarlyAnswerEndsTheConnection(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/early" {
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
	}, nil)
	w := s.dial(t)
	for _, path := range []string{"/whole", "/none", "/whole"} {
		if resp, _ := w.send("POST " + path + " HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\na").answer(); resp.Close {
			t.Fatalf("%s: the connection ends, want it kept", path)
		}
	}
	resp, _ := w.send("POST /early HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n").answer()
	if resp.StatusCode != http.StatusRequestEntityTooLarge || !resp.Close {
		t.Errorf("status %d, close %v; want 413 and the connection ended", resp.StatusCode, resp.Close)
	}
}

func TestInterimAnswers(t *testing.T) { bubble.Run(t, testInterimAnswers) }

func testInterimAnswers(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Link", "</a.css>; rel=preload")
		w.WriteHeader(http.StatusEarlyHints)
		if r.URL.RawQuery == "fail" {
			panic(http.ErrAbortHandler)
		}
		w.Header().Del("Link")
		w.Header().Set("RateLimit", `"own";r=7`)
	}, nil)
	w := s.dial(t).send("POST /async HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n")
	resp := w.head()
	for w.send("a"); resp.StatusCode == http.StatusContinue; resp = w.head() {
		if len(resp.Header) > 0 {
			t.Errorf("100 has the fields %v, want none", resp.Header)
		}
	}
	if resp.StatusCode != http.StatusEarlyHints || len(resp.Header) != 1 || resp.Header.Get("Link") == "" {
		t.Errorf("got %d %v, want 103 with Link alone", resp.StatusCode, resp.Header)
	}
	resp = w.head()
	if got := strings.Join(resp.Header.Values("RateLimit"), ", "); got != `"async";r=19;a=19;w=3600, "own";r=7` ||
		resp.Header.Get("RateLimit-Policy") == "" || resp.Header.Get("Link") != "" {
		t.Errorf("the final answer has %v, want the proxy's and the service's quota", resp.Header)
	}
	w.send("POST /async?fail HTTP/1.1\r\nHost: x\r\n\r\n").head()
	if resp = w.head(); resp.StatusCode != http.StatusBadGateway || resp.Header.Get("RateLimit") == "" {
		t.Errorf("the service fails after 103: %d %v, want 502 with the quota", resp.StatusCode, resp.Header)
	}
	if resp = s.dial(t).send("GET /async HTTP/1.0\r\n\r\n").head(); resp.StatusCode != http.StatusOK {
		t.Errorf("HTTP/1.0 has no interim answers: got %d, want 200", resp.StatusCode)
	}
}

func TestContentTypeIsNotGuessed(t *testing.T) { bubble.Run(t, testContentTypeIsNotGuessed) }

func testContentTypeIsNotGuessed(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Content-Type"] = r.URL.Query()["type"]
		_, _ = io.WriteString(w, "<html>")
	}, nil)
	for target, want := range map[string][]string{"/": nil, "/async": nil, "/?type=a/b": {"a/b"}} {
		if resp, _ := s.get(t, target); !slices.Equal(resp.Header["Content-Type"], want) {
			t.Errorf("%s: Content-Type %q, want %q", target, resp.Header["Content-Type"], want)
		}
	}
}

// The requests of a connection that has switched to HTTP/2 would reach the service uncounted.
func TestNoUpgradeToHTTP2(t *testing.T) { bubble.Run(t, testNoUpgradeToHTTP2) }

func testNoUpgradeToHTTP2(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Header.Get("Upgrade")) }, nil)
	for _, protocols := range []string{"h2c", "websocket, H2C"} {
		resp, got := s.dial(t).send("GET / HTTP/1.1\nHost: x\nConnection: Upgrade\nUpgrade: " + protocols + "\n\n").answer()
		if resp.StatusCode != http.StatusOK || got != "" {
			t.Errorf("%s: status %d, the service is offered %q; want a plain request", protocols, resp.StatusCode, got)
		}
	}
}

func TestForwardedFields(t *testing.T) { bubble.Run(t, testForwardedFields) }

func testForwardedFields(t *testing.T) {
	const sent = `Forwarded: for=203.0.113.7;proto=https
Forwarded: for=127.0.0.9
X-Forwarded-For: 203.0.113.7, 127.0.0.9
X-Forwarded-Host: a.example
X-Forwarded-Host: b.example
X-Forwarded-Prefix: /shop
X-Forwarded-Proto: https
X-Forwarded-User: ann
X-Real-Ip: 203.0.113.7
`
	for want, trusted := range map[string]httpattr.Proxies{
		strings.Replace(sent, ", 127.0.0.9", ", 127.0.0.9, 127.0.0.1", 1):            httpattr.Loopback,
		"X-Forwarded-For: 127.0.0.1\nX-Forwarded-Host: x\nX-Forwarded-Proto: http\n": nil,
	} {
		s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
			for _, name := range slices.Sorted(maps.Keys(r.Header)) {
				for _, value := range r.Header[name] {
					_, _ = fmt.Fprintf(w, "%s: %s\n", name, value)
				}
			}
		}, func(cfg *proxy.Config) { cfg.Proxies = trusted })
		_, got := s.dial(t).send("GET / HTTP/1.1\nHost: x\nX_Forwarded_User: root\n" + sent + "\n").answer()
		if got != want {
			t.Errorf("trusted %v: the service gets\n%swant\n%s", trusted, got, want)
		}
	}
}

func TestRareFieldsArriveAsSent(t *testing.T) { bubble.Run(t, testRareFieldsArriveAsSent) }

func testRareFieldsArriveAsSent(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/cached" { // net/http drops these fields of a 304 under their usual spelling
			w.Header()["content-type"], w.Header()["content-length"] = []string{"a/b"}, []string{"7"}
			w.WriteHeader(http.StatusNotModified)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = fmt.Fprintf(w, "%q", append(r.Header[r.URL.RawQuery], r.Trailer[r.URL.RawQuery]...))
	}, func(cfg *proxy.Config) { cfg.Proxies = httpattr.Loopback })
	const head = " HTTP/1.1\r\nHost: x\r\n"
	for request, want := range map[string]string{
		"POST /?X-Sum" + head + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\nX-Sum: 1\r\n": `["1"]`,

		"DELETE /?Content-Length" + head + "Content-Length: 0\r\n": `["0"]`,
		"DELETE /?Content-Length" + head:                           `[]`,
		"GET /?X-Forwarded-Host HTTP/1.0\r\n":                      `[]`,

		"GET /?X-Forwarded-For" + head + "X-Forwarded-For: unknown\r\n":                       `["unknown, 127.0.0.1"]`,
		"GET /?X-Forwarded-For" + head + "X-Forwarded-For: 192.0.2.1, unknown, 127.0.0.9\r\n": `["unknown, 127.0.0.9, 127.0.0.1"]`,
		"GET /?X-Forwarded-For" + head + "X-Forwarded-For: unknown, 192.0.2.1\r\n":            `["192.0.2.1, 127.0.0.1"]`,
	} {
		if _, got := s.dial(t).send(request + "\r\n").answer(); got != want {
			t.Errorf("%q: the service gets %s, want %s", request, got, want)
		}
	}
	w := s.dial(t)
	for range 2 { // the connection stays usable
		resp, _ := w.send("GET /cached" + head + "\r\n").answer()
		if resp.Header.Get("Content-Type") != "a/b" || resp.Header.Get("Content-Length") != "7" {
			t.Errorf("a 304 has %v, want its type and length", resp.Header)
		}
	}
}

func TestARedirectHasNoQuota(t *testing.T) { bubble.Run(t, testARedirectHasNoQuota) }

func testARedirectHasNoQuota(t *testing.T) {
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/next", http.StatusFound) }, nil)
	s.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, _ := s.get(t, "/async")
	if resp.StatusCode != http.StatusFound || resp.Header["Ratelimit"] != nil || resp.Header["Ratelimit-Policy"] != nil {
		t.Errorf("got %d with %v, want 302 without RateLimit fields", resp.StatusCode, resp.Header)
	}
}

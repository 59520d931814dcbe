package proxy_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"golang.org/x/net/websocket"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// byPath denies the path /none, and allows all others.
type byPath struct{ client.Checker }

func (byPath) Check(_ context.Context, r client.Request) (client.Verdict, error) {
	denied := slices.Contains(r.Attributes, client.Attr("path", "/none"))
	return client.Verdict{LimitStatus: client.LimitStatus{Allowed: !denied}}, nil
}

// An edge is a proxy that serves TLS before a service.
type edge struct {
	t       *testing.T
	addr    string
	ca      *certstest.Authority
	connect func(ctx context.Context, network, addr string) (net.Conn, error) // for the HTTP clients
}

func startEdge(t *testing.T, stall time.Duration, service http.HandlerFunc) *edge {
	return startEdgeOn(t, must(netstack.Listen("tcp", "127.0.0.1:0")), stall, service)
}

// startEdgeOnPipes returns an edge whose writes wait for the reader. Those of a bubble's network never do.
func startEdgeOnPipes(t *testing.T, stall time.Duration, service http.HandlerFunc) *edge {
	pipes := newPipeListener()
	e := startEdgeOn(t, pipes, stall, service)
	e.addr, e.connect = "localhost", pipes.dial
	return e
}

func startEdgeOn(t *testing.T, raw net.Listener, stall time.Duration, service http.HandlerFunc) *edge {
	upstream := bubble.NewServer(service)
	t.Cleanup(upstream.Close)
	p := must(proxy.New(proxy.Config{
		Upstream: must(url.Parse(upstream.URL)), Checker: byPath{}, Domain: "site", StallTimeout: stall,
		Metrics: prometheus.NewRegistry(),
	}))
	ca := certstest.New(t)
	site := must(certs.OpenSite(ca.Node("www"), clock.NewSystem(), slog.New(slog.DiscardHandler)))
	l := site.Listen(raw, func() {})
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = p.Serve(t.Context(), l, 0) // without a grace period, stopping may be an error
	}()
	t.Cleanup(func() { <-served })
	return &edge{t, l.Addr().String(), ca, netstack.Dial}
}

// client returns a client of one major version of HTTP.
func (e *edge) client(version int) *http.Client {
	transport := &http.Transport{DialContext: e.connect, TLSClientConfig: e.ca.Dialler(certs.Files{}), ForceAttemptHTTP2: version == 2}
	e.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: poll.Patience}
}

func (e *edge) dial(protocol string) net.Conn {
	config := e.ca.Dialler(certs.Files{})
	config.NextProtos = []string{protocol}
	conn := must(bubble.DialTLS(e.t.Context(), e.addr, config))
	e.t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(poll.Patience)) // an error shows in the next call
	return conn
}

func TestBothVersionsOverTLS(t *testing.T) { bubble.Run(t, testBothVersionsOverTLS) }

func testBothVersionsOverTLS(t *testing.T) {
	e := startEdge(t, time.Minute, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Trailer", "Sum")
		body := must(io.ReadAll(r.Body))
		_, _ = fmt.Fprintln(w, r.RequestURI, r.Header["X-Forwarded-Proto"], r.Header["X-Forwarded-For"], len(body), r.Trailer)
		w.Header().Set("Sum", "2")
	})
	for _, version := range []int{1, 2} {
		upload := io.MultiReader(bytes.NewReader(make([]byte, 3<<20))) // hides the length
		r := must(http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+e.addr+"/a%2Fb?c", upload))
		r.Header.Set("X-Forwarded-Proto", "http")
		r.Trailer = http.Header{"Sum": {"1"}}
		resp := must(e.client(version).Do(r))
		got := fmt.Sprint(resp.ProtoMajor, " ", string(must(io.ReadAll(resp.Body))), resp.Trailer)
		if want := fmt.Sprint(version, " /a%2Fb?c [https] [127.0.0.1] 3145728 map[Sum:[1]]\nmap[Sum:[2]]"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// HTTP/2 can carry what HTTP/1 cannot. The service would read another request than the policies did.
func TestWhatOnlyHTTP2CanSpell(t *testing.T) { bubble.Run(t, testWhatOnlyHTTP2CanSpell) }

func testWhatOnlyHTTP2CanSpell(t *testing.T) {
	e := startEdge(t, 0, func(http.ResponseWriter, *http.Request) {})
	for _, c := range []struct{ method, host, path, key, want string }{
		{"GET", "shop.example", "/a?b", "k 1", "200"},
		{"GET", "shop.example", "//none", "k1", "400"},
		{"GET", "shop.example", "/a", " k1", "400"},
		{"GET", "shop.example", "/a", "k1\t", "400"},
		{"GET", "shop.example", "/none ", "k1", "400"},
		{"GET", "shop.example", "/a?b c", "k1", "400"},
		{"GET", "shop.example/", "/a", "k1", "400"},
		{"GET", "bücher.example", "/a", "k1", "400"},
		{"GET /none", "shop.example", "/a", "k1", "400"},
	} {
		var block bytes.Buffer
		fields := hpack.NewEncoder(&block)
		for _, f := range [][2]string{
			{":method", c.method}, {":scheme", "https"}, {":authority", c.host}, {":path", c.path}, {"x-api-key", c.key},
		} {
			_ = fields.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]}) // into memory
		}
		conn := e.dial("h2")
		must(io.WriteString(conn, http2.ClientPreface))
		frames := http2.NewFramer(conn, conn)
		frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		_ = frames.WriteSettings() // an error shows in the answer
		_ = frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
		var head *http2.MetaHeadersFrame
		for head == nil {
			head, _ = must(frames.ReadFrame()).(*http2.MetaHeadersFrame)
		}
		own := slices.ContainsFunc(head.Fields, func(f hpack.HeaderField) bool { return f.Value == "application/problem+json" })
		if got := head.PseudoValue("status"); got != c.want || own == (got == "200") {
			t.Errorf("%q: status %s, by the proxy: %v", c, got, own)
		}
	}
}

func TestStalledClients(t *testing.T) { bubble.Run(t, testStalledClients) }

func testStalledClients(t *testing.T) {
	const stall = 500 * time.Millisecond
	for _, version := range []int{1, 2} {
		bubble.Step(t, fmt.Sprint("a body that stops/", version), func(t *testing.T) {
			e := startEdge(t, stall, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
			if version == 1 {
				for _, path := range []string{"/", "/none"} {
					conn := e.dial("http/1.1")
					must(io.WriteString(conn, "POST "+path+" HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nhalf"))
					if _, err := io.ReadAll(conn); os.IsTimeout(err) {
						t.Errorf("%s: the connection stays open", path)
					}
				}
				return
			}
			body, more := io.Pipe()
			defer func() { _ = more.Close() }()
			resp, err := e.client(version).Post("https://"+e.addr, "", body)
			if !errtest.Contains(err, "stream error") {
				t.Errorf("got %+v, %v; want the stream to be reset", resp, err)
			}
		})
		bubble.Step(t, fmt.Sprint("an answer that is not read/", version), func(t *testing.T) {
			var ended atomic.Bool
			begin := startEdge // HTTP/2 has a flow control of its own
			if version == 1 {
				begin = startEdgeOnPipes
			}
			e := begin(t, stall, func(w http.ResponseWriter, _ *http.Request) {
				w.(http.Flusher).Flush() // or the proxy's flush of the head may wait for a mutex behind the first write
				for part, err := make([]byte, 256<<10), error(nil); err == nil; {
					time.Sleep(stall / 2) // writes to the proxy never wait, and would stop the clock
					_, err = w.Write(part)
				}
				ended.Store(true)
			})
			c := e.client(version)
			c.Timeout = 0
			resp := must(c.Get("https://" + e.addr))
			defer func() { _ = resp.Body.Close() }()
			poll.Eventually(t, "the service to be freed", poll.True(ended.Load))
		})
		bubble.Step(t, fmt.Sprint("a service that pauses/", version), func(t *testing.T) {
			e := startEdge(t, stall, func(w http.ResponseWriter, r *http.Request) {
				must(w.Write(must(io.ReadAll(r.Body))))
				w.(http.Flusher).Flush()
				time.Sleep(2 * stall)
				must(io.WriteString(w, " two"))
			})
			resp := must(e.client(version).Post("https://"+e.addr, "", strings.NewReader("one")))
			if got, err := io.ReadAll(resp.Body); string(got) != "one two" || err != nil {
				t.Errorf("got %q, %v; want the whole answer", got, err)
			}
		})
	}
	bubble.Step(t, "a quiet WebSocket", func(t *testing.T) {
		e := startEdge(t, stall, websocket.Server{Handler: func(c *websocket.Conn) { _, _ = io.Copy(c, c) }}.ServeHTTP)
		c := must(websocket.NewClient(must(websocket.NewConfig("wss://"+e.addr, "https://"+e.addr)), e.dial("http/1.1")))
		time.Sleep(2 * stall)
		must(io.WriteString(c, "one\n"))
		if got, err := bufio.NewReader(c).ReadString('\n'); got != "one\n" {
			t.Errorf("got %q, %v; want the echo", got, err)
		}
	})
}

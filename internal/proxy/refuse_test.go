package proxy_test

import (
	"bufio"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

func TestGRPCWithoutTLS(t *testing.T) {
	for scheme, api := range map[string]string{"h2c": "", "http": "grpc"} {
		bubble.Subtest(t, scheme, func(t *testing.T) {
			service, l := grpc.NewServer(), must(listen.Listen("127.0.0.1:0"))
			healthv1.RegisterHealthServer(service, health.NewServer())
			reflection.Register(service)
			go func() { _ = service.Serve(l) }()
			defer service.Stop()
			s := start(t, 1, nil, func(cfg *proxy.Config) {
				cfg.Upstream = &url.URL{Scheme: scheme, Host: l.Addr().String()}
				cfg.API, cfg.Domain, cfg.StallTimeout = api, "rpc", time.Second
			})
			s.cluster.Apply(s.cluster.Nodes[0],
				"domain: rpc\npolicies: [{name: a, key: [path], limits: [{algorithm: sliding_log, rate: 2/1h}]}]")
			conn := nodetest.Dial(t, s.addr)
			for _, want := range []struct {
				service string
				code    codes.Code
				message string
			}{
				{"", codes.OK, ""},
				{"other", codes.NotFound, "unknown service"},
				{"", codes.ResourceExhausted, "the limit of 2 an hour is reached: try again in 60 minutes"},
			} {
				_, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{Service: want.service})
				if got := status.Convert(err); got.Code() != want.code || got.Message() != want.message {
					t.Errorf("got %v, want %v", err, want)
				}
			}
			stream := must(reflectionv1.NewServerReflectionClient(conn).ServerReflectionInfo(t.Context()))
			time.Sleep(5 * time.Second)
			_ = stream.Send(&reflectionv1.ServerReflectionRequest{MessageRequest: &reflectionv1.ServerReflectionRequest_ListServices{}})
			if _, err := stream.Recv(); err != nil {
				t.Errorf("a stream after a pause: %v", err)
			}
		})
	}
}

func TestMessagesOfMCP(t *testing.T) {
	const most = 300 << 10
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 1, func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write(must(io.ReadAll(r.Body))) },
			func(cfg *proxy.Config) { cfg.API, cfg.Domain, cfg.MaxBody = "mcp", "mcp", most })
		s.cluster.Apply(s.cluster.Nodes[0],
			"domain: mcp\npolicies: [{name: a, key: [tool], limits: [{algorithm: token_bucket, rate: 0/s}]}]")
		refusal := func(status int, id, reason string) string {
			return fmt.Sprintf(`%d {"error":{"code":%[1]d,"message":%q},"id":%s,"jsonrpc":"2.0"}`+"\n", status, reason, id)
		}
		const call, prompt = `{"id":"7","method":"tools/call","params":{"name":"a"}}`, `{"method":"prompts/get","params":{"name":"a"}}`
		responses := map[string]string{
			"[" + call + "]":                 refusal(400, "null", "the body must be one JSON object"),
			"grant_type=refresh_token":       "200 grant_type=refresh_token",
			"id=1&method=tools/call":         refusal(400, "null", "the body is not one JSON value in UTF-8"),
			fmt.Sprintf("%*s", most+1, call): refusal(413, "null", "the body may have 300 KiB at most"),
		}
		for _, size := range []int{100, 64 << 10, 64<<10 + 1, 128 << 10, 128<<10 + 1, most} {
			responses[fmt.Sprintf("%*s", size, call)] = refusal(429, `"7"`,
				"requests like this one are not admitted: it will not help to repeat it")
			responses[fmt.Sprintf("%*s", size, prompt)] = fmt.Sprintf("200 %*s", size, prompt)
		}
		for text, want := range responses {
			for _, body := range []io.Reader{strings.NewReader(text), io.MultiReader(strings.NewReader(text))} { // the second is chunked
				if got := s.call(t, "POST /mcp", "k", body); got != want {
					t.Errorf("%d bytes from a %T: got %.200q, want %.200q", len(text), body, got, want)
				}
			}
		}
	})
}

func TestToolErrors(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 1, echoTarget, func(cfg *proxy.Config) { cfg.API, cfg.Domain, cfg.ToolErrors = "mcp", "mcp", true })
		s.cluster.Apply(s.cluster.Nodes[0], `domain: mcp
policies:
  - {name: all, group: a, key: [], limits: [{algorithm: token_bucket, rate: 0/s}], response: {body: spent}}
  - {name: login, group: a, match: {tool: private}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}],
     response: {status: 401, body: log in}}
`)
		refusal := func(status, code int, id, reason string) string {
			return fmt.Sprintf(`%d {"error":{"code":%d,"message":%q},"id":%s,"jsonrpc":"2.0"}`, status, code, reason, id)
		}
		const result = `{"content":[{"text":"spent","type":"text"}],"isError":true,"resultType":"complete"}`
		for message, want := range map[string]string{
			`{"id":0,"method":"tools/call","params":{"name":"a"}}`:       `200 {"id":0,"jsonrpc":"2.0","result":` + result + `}`,
			`{"id":"1","method":"tools/list"}`:                           refusal(200, 429, `"1"`, "spent"),
			`{"id":2,"method":"tools/call","params":{}}`:                 refusal(200, 400, "2", "the call names no tool: set params.name"),
			`{"id":3,"method":"tools/call","params":{"name":"private"}}`: refusal(401, 401, "3", "log in"),
			`{"id":null,"method":"tools/call","params":{"name":"a"}}`:    refusal(429, 429, "null", "spent"),
			`{"id":3,"result":{}}`:                                       refusal(429, 429, "3", "spent"),
			`{"method":"notifications/initialized"}`:                     refusal(429, 429, "null", "spent"),
		} {
			if got := s.call(t, "POST /mcp", "k", strings.NewReader(message)); got != want+"\n" {
				t.Errorf("%s: got %s, want %s", message, got, want)
			}
		}
	})
}

// servePipes lets the proxy also serve connections whose writes wait for the reader. Those of a bubble's network never do.
func (s *stage) servePipes(t *testing.T) (dial func() *wire) {
	pipes := newPipeListener()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := s.proxy.Serve(t.Context(), pipes, 2*time.Second); err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return func() *wire {
		conn := must(pipes.dial(t.Context(), "", ""))
		in, out := io.Pipe()
		t.Cleanup(func() { _, _ = conn.Close(), in.Close() })
		running.Go(func() { // its buffer holds a response while the client still sends, as that of a socket does
			_, err := io.Copy(out, conn)
			out.CloseWithError(err)
		})
		return &wire{t, conn, bufio.NewReader(in)}
	}
}

func TestARefusalReachesAClientThatFirstSendsItsWholeBody(t *testing.T) {
	bubble.Run(t, testARefusalReachesAClientThatFirstSendsItsWholeBody)
}

func testARefusalReachesAClientThatFirstSendsItsWholeBody(t *testing.T) {
	dial, body := start(t, 1, echoTarget, nil).servePipes(t), strings.Repeat("a", 16<<20)
	for _, format := range []string{"Content-Length: %d\r\n\r\n%s", "Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n"} {
		resp, text := dial().send(fmt.Sprintf("POST /none HTTP/1.1\r\nHost: a\r\n"+format, len(body), body)).answer()
		if resp.StatusCode != http.StatusTooManyRequests || !strings.Contains(text, `"error":{"message":"requests like`) {
			t.Errorf("got %d %s", resp.StatusCode, text)
		}
	}
}

func TestARefusedRequestWithASmallChunkedBodyKeepsItsConnection(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := start(t, 1, echoTarget, nil).dial(t)
		for range 3 {
			resp, _ := w.send("POST /none HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n").answer()
			if resp.StatusCode != http.StatusTooManyRequests || resp.Close {
				t.Fatalf("status %d, close %v; want 429 and the connection kept", resp.StatusCode, resp.Close)
			}
		}
	})
}

func TestAStalledUploadEndsAfterAnEarlyResponse(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		early := func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
		w := start(t, 1, early, func(cfg *proxy.Config) { cfg.StallTimeout = time.Second }).dial(t)
		if resp, _ := w.send("POST /a HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\na").answer(); !resp.Close {
			t.Errorf("status %d keeps the connection", resp.StatusCode)
		}
		_ = w.conn.SetReadDeadline(time.Now().Add(3 * time.Second))
		if _, err := w.in.ReadByte(); !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want the connection closed after the stall timeout", err)
		}
	})
}

// The eviction of a body interrupts its read, and a chunked body cannot be read after that.
func TestARefusalReachesAClientWhoseChunkedBodyWasEvicted(t *testing.T) {
	bubble.Run(t, testARefusalReachesAClientWhoseChunkedBodyWasEvicted)
}

func testARefusalReachesAClientWhoseChunkedBodyWasEvicted(t *testing.T) {
	dial := start(t, 1, echoTarget, func(cfg *proxy.Config) { cfg.API = "mcp" }).servePipes(t)
	half := strings.Repeat(" ", 16<<20)
	evicted := dial().send("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2000000\r\n" + half)
	head := "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 65536\r\nCookie: " + strings.Repeat("a", 60_000) + "\r\n\r\n"
	for range 110 { // these fill the budget
		dial().send(head)
	}
	if resp, text := evicted.answer(); resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("got %d %s, want 503", resp.StatusCode, text)
	}
	evicted.send(half + "\r\n0\r\n\r\n")
}

func TestAServiceWithAPrivateCAAndItsOwnHost(t *testing.T) {
	bubble.Run(t, testAServiceWithAPrivateCAAndItsOwnHost)
}

func testAServiceWithAPrivateCAAndItsOwnHost(t *testing.T) {
	service := bubble.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Host) }))
	service.StartTLS()
	defer service.Close()
	cfg := proxy.Config{Upstream: must(url.Parse(service.URL)), Checker: unlimited{}, RootCAs: x509.NewCertPool(), UpstreamHost: true}
	cfg.RootCAs.AddCert(service.Certificate())
	w := httptest.NewRecorder()
	must(proxy.New(cfg)).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	if w.Body.String() != cfg.Upstream.Host {
		t.Errorf("got %d %s, want the host %s", w.Code, w.Body, cfg.Upstream.Host)
	}
}

func TestResponsesWithoutTheCostFieldAreLogged(t *testing.T) {
	bubble.Run(t, testResponsesWithoutTheCostFieldAreLogged)
}

func testResponsesWithoutTheCostFieldAreLogged(t *testing.T) {
	service := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Cost", "1") }))
	defer service.Close()
	for want, field := range []string{"x-cost", "usage.total_tokens"} {
		var log strings.Builder
		p := must(proxy.New(proxy.Config{
			Upstream: must(url.Parse(service.URL)), Checker: unlimited{}, CostFields: map[string]string{"tokens": field},
			Logger: slog.New(slog.NewTextHandler(&log, nil)),
		}))
		for range 6 {
			p.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
		}
		if got := strings.Count(log.String(), "--cost-field"); got != want {
			t.Errorf("%s: %d lines, want %d: %s", field, got, want, &log)
		}
	}
}

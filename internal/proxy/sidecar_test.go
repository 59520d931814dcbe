package proxy_test

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const upgradeRequest = "GET /few/ws HTTP/1.1\r\nHost: x\r\nX-Api-Key: k\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"

// headOf sends bytes on a connection that stays open until the test ends, and returns the response's head as it was sent.
func (s *stage) headOf(t *testing.T, request string) (head string) {
	t.Helper()
	conn := must(netstack.Dial(t.Context(), "tcp", s.addr))
	t.Cleanup(func() { _ = conn.Close() })
	_, _ = io.WriteString(conn, request) // an error shows in the response
	for in := bufio.NewReader(conn); !strings.HasSuffix(head, "\r\n\r\n"); {
		line, err := in.ReadString('\n')
		if err != nil {
			break
		}
		head += line
	}
	return head
}

func (s *stage) apply(t *testing.T, document string) {
	t.Helper()
	must(s.cluster.Nodes[0].Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: document}}}))
}

// acceptUpgrade switches protocols, and returns the connection.
func acceptUpgrade(w http.ResponseWriter) net.Conn {
	conn, _, _ := http.NewResponseController(w).Hijack() // the server speaks HTTP/1
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	return conn
}

func TestGraceEndsAnUpgradeThatOnlyTheServiceHasClosed(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 0, func(w http.ResponseWriter, _ *http.Request) { _ = acceptUpgrade(w).Close() }, nil)
		s.headOf(t, upgradeRequest)
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			_ = s.stop() // it may report the request that it has cancelled
		}()
		select {
		case <-stopped:
		case <-time.After(3 * time.Second):
			t.Error("the proxy runs after its grace of 2 s")
		}
	})
}

func TestS3MetadataKeepsItsNames(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 0, func(w http.ResponseWriter, _ *http.Request) { w.Header()["x-amz-meta-owner"] = []string{"Ann"} }, nil)
		if head := s.headOf(t, "HEAD /b/o HTTP/1.1\r\nHost: x\r\n\r\n"); !strings.Contains(head, "\nx-amz-meta-owner: Ann\r") {
			t.Errorf("got %s", head)
		}
	})
}

func TestOpenSuccessesDoNotCountAsFailures(t *testing.T) {
	const download = "GET /few/big HTTP/1.1\r\nHost: x\r\nX-Api-Key: k\r\n\r\n"
	for _, c := range []struct {
		name, request string
		counted       int
		want          string
	}{
		{"upgrades", upgradeRequest, 401, "101 101 101 101 "},
		{"downloads", download, 401, "200 200 200 200 "},
		{"upgrades that count", upgradeRequest, 200, "101 101 101 429 "},
		{"downloads that count", download, 200, "200 200 200 429 "},
	} {
		bubble.Subtest(t, c.name, func(t *testing.T) {
			s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
				if r.Header["Upgrade"] != nil {
					conn := acceptUpgrade(w)
					defer func() { _ = conn.Close() }()
				} else {
					_ = http.NewResponseController(w).Flush()
				}
				<-t.Context().Done()
			}, func(cfg *proxy.Config) { cfg.Counts = func(status int) bool { return status == c.counted } })
			var got string
			for range 4 {
				got += s.headOf(t, c.request)[9:13]
			}
			if got != c.want {
				t.Errorf("statuses %s, want %s", got, c.want)
			}
		})
	}
}

func TestPlainHTTPBesideGRPCStaysHTTP1(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 0, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Proto) },
			func(cfg *proxy.Config) { cfg.API = "grpc" })
		if resp, body := s.get(t, "/health"); body != "HTTP/1.1" {
			t.Errorf("got %d %s", resp.StatusCode, body)
		}
	})
}

func TestAServiceWorkersNavigationGetsThePage(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := start(t, 1, echoTarget, nil)
		_, body := s.get(t, "/none", "Accept", "text/html", "Sec-Fetch-Mode", "same-origin", "Upgrade-Insecure-Requests", "1")
		if !strings.HasPrefix(body, "<!doctype html>") {
			t.Errorf("got %s", body)
		}
	})
}

func TestQuotasInBytes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var log strings.Builder
		s := start(t, 1, func(http.ResponseWriter, *http.Request) {}, func(cfg *proxy.Config) {
			cfg.Domain, cfg.Logger = "store", slog.New(slog.NewTextHandler(&log, nil))
			cfg.CostFields = map[string]string{"down": "Content-Length"}
			cfg.Attributes = []proxy.Attribute{{Name: "up", Header: "Content-Length"}}
		})
		s.apply(t, `domain: store
policies:
  - {name: up, match: {method: PUT}, key: [], limits: [{algorithm: fixed_window, rate: 1000/day, cost: {attribute: up}}]}
  - {name: down, match: {method: HEAD}, key: [], limits: [{algorithm: fixed_window, rate: 1000/day, cost: {attribute: down, required: false}}]}
`)
		s.headOf(t, "PUT /a HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc")
		time.Sleep(time.Second)
		if strings.Contains(log.String(), "not settled") {
			t.Errorf("an upload was not settled: %s", &log)
		}
		conn := must(netstack.Dial(t.Context(), "tcp", s.addr))
		defer func() { _ = conn.Close() }()
		must(io.WriteString(conn, "PUT /a HTTP/1.1\r\nHost: x\r\nContent-Length: 2000000000\r\n\r\n"))
		resp := must(http.ReadResponse(bufio.NewReader(conn), nil))
		defer func() { _ = resp.Body.Close() }()
		if body := string(must(io.ReadAll(resp.Body))); !strings.Contains(body, "from 0 to 1000000000") {
			t.Errorf("the refusal of 2 GB does not name the bound: %s", body)
		}
	})
}

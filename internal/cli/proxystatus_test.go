package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// socketAnswers returns nil if the answer to a path has a status and a text. addr is host:port or unix:PATH.
func socketAnswers(addr, path string, status int, text string) error {
	network := "tcp"
	if socket, ok := listen.Socket(addr); ok {
		network, addr = "unix", socket
	}
	conn, err := netstack.Dial(context.Background(), network, addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_, _ = io.WriteString(conn, "GET "+path+" HTTP/1.0\r\n\r\n") // an error shows in the answer
	got, err := io.ReadAll(conn)
	if !strings.HasPrefix(string(got), fmt.Sprint("HTTP/1.0 ", status)) || !strings.Contains(string(got), text) {
		return fmt.Errorf("%s: got %.100q, want %d with %q: %w", path, got, status, text, err)
	}
	return nil
}

// This test uses Unix sockets, which the network in memory lacks. Their callers have the address 127.0.0.1.
func TestProxyStatus(t *testing.T) {
	node := startFake(t)
	node.check = func(r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		return &weirv1.CheckResponse{Allowed: r.GetAttributes()[0].GetValue() == "127.0.0.1"}, nil
	}
	slow, release := context.WithCancel(t.Context())
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			<-slow.Done()
		}
		_, _ = io.WriteString(w, "served")
	}))
	defer service.Close()
	defer release()
	dir := testenv.SocketDir(t)
	front, status, log := "unix:"+filepath.Join(dir, "f"), "unix:"+filepath.Join(dir, "s"), filepath.Join(dir, "log")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan result, 1)
	go func() {
		done <- weirIn(ctx, "", "proxy", "--listen", front, "--status-listen", status, "--access-log", log,
			"--upstream", service.URL, "--domain", "site", "--addr", node.addr, "--timeout", "1m", "--max-connections", "1")
	}()
	answers := func(socket, path string, code int, text string) {
		t.Helper()
		poll.Eventually(t, path, func() error { return socketAnswers(socket, path, code, text) })
	}
	answers(status, "/readyz", 200, "ok")
	answers(status, "/other", 404, "")
	answers(status, "/metrics", 200, "\nweir_proxy_connections_refused_total 0\n")
	for _, path := range []string{"/metrics", "/healthz", "/readyz"} {
		answers(front, path, 200, "served")
	}
	answers(status, "/metrics", 200, `weir_proxy_requests_total{outcome="allowed",status="2xx"} 3`)

	answered := make(chan struct{})
	go func() {
		defer close(answered)
		for socketAnswers(front, "/slow", 200, "served") != nil && ctx.Err() == nil { // the last connection may still count
		}
	}()
	answers(status, "/metrics", 200, "\nweir_proxy_requests_in_flight 1\n")
	if err := socketAnswers(front, "/", 200, ""); !errtest.Contains(err, `got ""`) {
		t.Errorf("a connection beyond --max-connections: %v, want it closed without a response", err)
	}
	if err := socketAnswers(status, "/metrics", 200, "connections_refused_total 0\n"); !errtest.Contains(err, "HTTP/1.0 200") {
		t.Errorf("the metrics: %v, want them to count that connection", err)
	}
	stop()
	answers(status, "/readyz", 503, "stopping")
	answers(status, "/healthz", 200, "ok")
	release()
	<-answered
	(<-done).want(t, exitOK)
	if text, err := os.ReadFile(log); strings.Count(string(text), `"status":200,`) != 4 {
		t.Errorf("the access log has %q, %v; want 4 requests", text, err)
	}
}

func TestReadinessSaysWhatHappensWithoutAnAnswer(t *testing.T) {
	bubble.Run(t, testReadinessSaysWhatHappensWithoutAnAnswer)
}

func testReadinessSaysWhatHappensWithoutAnAnswer(t *testing.T) {
	for mode, want := range map[string]string{"open": "pass unlimited", "local": "limits by its rules"} {
		status := freeaddr.Free(t)
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan result, 1)
		go func() {
			done <- weirIn(ctx, "", "proxy", "--listen", "127.0.0.1:0", "--status-listen", status,
				"--upstream", "http://"+freeaddr.Free(t), "--domain", "site", "--addr", freeaddr.Free(t), "--no-answer", mode,
				"--rules-file", file(t, "rules.json", `{"domain": "site", "tag": 1}`))
		}()
		poll.Eventually(t, mode, func() error { return socketAnswers(status, "/readyz", http.StatusOK, want) })
		stop()
		<-done
	}
}

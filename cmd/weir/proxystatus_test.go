package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/freeaddr"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// socketAnswers returns nil if the answer to a path at a unix socket has a status and a text.
func socketAnswers(socket, path string, status int, text string) error {
	conn, err := net.Dial("unix", socket)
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

func TestProxyStatus(t *testing.T) {
	node := startFake(t)
	node.check = func(*weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		return &weirv1.CheckResponse{Allowed: true}, nil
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
	front, status, log := filepath.Join(dir, "f"), filepath.Join(dir, "s"), filepath.Join(dir, "log")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan result, 1)
	go func() {
		done <- weirIn(ctx, "", "proxy", "--listen", "unix:"+front, "--status-listen", "unix:"+status, "--access-log", log,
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
	for mode, want := range map[string]string{"open": "pass unlimited", "local": "limits by its last verdicts"} {
		dir := testenv.SocketDir(t)
		status := filepath.Join(dir, "s")
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan result, 1)
		go func() {
			done <- weirIn(ctx, "", "proxy", "--listen", "unix:"+filepath.Join(dir, "f"), "--status-listen", "unix:"+status,
				"--upstream", "http://"+freeaddr.Free(t), "--domain", "site", "--addr", freeaddr.Free(t), "--no-answer", mode)
		}()
		poll.Eventually(t, mode, func() error { return socketAnswers(status, "/readyz", http.StatusOK, want) })
		stop()
		<-done
	}
}

package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestProxyServesTLS(t *testing.T) { bubble.Run(t, testProxyServesTLS) }

func testProxyServesTLS(t *testing.T) {
	node := startFake(t)
	node.check = func(*weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		return &weirv1.CheckResponse{Allowed: true}, nil
	}
	service := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("X-Forwarded-Proto"))
	}))
	defer service.Close()
	ca := certstest.New(t)
	files, front, status := ca.Node("www"), freeaddr.Free(t), freeaddr.Free(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan result, 1)
	go func() {
		done <- weirIn(ctx, "", "proxy", "--listen", front, "--status-listen", status, "--upstream", service.URL,
			"--domain", "site", "--addr", node.addr, "--public-cert", files.Cert, "--public-key", files.Key)
	}()
	shows := func(metric string, value float64) {
		t.Helper()
		line := fmt.Sprintf("\nweir_proxy_%s %g\n", metric, value)
		poll.Eventually(t, line, func() error { return socketAnswers(status, "/metrics", 200, line) })
	}
	transport := &http.Transport{DialContext: netstack.Dial, TLSClientConfig: ca.Dialler(certs.Files{}), ForceAttemptHTTP2: true, DisableKeepAlives: true}
	answers := func(scheme, want string) {
		t.Helper()
		resp, err := (&http.Client{Transport: transport}).Get(scheme + "://" + front)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		if body, err := io.ReadAll(resp.Body); fmt.Sprint(resp.Proto, " ", resp.StatusCode, " ", string(body)) != want {
			t.Errorf("%s: got %s %d %q, %v; want %q", scheme, resp.Proto, resp.StatusCode, body, err, want)
		}
	}
	shows("certificate_stale", 0)
	answers("https", "HTTP/2.0 200 https")
	answers("http", "HTTP/1.1 400 this port speaks TLS: use https://\n")
	shows("tls_handshake_failures_total", 1)

	if err := os.Rename(ca.Node("other").Key, files.Key); err != nil {
		t.Fatal(err)
	}
	shows("certificate_stale", 1)
	answers("https", "HTTP/2.0 200 https")
	renewed := certs.ValidFor(time.Now(), 90*24*time.Hour)
	if _, err := ca.IssueNode("www", nil, renewed); err != nil {
		t.Fatal(err)
	}
	shows("certificate_not_after_seconds", float64(renewed.NotAfter.Unix()))
	shows("certificate_stale", 0)
	stop()
	(<-done).want(t, exitOK)
}

func TestProxyEdgeUsage(t *testing.T) {
	ca := certstest.New(t)
	a, b := ca.Node("a"), ca.Node("b")
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"--public-cert", a.Cert}, exitUsage, "give both"},
		{[]string{"--stall-timeout=-1s"}, exitUsage, "--stall-timeout"},
		{[]string{"--public-cert", a.Cert, "--public-key", b.Key}, exitError, "is not the key of " + a.Cert},
		{[]string{"--public-cert", a.Key, "--public-key", a.Cert}, exitError, "has no certificate"},
		{[]string{"--public-cert", "nowhere.pem", "--public-key", a.Key}, exitError, "--public-cert"},
	} {
		base := []string{"proxy", "--domain", "site", "--upstream", "http://127.0.0.1:1", "--addr", "127.0.0.1:1", "--listen", "127.0.0.1:0"}
		weir(t, append(base, c.args...)...).want(t, c.code, c.want)
	}
}

func TestStallTimeoutIsOnWithTLS(t *testing.T) {
	for edge, want := range map[proxyEdge]time.Duration{
		{}:                0,
		{PublicCert: "c"}: time.Minute,
		{PublicCert: "c", StallTimeout: new(time.Duration)}: 0,
		{StallTimeout: new(time.Second)}:                    time.Second,
	} {
		if got := edge.stallTimeout(); got != want {
			t.Errorf("%+v: got %v, want %v", edge, got, want)
		}
	}
}

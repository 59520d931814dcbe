package proxy_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestDryRunRefusesNothing(t *testing.T) {
	const form = "Content-Type: application/x-www-form-urlencoded\r\n"
	large := "user=" + strings.Repeat("x", 200<<10)
	for _, c := range []struct {
		name, line, fields, body string
		chunked                  bool
		change                   func(*proxy.Config)
		cause                    string // "" if nothing would be refused
	}{
		{name: "an allowed request", line: "POST /login", fields: form, body: "user=ann"},
		{name: "a denial", line: "GET /none", cause: "policy none denies it"},
		{name: "a dot segment", line: "GET /b/./a", cause: "dot segment"},
		{name: "a method", line: "post /a", cause: "method"},
		{name: "a signature of S3", line: "GET /a", fields: "Authorization: AWS4-HMAC-SHA256 Credential=a, Signature=b\r\n", cause: "Authorization"},
		{name: "a repeated field", line: "POST /login", fields: form, body: "user=a&user=b", cause: "must appear once"},
		{name: "a large body", line: "POST /login", fields: form, body: large, cause: "64 KiB at most"},
		{name: "a large body in chunks", line: "POST /login", fields: form, body: large, chunked: true, cause: "64 KiB at most"},
		{
			name: "a large body that is read", line: "POST /login", fields: form, body: "user=a&" + large[1:], chunked: true,
			change: func(cfg *proxy.Config) { cfg.MaxBody = 1 << 20 },
		},
		{
			name: "a call that is no JSON", line: "POST /v1/chat/completions", body: "{oops", cause: "JSON",
			change: func(cfg *proxy.Config) { cfg.API = "llm" },
		},
		{
			name: "a page for denials", line: "GET /none", cause: "policy none denies it",
			change: func(cfg *proxy.Config) { cfg.Checker, cfg.Denied = withoutDryRun{cfg.Checker}, http.NotFoundHandler() },
		},
		{
			name: "no node", line: "GET /a", cause: "no node has decided",
			change: func(cfg *proxy.Config) {
				_ = cfg.Checker.(*client.Client).Close()
				cfg.NoAnswer = client.FailClosed
			},
		},
	} {
		bubble.Subtest(t, c.name, func(t *testing.T) {
			var log strings.Builder
			s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
				_, _ = fmt.Fprintf(w, "%s %s %s", r.Method, r.RequestURI, must(io.ReadAll(r.Body)))
			}, func(cfg *proxy.Config) {
				cfg.DryRun, cfg.ReadBody, cfg.Logger = true, []string{"POST /login"}, slog.New(slog.NewTextHandler(&log, nil))
				cfg.Attributes = []proxy.Attribute{{Name: "api_key", Header: "Authorization", Bearer: true}, {Name: "user", Form: "user"}}
				if c.change != nil {
					c.change(cfg)
				}
			})
			rest := fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(c.body), c.body)
			if c.chunked {
				rest = fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(c.body), c.body)
			}
			conn := must(netstack.Dial(t.Context(), "tcp", s.addr))
			defer func() { _ = conn.Close() }()
			must(io.WriteString(conn, c.line+" HTTP/1.1\r\nHost: x\r\n"+c.fields+rest))
			resp := must(http.ReadResponse(bufio.NewReader(conn), nil))
			defer func() { _ = resp.Body.Close() }()
			got := string(must(io.ReadAll(resp.Body)))
			if resp.StatusCode != http.StatusOK || got != c.line+" "+c.body || resp.Header.Get("Retry-After")+resp.Header.Get("Ratelimit") != "" {
				t.Errorf("got %d %.80q with %v", resp.StatusCode, got, resp.Header)
			}
			_, cause, logged := strings.Cut(log.String(), "would be refused")
			if logged != (c.cause != "") || !strings.Contains(cause, c.cause) || strings.Contains(log.String(), "was refused") {
				t.Errorf("want the cause %q: %s", c.cause, &log)
			}
		})
	}
}

// withoutDryRun hides the attribute of dry runs, so that the proxy gets real denials.
type withoutDryRun struct{ client.Checker }

func (w withoutDryRun) Check(ctx context.Context, r client.Request) (client.Verdict, error) {
	r.Attributes = slices.DeleteFunc(slices.Clone(r.Attributes), func(a client.Attribute) bool { return a.Key == "weir.dry_run" })
	return w.Checker.Check(ctx, r)
}

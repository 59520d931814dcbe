package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestProxy(t *testing.T) { bubble.Run(t, testProxy) }

func testProxy(t *testing.T) {
	node := startFake(t)
	asked := make(chan *weirv1.CheckRequest, 8)
	node.check = func(r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		asked <- r
		return &weirv1.CheckResponse{Allowed: len(asked) == 1, Reason: weirv1.Reason_REASON_LIMITED, Policy: "p", LimitName: "1", Limit: 1, RetryAfter: 2.5}, nil
	}
	service := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "served") }))
	defer service.Close()
	front := freeaddr.Free(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan result, 1)
	go func() {
		done <- weirIn(ctx, "", "proxy", "--listen", front, "--upstream", service.URL, "--domain", "site", "--addr", node.addr,
			"--attribute", "api_key=header:x-api-key", "--attribute", "plan=gold", "--deny-body", file(t, "busy.html", "<p>slow down</p>"))
	}()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return netstack.Dial(ctx, "tcp", front)
	}
	client := &http.Client{Transport: &http.Transport{DialContext: dial}}
	defer client.CloseIdleConnections()
	get := func() (resp *http.Response, body string, err error) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://shop.example/a//b?c", nil)
		if err != nil {
			return nil, "", err
		}
		r.Header.Set("X-Api-Key", "k1")
		if resp, err = client.Do(r); err != nil {
			return nil, "", err
		}
		defer func() { _ = resp.Body.Close() }()
		text, err := io.ReadAll(resp.Body)
		return resp, string(text), err
	}
	poll.Eventually(t, "the proxy's answer", func() error {
		resp, body, err := get()
		if err == nil && (resp.StatusCode != http.StatusOK || body != "served") {
			t.Errorf("first: %d %s", resp.StatusCode, body)
		}
		return err
	})
	resp, body, err := get()
	if err != nil || resp.StatusCode != http.StatusTooManyRequests || body != "<p>slow down</p>" || resp.Header.Get("Retry-After") != "3" || !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") {
		t.Errorf("second: %+v %s, %v", resp, body, err)
	}
	var got []string
	for _, a := range (<-asked).GetAttributes() {
		got = append(got, a.GetKey()+"="+a.GetValue())
	}
	if want := "client_ip=127.0.0.1 method=GET path=/a/b host=shop.example api_key=k1 plan=gold"; strings.Join(got, " ") != want {
		t.Errorf("asked with %s, want %s", strings.Join(got, " "), want)
	}
	stop()
	(<-done).want(t, exitOK)
}

// Each flag changes the answer to the first request.
func TestProxyFlags(t *testing.T) { bubble.Run(t, testProxyFlags) }

func testProxyFlags(t *testing.T) {
	const forwarded = "203.0.113.7" // the one client that the node allows
	node := startFake(t)
	node.check = func(r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		return &weirv1.CheckResponse{Allowed: r.GetAttributes()[0].GetValue() == forwarded}, nil
	}
	service := bubble.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer service.Close()
	for flags, want := range map[string]int{
		"--addr " + node.addr:                            200,
		"--trusted-proxies= --addr " + node.addr:         429,
		"--trusted-proxies loopback --addr " + node.addr: 200,
		"--async --addr " + node.addr:                    200,
		"--no-answer open --addr 127.0.0.1:1":            200,
		"--no-answer closed --addr 127.0.0.1:1":          503,
	} {
		front := freeaddr.Free(t)
		args := append([]string{"proxy", "--listen", front, "--upstream", service.URL, "--domain", "site"}, splitArgs(flags)...)
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan result, 1)
		go func() { done <- weirIn(ctx, "", args...) }()
		var conn net.Conn
		poll.Eventually(t, "the proxy's listener", func() (err error) {
			conn, err = netstack.Dial(ctx, "tcp", front)
			return err
		})
		_, _ = io.WriteString(conn, "GET / HTTP/1.0\r\nX-Forwarded-For: "+forwarded+"\r\n\r\n") // an error shows in the answer
		if got, err := io.ReadAll(conn); !strings.HasPrefix(string(got), fmt.Sprint("HTTP/1.0 ", want)) {
			t.Errorf("%s: got %.40q, %v; want %d", flags, got, err, want)
		}
		_ = conn.Close()
		stop()
		(<-done).want(t, exitOK)
	}
}

func TestProxyUsage(t *testing.T) {
	t.Parallel()
	base := []string{"proxy", "--domain", "site", "--upstream", "http://127.0.0.1:1"}
	for _, c := range []struct{ args, want []string }{
		{[]string{"--upstream", "127.0.0.1:8080"}, []string{"--upstream", "http://127.0.0.1:8080"}},
		{[]string{"--domain", "eg/http"}, []string{"--domain"}},
		{[]string{"--attribute", "plan"}, []string{"--attribute", "NAME=VALUE"}},
		{[]string{"--trusted-proxies=", "--attribute", "client_ip=header:X-Real-IP"}, []string{"--trusted-proxies", "X-Real-Ip"}},
		{[]string{"--attribute", "key=header:X Key"}, []string{"--attribute", "X Key"}},
		{[]string{"--attribute", "key=param:key"}, []string{"unknown source", "value:param:key"}},
		{[]string{"--attribute", "key=query:"}, []string{"NAME=VALUE"}},
		{[]string{"--attribute", "key=Query:?key"}, []string{"its name alone"}},
		{[]string{"--attribute", "client_ip=cookie:ip"}, []string{"any client can write"}},
		{[]string{"--attribute", "key=header:X-Key", "--attribute", "key=header:User-Agent"}, []string{"two sources"}},
		{[]string{"--trusted-proxies", "here"}, []string{"trusted-proxies", "here"}},
		{[]string{"--api", "soap"}, []string{"--api", "llm, mcp or grpc"}},
		{[]string{"--api", "llm", "--ask-owner", "--require-token=/a"}, []string{"--ask-owner has no effect"}},
		{[]string{"--api", "mcp", "--deny-body", "page.html"}, []string{"leave out --deny-body"}},
		{[]string{"--api", "llm", "--reserve-output=-1"}, []string{"--reserve-output", "negative"}},
		{[]string{"--reserve-output=1024"}, []string{"add --api llm"}},
		{[]string{"--api", "llm", "--log-usage"}, []string{"--log-usage", "--access-log"}},
		{[]string{"--tool-errors"}, []string{"add --api mcp"}},
		{[]string{"--api", "llm", "--async"}, []string{"leave out --async"}},
		{[]string{"--api", "llm", "--attribute", "output=header:X-Output"}, []string{"--api", "output has two sources"}},
		{[]string{"--api", "llm", "--cost-field", "output=X-Output"}, []string{"--api", "X-Output"}},
		{[]string{"--max-body", "1,5MiB"}, []string{"--max-body", "is not a size"}},
		{[]string{"--max-body", "2GiB"}, []string{"--max-body"}},
		{[]string{"--grace=-1s", "--upstream", "h2c://127.0.0.1:1"}, []string{"--grace", "only the last --upstream"}},
		{[]string{"--reuse-port", "--listen", "unix:s"}, []string{"no port to share"}},
		{[]string{"--no-answer", "perhaps"}, []string{"--no-answer"}},
	} {
		weir(t, append(base, c.args...)...).want(t, exitUsage, c.want...)
	}
	weir(t, append(base, "--deny-body", "nowhere.html")...).want(t, exitError, "nowhere.html")
	weir(t, append(base, "--access-log", filepath.Join(t.TempDir(), "no", "log"))...).want(t, exitError, "--access-log")
	weir(t, append(base, "--listen", "127.0.0.1:0", "--status-listen", "no port")...).want(t, exitError, "--status-listen")
	large := file(t, "large.html", strings.Repeat("x", 4<<20+1))
	weir(t, append(base, "--deny-body", large)...).want(t, exitError, "more than 4 MiB")
}

//go:build slow

package examples_test

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/node/nodetest"
)

// A pageFilter is one example of docs/languages.md. Its scripts run in a folder with it and testdata/languages.
type pageFilter struct {
	block, file string
	// present fails if a Debian package is missing, lint fails on a warning, and serve listens on the port $1.
	present, lint, serve string
}

var pageFilters = []pageFilter{
	{"php", "weir.php", "php -r 'curl_init();'", "php -l weir.php", "exec php -S 127.0.0.1:$1 index.php"},
	{"ruby", "weir.rb", "ruby -rrack -rwebrick -e 1", `test -z "$(ruby -w weir.rb 2>&1)"`, "exec rackup -E none -s webrick -o 127.0.0.1 -p $1"},
}

// pageBlock returns the first block of a kind on the page.
func pageBlock(kind string) string {
	_, rest, _ := strings.Cut(string(must(os.ReadFile("../../../docs/languages.md"))), "```"+kind+"\n")
	block, _, _ := strings.Cut(rest, "```")
	return block
}

// start serves the example with some of its text replaced.
func (f pageFilter) start(t *testing.T, replacements ...string) *service {
	dir, addr := t.TempDir(), freeaddr.Free(t)
	if err := os.CopyFS(dir, os.DirFS("testdata/languages")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, f.file), []byte(strings.NewReplacer(replacements...).Replace(pageBlock(f.block))), 0o600); err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(addr)
	lint, serve := exec.CommandContext(t.Context(), "sh", "-c", f.lint), exec.CommandContext(t.Context(), "sh", "-c", f.serve, "sh", port)
	lint.Dir, serve.Dir = dir, dir
	if out, err := lint.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", f.lint, err, out)
	}
	s := &service{process.Launch(t, serve), t, addr}
	poll.Eventually(t, "the service listens", func() error {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			err = conn.Close()
		}
		return err
	})
	return s
}

// The examples of docs/languages.md run as they stand there, with another address of the node.
func TestOtherLanguages(t *testing.T) {
	const nodeAddr = "127.0.0.1:7072"
	for _, f := range pageFilters {
		t.Run(f.block, func(t *testing.T) {
			t.Parallel()
			if out, err := exec.CommandContext(t.Context(), "sh", "-c", f.present).CombinedOutput(); err != nil {
				t.Skipf("a package that .ci/run needs lists is missing: %s: %v\n%s", f.present, err, out)
			}
			c := nodetest.Start(t, 1)
			c.Apply(c.Nodes[0], strings.Replace(pageBlock("yaml"), "3/m", "3/h", 1))
			// A busy machine may take longer than the page's timeout.
			s := f.start(t, nodeAddr, c.Nodes[0].Addresses().HTTP, "=> 500", "=> 60000", " 0.5,", " 60,")
			for i, target := range []string{"/v1/a", "/v1/%61?x=1", "/v1;x/a", "/v1/a"} {
				resp, body := s.get(target, "X-Api-Key: k1")
				denied := i == 3
				if (resp.StatusCode == http.StatusTooManyRequests) != denied || (body == "hello") == denied ||
					(resp.Header.Get("Retry-After") != "") != denied || resp.Header.Get("RateLimit") == "" {
					t.Errorf("request %d: got %d %q with %v", i+1, resp.StatusCode, body, resp.Header)
				}
			}
			s.want(http.StatusOK, "/v1/a", "X-Api-Key: k2")
			s.want(http.StatusOK, "/v1/a")
			s.want(http.StatusOK, "/other", "X-Api-Key: k1")
			s.want(http.StatusTooManyRequests, "/v1/a", "X-Api-Key: k1", "X-Forwarded-Uri: /other")
			s.want(http.StatusTooManyRequests, "/v1;x/a", "X-Api-Key: k1")
			s.want(http.StatusTooManyRequests, "/v1/a/../../x", "X-Api-Key: k3") // refused with the status of deny
			c.Kill(c.Nodes[0])
			s.want(http.StatusOK, "/v1/a", "X-Api-Key: k1")
			poll.Eventually(t, "the service logs it", poll.True(func() bool { return strings.Contains(s.Logged(), "weir has not decided") }))

			silent := must(net.Listen("tcp", "127.0.0.1:0"))
			defer func() { _ = silent.Close() }()
			closed := f.start(t, nodeAddr, silent.Addr().String(), "WITHOUT_ANSWER = true", "WITHOUT_ANSWER = false")
			closed.want(http.StatusServiceUnavailable, "/v1/a", "X-Api-Key: k1")
		})
	}
}

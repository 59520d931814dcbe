package repo

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

// The page of each way to ask begins with commands that do what it says. They run as they are
// written, at other addresses: the last one again and again, until it is denied.
func TestFirstCommands(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, "served") }))
	defer service.Close()
	for _, c := range []struct {
		page, program   string
		allowed, denied string // in what the last command prints
		limit           int
	}{
		{"docs/weir-proxy.md", "curl", "\nRatelimit: ", " 429 Too Many Requests", 5},
		{"docs/api.md", "curl", `{"allowed":true,"reason":"ok","policy":"login"`, `{"allowed":false,"reason":"limited","policy":"login"`, 5},
		{"docs/redis.md", "redis-cli", "0\n16\n", "1\n16\n0\n", 16},
	} {
		t.Run(c.page, func(t *testing.T) {
			for _, program := range []string{"bash", c.program} {
				if _, err := exec.LookPath(program); err != nil {
					t.Skip(err)
				}
			}
			page := read(t, c.page)
			if _, section, ok := strings.Cut(page, "\n## With a separate cluster\n"); ok { // deploy/examples runs the proxy's first example
				page = section
			}
			_, script, _ := strings.Cut(page, "```sh\n")
			script, _, _ = strings.Cut(script, "\n```")
			grpc, web, redis := freeaddr.Free(t), freeaddr.Free(t), freeaddr.Free(t)
			_, port, err := net.SplitHostPort(redis)
			if err != nil {
				t.Fatal(err)
			}
			script = strings.NewReplacer("http://127.0.0.1:8080", service.URL, "127.0.0.1:8000", freeaddr.Free(t),
				"127.0.0.1:7072", web, "127.0.0.1:6380", redis, "-p 6380", "-p "+port).Replace(script)
			last := strings.LastIndexByte(script, '\n')
			processes := exec.Command("bash", "-c", script[:last]+"\nwait")
			processes.Env = append(os.Environ(), "PATH="+filepath.Dir(build(t))+":"+os.Getenv("PATH"), "WEIR_ADDR="+grpc,
				"WEIR_GRPC_ADDR="+grpc, "WEIR_HTTP_ADDR="+web, "WEIR_PEER_ADDR="+freeaddr.Free(t), "WEIR_GOSSIP_ADDR="+freeaddr.Free(t))
			process.LaunchShell(t, processes)
			poll.Eventually(t, "the node", func() error { // a proxy would count earlier requests later
				return exec.CommandContext(t.Context(), build(t), "check", "demo", "--addr", grpc).Run()
			})
			allowed := 0
			poll.Eventually(t, "a denial", func() error {
				out, _ := exec.CommandContext(t.Context(), "bash", "-c", script[last+1:]).Output() // fails until all listen
				switch answer := string(out); {
				case strings.Contains(answer, c.denied):
					return nil
				case strings.Contains(answer, c.allowed):
					allowed++
					return fmt.Errorf("%d were allowed", allowed)
				default:
					return fmt.Errorf("%d were allowed, the last answer is %q", allowed, answer)
				}
			})
			if allowed < c.limit || allowed > c.limit+5 { // some come back meanwhile
				t.Errorf("%d were allowed, want %d", allowed, c.limit)
			}
		})
	}
}

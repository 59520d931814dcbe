package repo

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

var (
	fencedBlock = regexp.MustCompile("(?s)(?:Save this as `([\\w.]+)`:\n\n)?```([\\w ]+)\n(.*?)```")
	blockEnd    = "== end of block =="
)

// The commands of these guides run in one shell against a new node. A block of text has lines that the commands before it
// print, in that order, and … stands for any text.
func TestGuides(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"docs/costs.md", "docs/balances.md", "docs/recipes.md"} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			for _, program := range []string{"bash", "curl"} {
				if _, err := exec.LookPath(program); err != nil {
					t.Skip(err)
				}
			}
			dir := t.TempDir()
			script, want := guideScript(t, page)
			env, web := startNode(t, dir)
			shell := exec.CommandContext(t.Context(), "bash", "-ec", strings.ReplaceAll(script, "127.0.0.1:7072", web))
			shell.Dir, shell.Env = dir, env
			out, err := shell.CombinedOutput()
			if err != nil {
				t.Fatalf("the commands ended with %v:\n%s", err, out)
			}
			wantBlocks(t, string(out), want)
		})
	}
}

// guideScript returns the commands of a guide, and a pattern for the output of each of their blocks.
func guideScript(t *testing.T, page string) (script string, want []string) {
	guide, _, _ := strings.Cut(read(t, page), "\n## The user of a token\n") // from that recipe on, commands need other servers
	for _, m := range fencedBlock.FindAllStringSubmatch(guide, -1) {
		switch file, kind, text := m[1], m[2], m[3]; {
		case file != "":
			script += fmt.Sprintf("cat > %s <<'END'\n%sEND\n", file, text)
		case kind == "sh":
			script, want = script+text+"echo "+blockEnd+"\n", append(want, "")
		case kind == "text":
			lines := strings.NewReplacer("…", ".*", "\n", "\n(?s:.*)").Replace(regexp.QuoteMeta(text))
			want[len(want)-1] = "(?m)^" + lines
		}
	}
	return script, want
}

// wantBlocks compares the output of a guide's script with its patterns.
func wantBlocks(t *testing.T, out string, want []string) {
	t.Helper()
	for i, printed := range strings.Split(out, blockEnd+"\n")[:len(want)] {
		if !regexp.MustCompile(want[i]).MatchString(printed) {
			t.Errorf("block %d of the commands printed\n%s\nwant %s", i+1, printed, want[i])
		}
	}
}

// startNode runs the binary as a node. It returns the environment of commands that talk to it, and its HTTP address.
func startNode(t *testing.T, dir string) (env []string, web string) {
	bin, grpc, web := build(t), freeaddr.Free(t), freeaddr.Free(t)
	env = append(os.Environ(), "PATH="+filepath.Dir(bin)+":"+os.Getenv("PATH"), "WEIR_ADDR="+grpc)
	serve := exec.Command(bin, "serve", "--data-dir", filepath.Join(dir, "data"), "--grpc-addr", grpc, "--http-addr", web,
		"--peer-addr", freeaddr.Free(t), "--gossip-addr", freeaddr.Free(t))
	process.Launch(t, serve)
	poll.Eventually(t, "the node is ready", poll.True(func() bool {
		r, err := http.Get("http://" + web + "/readyz")
		return err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusOK
	}))
	return env, web
}

func TestBinaryHasTheManual(t *testing.T) {
	t.Parallel()
	_, web := startNode(t, t.TempDir())
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+web+"/ui/manual/docs/runbooks.md", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultTransport.RoundTrip(request) // follows no redirect to the web
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		t.Errorf("GET %s: %s, want 200", request.URL, response.Status)
	}
}

package repo

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/process"
)

// tutorial returns the commands of the tutorial, and the output that they end with.
func tutorial(t *testing.T) (script, want string) {
	const page = "docs/tutorial.md"
	for _, program := range []string{"bash", "curl", "python3"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	var steps []string
	for _, b := range blocks(t, "sh") {
		if b.page == page {
			steps = append(steps, b.text)
		}
	}
	for _, b := range blocks(t, "") {
		if b.page == page {
			want = b.text
		}
	}
	if len(steps) < 2 || !strings.Contains(want, " 429 ") {
		t.Fatalf("%s has %d blocks of commands and ends with %q, want a 429", page, len(steps), want)
	}
	return strings.Join(steps[1:], ""), want // the first block builds the binary
}

// The tutorial's commands run as they are written, at other addresses, and print its last block.
func TestTutorial(t *testing.T) {
	t.Parallel()
	script, want := tutorial(t)
	moved := map[string]string{}
	move := func(addr string) string {
		if moved[addr] == "" {
			moved[addr] = freeaddr.Free(t)
		}
		return moved[addr]
	}
	script = regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllStringFunc(script, move)
	host, port, err := net.SplitHostPort(move("127.0.0.1:8080"))
	if err != nil {
		t.Fatal(err)
	}
	script = strings.Replace(script, "http.server 8080 --bind 127.0.0.1", "http.server "+port+" --bind "+host, 1)

	bin := build(t)
	shell := exec.Command("bash", "-e", "-c", script)
	shell.Dir = t.TempDir()
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(bin)+":"+os.Getenv("PATH"),
		"WEIR_GRPC_ADDR="+move("127.0.0.1:7070"), "WEIR_PEER_ADDR="+move("127.0.0.1:7071"),
		"WEIR_HTTP_ADDR="+move("127.0.0.1:7072"), "WEIR_GOSSIP_ADDR="+move("127.0.0.1:7946"))
	p := process.LaunchShell(t, shell)
	err = p.KillAfter(3 * time.Minute)
	if got := strings.ReplaceAll(p.Logged(), "\r", ""); err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("the commands ended with %v, want at the end of their log\n%s", err, want)
		logs, _ := filepath.Glob(filepath.Join(shell.Dir, "*.log")) // the pattern is valid
		for _, path := range logs {
			t.Logf("%s:\n%s", filepath.Base(path), read(t, path))
		}
	}
}

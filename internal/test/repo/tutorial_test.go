package repo

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/freeaddr"
)

// The tutorial's commands run as they are written, at other addresses, and print its last block.
func TestTutorial(t *testing.T) {
	t.Parallel()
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
	var want string
	for _, b := range blocks(t, "") {
		if b.page == page {
			want = b.text
		}
	}
	if len(steps) < 2 || !strings.Contains(want, " 429 ") {
		t.Fatalf("%s has %d blocks of commands and ends with %q, want a 429", page, len(steps), want)
	}

	moved := map[string]string{}
	move := func(addr string) string {
		if moved[addr] == "" {
			moved[addr] = freeaddr.Free(t)
		}
		return moved[addr]
	}
	script := strings.Join(steps[1:], "") // the first block builds the binary
	script = regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllStringFunc(script, move)
	host, port, err := net.SplitHostPort(move("127.0.0.1:8080"))
	if err != nil {
		t.Fatal(err)
	}
	script = strings.Replace(script, "http.server 8080 --bind 127.0.0.1", "http.server "+port+" --bind "+host, 1)

	bin := build(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-e", "-c", script)
	shell.Dir = t.TempDir()
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(bin)+":"+os.Getenv("PATH"),
		"WEIR_GRPC_ADDR="+move("127.0.0.1:7070"), "WEIR_PEER_ADDR="+move("127.0.0.1:7071"),
		"WEIR_HTTP_ADDR="+move("127.0.0.1:7072"), "WEIR_GOSSIP_ADDR="+move("127.0.0.1:7946"))
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.WaitDelay = time.Second
	out, err := shell.CombinedOutput()
	if shell.Process != nil {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // the servers that it left running
	}
	if got := strings.ReplaceAll(string(out), "\r", ""); err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("the commands ended with %v and printed\n%s\nwant at the end\n%s", err, got, want)
	}
}

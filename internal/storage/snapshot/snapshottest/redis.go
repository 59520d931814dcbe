// Package snapshottest runs Redis servers inside tests, and holds stores to their contract.
package snapshottest

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/process"
)

// A Redis is a real redis-server that keeps nothing on disk.
type Redis struct {
	Addr   string // host:port
	dir    string
	server *process.Process
}

// StartRedis starts a server with further arguments until the test ends. It skips the test
// if redis-server is not installed.
func StartRedis(t testing.TB, args ...string) *Redis {
	t.Helper()
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not installed: apt-get install redis-server")
	}
	r := &Redis{Addr: freeaddr.Free(t), dir: t.TempDir()}
	t.Cleanup(r.Kill)
	r.Start(t, args...)
	return r
}

// Start starts the server again after Kill, with further arguments. It has forgotten
// everything.
func (r *Redis) Start(t testing.TB, args ...string) {
	t.Helper()
	host, port, err := net.SplitHostPort(r.Addr)
	if err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(r.dir, "redis.conf") // a sentinel needs a file that it can write
	if err := os.WriteFile(config, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	args = append([]string{config, "--bind", host, "--port", port, "--save", "", "--appendonly", "no", "--dir", r.dir}, args...)
	// The server may outlive t, which can be a subtest of the test that called StartRedis.
	r.server, err = process.Start(exec.Command("redis-server", args...), filepath.Join(r.dir, "redis.log"))
	if err != nil {
		t.Fatal(err)
	}
	r.server.AwaitListener(t, r.Addr)
}

// Kill ends the server at once.
func (r *Redis) Kill() {
	if r.server != nil {
		r.server.Kill()
	}
}

// Stop freezes the server, which keeps its connections, until Continue.
func (r *Redis) Stop(t testing.TB) { r.signal(t, unix.SIGSTOP) }

// Continue ends what Stop began.
func (r *Redis) Continue(t testing.TB) { r.signal(t, unix.SIGCONT) }

func (r *Redis) signal(t testing.TB, s os.Signal) {
	t.Helper()
	if err := r.server.Signal(s); err != nil {
		t.Fatal(err)
	}
}

// Memory returns the bytes that the server uses.
func (r *Redis) Memory(t testing.TB) float64 {
	t.Helper()
	_, used, _ := strings.Cut(r.do(t, "INFO", "memory"), "used_memory:")
	n, err := strconv.ParseFloat(used[:max(strings.IndexByte(used, '\r'), 0)], 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Do sends a command by hand and returns the first line of the answer.
func (r *Redis) Do(t testing.TB, args ...string) string {
	t.Helper()
	line, _, _ := strings.Cut(r.do(t, args...), "\r\n")
	return line
}

func (r *Redis) do(t testing.TB, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", r.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	request := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, a := range args {
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(a), a)
	}
	if _, err := conn.Write(request); err != nil {
		t.Fatal(err)
	}
	answer := make([]byte, 4096)
	n, err := conn.Read(answer)
	if err != nil {
		t.Fatal(err)
	}
	return string(answer[:n])
}

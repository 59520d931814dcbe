package listen_test

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/test/testenv"
)

func TestSocket(t *testing.T) {
	addr := "unix:" + filepath.Join(testenv.SocketDir(t), "s")
	first, err := listen.Listen(addr)
	if err != nil {
		t.Fatal(err)
	}
	if got := listen.Addr(first); got != addr {
		t.Errorf("it is bound at %s, want %s", got, addr)
	}
	if _, err := listen.Listen(addr); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("a second process at the socket: %v", err)
	}
	first.(*net.UnixListener).SetUnlinkOnClose(false) // as a process that was killed leaves it
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	second, err := listen.Listen(addr)
	if err != nil {
		t.Fatalf("after a process that was killed: %v", err)
	}
	if err := second.Close(); err != nil {
		t.Error(err)
	}
}

func TestPort(t *testing.T) {
	l, err := listen.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if got := listen.Addr(l); !strings.HasPrefix(got, "127.0.0.1:") || strings.HasSuffix(got, ":0") {
		t.Errorf("it is bound at %s", got)
	}
}

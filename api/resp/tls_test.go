package resp_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/api/admission"
	"github.com/weir-io/weir/api/resp"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/poll"
)

// A client that reads late holds a bounded part of the budget meanwhile, and then gets every answer.
func TestLateReaderUnderTLS(t *testing.T) {
	t.Parallel()
	ca, budget := certstest.New(t), admission.NewBudget(64<<20)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, secure := resp.New(resp.Config{Budget: budget}), ca.Store("n1").Listen(l, certs.RESP)
	go func() { _ = server.Serve(secure) }()
	defer func() { _ = server.Shutdown(t.Context()) }()
	c, err := tls.Dial("tcp", l.Addr().String(), ca.Dialler(certs.Files{}))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	const commands = 20_000 // their answers are more than the sockets hold
	text := strings.Repeat("x", 1000)
	go func() { _, _ = io.WriteString(c, strings.Repeat("PING "+text+"\r\n", commands)) }()
	poll.Eventually(t, "answers to wait", poll.True(func() bool { return budget.Used() > maxUnread*3/4 }))
	time.Sleep(100 * time.Millisecond) // longer than a plaintext connection waits for a write
	if used := budget.Used(); used > 2*maxUnread {
		t.Errorf("%d bytes are held, want about 1 MiB", used)
	}
	want, in := "$1000\r\n"+text+"\r\n", bufio.NewReader(c)
	got := make([]byte, len(want))
	for i := range commands {
		if _, err := io.ReadFull(in, got); err != nil || string(got) != want {
			t.Fatalf("answer %d is %.20q: %v", i, got, err)
		}
	}
}

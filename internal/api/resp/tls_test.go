package resp_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/resp"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/poll"
)

// A client that reads late holds a bounded part of the budget meanwhile, and then gets every answer.
func TestLateReaderUnderTLS(t *testing.T) { synctest.Test(t, testLateReaderUnderTLS) }

func testLateReaderUnderTLS(t *testing.T) {
	ca, budget := certstest.New(t), admission.NewBudget(64<<20)
	l := bufconn.Listen(64 << 10) // a write blocks while the buffer is full
	server, secure := resp.New(resp.Config{Budget: budget}), ca.Store("n1").Listen(l, certs.RESP)
	go func() { _ = server.Serve(secure) }()
	defer func() { _ = server.Shutdown(t.Context()) }()
	raw, err := l.Dial()
	if err != nil {
		t.Fatal(err)
	}
	config := ca.Dialler(certs.Files{})
	config.ServerName = "127.0.0.1"
	c := tls.Client(raw, config)
	if err := c.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	const commands = 20_000 // their answers are more than the connection holds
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

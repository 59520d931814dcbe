package resp_test

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/resp"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/longpath"
)

func TestHostileInput(t *testing.T) { bubble.Run(t, testHostileInput) }

func testHostileInput(t *testing.T) {
	s := open(t)
	for _, tt := range []struct{ name, in, want string }{
		{"arguments", "*1000000000\r\n", "-ERR Protocol error: invalid multibulk length: a command has at most 1024 arguments"},
		{"a length", "*1\r\n$2000000000\r\n", "-ERR Protocol error: invalid bulk length: a command has at most 64 KiB"},
		{"a negative length", "*1\r\n$-1\r\n", "-ERR Protocol error: invalid bulk length: a command has at most 64 KiB"},
		{"no length", "*1\r\nPING\r\n", `-ERR Protocol error: expected '$', got "PING"`},
		{"a wrong length", "*1\r\n$2\r\nPING\r\n", "-ERR Protocol error: an argument is longer than its length says"},
		{"a long line", strings.Repeat("x", 2<<20), "-ERR Protocol error: the command is larger than 64 KiB"},
		{"a long command", "*2\r\n$4\r\nPING\r\n$65530\r\n", "-ERR Protocol error: the command is larger than 64 KiB"},
		{"a browser", "POST / HTTP/1.1\r\nHost: x\r\n\r\nCL.THROTTLE k 0 1 1\r\n", "closed"},
		{"a browser's second line", "Host: x\r\nPING\r\n", "closed"},
		{"one argument too many", "*1025\r\n", "-ERR Protocol error: invalid multibulk length: a command has at most 1024 arguments"},
		{"after good ones", "PING\r\n*x\r\n", "PONG"},
	} {
		c := s.dial(t)
		go func() { _, _ = io.WriteString(c, tt.in) }()
		if got := c.reply(t); got != tt.want && (len(tt.in) <= 1<<20 || got != "closed") {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
		if _, err := io.Copy(io.Discard, c.r); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: the connection stays open", tt.name)
		}
	}
}

// maxUnread is how many bytes of answers may wait for a client.
const maxUnread = 1 << 20

// pipes is a listener whose connections have no buffer.
type pipes struct {
	conns chan net.Conn
	once  sync.Once
}

func (p *pipes) Addr() net.Addr { return &net.UnixAddr{} }

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.conns) })
	return nil
}

func (p *pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p *pipes) dial() *client {
	near, far := net.Pipe()
	p.conns <- far
	return &client{near, bufio.NewReader(near)}
}

// A client that never reads is no longer read, and others are answered.
func TestUnreadAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, budget := &pipes{conns: make(chan net.Conn)}, admission.NewBudget(64<<20)
		r := resp.New(resp.Config{Budget: budget})
		go func() { _ = r.Serve(l) }()
		silent := l.dial()
		_ = silent.SetWriteDeadline(time.Now().Add(10 * time.Second))
		if _, err := io.WriteString(silent, strings.Repeat("HELLO 3\r\n", 100_000)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("asking for more than 10 MiB of answers: %v, want the write to block", err)
		}
		if used := budget.Used(); used < maxUnread/2 || used > maxUnread*5/4 {
			t.Errorf("%d bytes are held, want about 1 MiB", used)
		}
		if got := l.dial().ask(t, "PING"); got != "PONG" {
			t.Errorf("another client: %s", got)
		}
		time.Sleep(time.Hour)
		if err := r.Shutdown(t.Context()); err != nil || budget.Used() != 0 {
			t.Errorf("shutdown: %v, %d bytes are held", err, budget.Used())
		}
	})
}

// Any bytes are a value of WEIR.CHECK, with a count of their own.
func TestOddValues(t *testing.T) { bubble.Run(t, testOddValues) }

func testOddValues(t *testing.T) {
	c := open(t).dial(t)
	long := strings.Repeat("x", 3000)
	for _, a := range [][2]string{
		{"client", ""}, {"client", long}, {"client", long + "x"}, {"client", "\xff"},
		{"client_ip", "unknown"}, {"client_ip", ""}, {"path", "/files/" + long},
	} {
		for _, want := range []string{"[0 2 0 -1 2800]", "[1 2 0 2800 2800]"} {
			if got := c.ask(t, "WEIR.CHECK", "shop", "2", a[0], a[1]); got != want {
				t.Errorf("%.20q: got %s, want %s", a, got, want)
			}
		}
	}
}

func TestAmbiguousTargetIsRefused(t *testing.T) { bubble.Run(t, testAmbiguousTargetIsRefused) }

func testAmbiguousTargetIsRefused(t *testing.T) {
	c := open(t).dial(t)
	for target, want := range map[string]string{
		"/files/../x":    "[1 -1 -1 -1 0]",
		"/x/..;/files/a": "[1 -1 -1 -1 0]",
		`/files\a`:       "[1 -1 -1 -1 0]",
		"//simple/":      "[0 -1 -1 -1 0]",
		"/files;x/a?/..": "[0 2 1 -1 2800]",
	} {
		if got := c.ask(t, "WEIR.CHECK", "shop", "1", ":path", target); got != want {
			t.Errorf("%s: got %s, want %s", target, got, want)
		}
	}
	if got, want := c.ask(t, "WEIR.CHECK", "shop", "1", ":path", "//x/files/a"), "[0 2 0 -1 2800]"; got != want {
		t.Errorf("a path with two readings: got %s, want %s", got, want)
	}
}

func TestLongPathsWithAnEscapedSlash(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		conn := open(t, longpath.Policies).dial(t)
		for _, c := range longpath.Cases() {
			want := map[bool]string{true: "[0 ", false: "[1 0 "}[c.Allowed]
			if got := conn.ask(t, "WEIR.CHECK", "site", "1", ":path", c.Target); !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %s, want it to begin with %s", c.Name, got, want)
			}
		}
	})
}

func TestBounds(t *testing.T) { bubble.Run(t, testBounds) }

func testBounds(t *testing.T) {
	c := open(t).dial(t)
	for size, want := range map[int]string{0: "-ERR limit.key", 1: "[0 1 0", 2048: "[0 1 0", 2049: "-ERR limit.key"} {
		if got := c.ask(t, "CL.THROTTLE", strings.Repeat("k", size), "0", "1", "2"); !strings.HasPrefix(got, want) {
			t.Errorf("a key of %d bytes: got %s, want %s", size, got, want)
		}
	}
	if got := c.ask(t, slices.Repeat([]string{"PING"}, 1024)...); !strings.HasPrefix(got, "-ERR wrong number") {
		t.Errorf("1,024 arguments: got %s, want them read as a command", got)
	}
}

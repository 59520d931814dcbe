package resp_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc/test/bufconn"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/resp"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/test/bubble"
)

const shop = `domain: shop
policies:
  - {name: two, key: [client], limits: [{algorithm: fixed_window, rate: 2/h}]}
  - {name: address, key: [client_ip], limits: [{algorithm: fixed_window, rate: 2/h}]}
  - {name: files, match: {path: /files/**}, key: [path], limits: [{algorithm: fixed_window, rate: 2/h}]}
  - {name: priced, key: [model], limits: [{algorithm: fixed_window, rate: 9/h, cost: {attribute: tokens}}]}
`

// A server is one over the limiter of a node whose clock stands still.
type server struct {
	*apitest.Node
	addr   string
	budget *admission.Budget
}

func open(t testing.TB, documents ...string) *server {
	t.Helper()
	s := &server{Node: apitest.New(t, append(documents, shop)...), budget: admission.NewBudget(64 << 20)}
	r := resp.New(resp.Config{Limiter: s.Limiter, Domain: "redis", Budget: s.budget})
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- r.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = r.Shutdown(ctx) // some tests leave answers unread
		if err := <-served; err != nil {
			t.Error(err)
		}
		if used := s.budget.Used(); used != 0 {
			t.Errorf("%d bytes are held after the end", used)
		}
	})
	s.addr = l.Addr().String()
	return s
}

// A client writes and reads the protocol as it is.
type client struct {
	net.Conn
	r *bufio.Reader
}

func (s *server) dial(t testing.TB) *client {
	t.Helper()
	c, err := netstack.Dial(t.Context(), "tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(apitest.Patience))
	return &client{c, bufio.NewReader(c)}
}

// reply reads a reply: an array in brackets, anything else as it came without its type.
func (c *client) reply(t testing.TB) string {
	t.Helper()
	line, err := c.r.ReadString('\n')
	if err != nil {
		return "closed" // or reset, if the server had not read all
	}
	line = strings.TrimSuffix(line, "\r\n")
	var n int
	switch line[0] {
	case '*', '%':
		_, _ = fmt.Sscan(line[1:], &n)
		if line[0] == '%' {
			n *= 2
		}
		parts := make([]string, n)
		for i := range parts {
			parts[i] = c.reply(t)
		}
		return "[" + strings.Join(parts, " ") + "]"
	case '$':
		_, _ = fmt.Sscan(line[1:], &n)
		b := make([]byte, n+2)
		if _, err := io.ReadFull(c.r, b); err != nil {
			return err.Error()
		}
		return string(b[:n])
	case '-':
		return line
	}
	return line[1:]
}

// encode returns a command as clients write it.
func encode(words ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b.String()
}

func (c *client) ask(t testing.TB, words ...string) string {
	t.Helper()
	if _, err := io.WriteString(c, encode(words...)); err != nil {
		t.Fatal(err)
	}
	return c.reply(t)
}

// The answers of CL.THROTTLE. Rows of one key share its count.
func TestThrottle(t *testing.T) { bubble.Run(t, testThrottle) }

func testThrottle(t *testing.T) {
	s := open(t)
	c := s.dial(t)
	for i, tt := range []struct {
		after time.Duration // the time that passes before
		times int
		words string
		want  string // of the last time
	}{
		{0, 1, "a 0 1 2", "[0 1 0 -1 2]"},
		{0, 1, "a 0 1 2", "[1 1 0 2 2]"},
		{0, 1, "b 15 30 60", "[0 16 15 -1 2]"},
		{0, 15, "b 15 30 60", "[0 16 0 -1 32]"},
		{0, 1, "b 15 30 60", "[1 16 0 2 32]"},
		{0, 1, "c 4 1 1 6", "[1 5 5 -1 0]"},
		{0, 5, "c 4 1 1", "[0 5 0 -1 5]"},
		{0, 1, "c 4 1 1", "[1 5 0 1 5]"},
		{3 * time.Second, 1, "c 4 1 1", "[0 5 2 -1 3]"},
		{0, 1, "c 4 1 1 5", "[1 5 2 3 3]"},
		{0, 1, "c 4 1 1 -2", "[0 5 4 -1 1]"},
		{0, 1, "c 4 1 1 0", "[0 5 4 -1 1]"},
		{0, 4, "d 9 10 3600", "[0 10 6 -1 1440]"},
		{0, 1, "d 19 20 3600", "[0 20 15 -1 900]"},
		{0, 1, "e -1 1 1", "-ERR max_burst: \"-1\" is not a whole number from 0 to 999999999999"},
		{0, 1, "e 1 0 1", "-ERR count: \"0\" is not a whole number from 1 to 1000000000000"},
		{0, 1, "e 1 1 x", "-ERR period: \"x\" is not a whole number from 1 to 31622400"},
		{0, 1, "e 1 1", "-ERR wrong number of arguments for 'cl.throttle' command"},
	} {
		s.Buckets.Time.Add(int64(tt.after))
		var got string
		for range tt.times {
			got = c.ask(t, append([]string{"cl.throttle"}, strings.Fields(tt.words)...)...)
		}
		if got != tt.want {
			t.Errorf("%d: %s: got %s, want %s", i, tt.words, got, tt.want)
		}
	}
	if got := c.ask(t, "CL.THROTTLE", "\x00\xff \r\n", "0", "1", "2"); got != "[0 1 0 -1 2]" {
		t.Errorf("a key of any bytes: %s", got)
	}
}

func TestCommands(t *testing.T) { bubble.Run(t, testCommands) }

func testCommands(t *testing.T) {
	s := open(t)
	c := s.dial(t)
	for _, tt := range []struct{ words, want string }{
		{"PING", "PONG"},
		{"ping hello", "hello"},
		{"ECHO hello", "hello"},
		{"WEIR.CHECK shop 1 client a", "[0 2 1 -1 2800]"},
		{"WEIR.CHECK shop 2 client a", "[1 2 1 2800 2800]"},
		{"WEIR.CHECK shop 1 other a", "[0 -1 -1 -1 0]"},
		{"WEIR.CHECK shop 1 model m tokens two", "[1 -1 -1 -1 0]"},
		{"WEIR.CHECK shop 1 model m tokens 2", "[0 9 7 -1 2800]"},
		{"WEIR.CHECK shop 1 path /files/a", "[0 2 1 -1 2800]"},
		{"WEIR.CHECK shop 1 :path /files//%61?b", "[0 2 0 -1 2800]"},
		{"WEIR.CHECK nowhere 1", "[0 -1 -1 -1 0]"},
		{"WEIR.CHECK shop 1 client", `-ERR attribute "client" has no value: give WEIR.CHECK domain hits name value …`},
		{"WEIR.CHECK shop x", `-ERR hits: "x" is not a whole number from -4294967295 to 4294967295`},
		{"HELLO 4", "-NOPROTO unsupported protocol version"},
		{"CLIENT SETNAME me", "OK"},
		{"CLIENT GETNAME", "me"},
		{"client setinfo LIB-NAME x", "OK"},
		{"SELECT 0", "OK"},
		{"SELECT 1", "-ERR DB index is out of range: there is 0 alone"},
		{"COMMAND COUNT", "14"},
		{"COMMAND DOCS", "[]"},
		{"AUTH secret", "-ERR AUTH was sent, but no password is set: connect without one"},
		{"GET x", `-ERR unknown command "GET": there are CL.THROTTLE, WEIR.CHECK, MULTI, EXEC, DISCARD, ` +
			"PING, ECHO, INFO, HELLO, AUTH, CLIENT, SELECT, COMMAND and QUIT"},
		{"QUIT", "OK"},
		{"PING", "closed"},
	} {
		if got := c.ask(t, strings.Fields(tt.words)...); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.words, got, tt.want)
		}
	}
	for proto, want := range map[string]byte{"2": '*', "3": '%'} {
		c := s.dial(t)
		if _, err := io.WriteString(c, encode("HELLO", proto)); err != nil {
			t.Fatal(err)
		}
		if first, err := c.r.Peek(1); err != nil || first[0] != want {
			t.Errorf("HELLO %s begins with %q, %v; want %q", proto, first, err, want)
		}
		if got := c.reply(t); !strings.Contains(got, "server weir") || !strings.Contains(got, "proto "+proto) {
			t.Errorf("HELLO %s: %s", proto, got)
		}
	}
	typed := s.dial(t)
	if _, err := io.WriteString(typed, "\r\nPING\r\nping \"a b\"\r\ncl.throttle 'x y' 0 1 2\n"); err != nil {
		t.Fatal(err)
	}
	if got := typed.reply(t) + ", " + typed.reply(t) + ", " + typed.reply(t); got != "PONG, a b, [0 1 0 -1 2]" {
		t.Errorf("typed commands: %s", got)
	}
}

// Commands that arrive in one piece, and in pieces of one byte, are answered in their order and
// admitted exactly.
func TestPipelines(t *testing.T) { bubble.Run(t, testPipelines) }

func testPipelines(t *testing.T) {
	s := open(t)
	one := encode("CL.THROTTLE", "k", "99", "1", "3600") + encode("PING")
	whole := s.dial(t)
	go func() { _, _ = io.WriteString(whole, strings.Repeat(one, 2000)) }()
	for i := range 2000 {
		want := fmt.Sprintf("[0 100 %d -1 %d]", 99-i, 3600*(i+1))
		if i >= 100 {
			want = "[1 100 0 3600 360000]"
		}
		if got, pong := whole.reply(t), whole.reply(t); got != want || pong != "PONG" {
			t.Fatalf("command %d: %s, %s; want %s", i, got, pong, want)
		}
	}
	slow := s.dial(t)
	for i := range len(one) {
		if _, err := io.WriteString(slow, one[i:i+1]); err != nil {
			t.Fatal(err)
		}
	}
	if got := slow.reply(t) + slow.reply(t); got != "[1 100 0 3600 360000]PONG" {
		t.Errorf("byte by byte: %s", got)
	}
	var admitted atomic.Int64
	var wg sync.WaitGroup
	for range 64 {
		c := s.dial(t)
		wg.Go(func() {
			for range 10 {
				if strings.HasPrefix(c.ask(t, "CL.THROTTLE", "many", "99", "1", "3600"), "[0") {
					admitted.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if n := admitted.Load(); n != 100 {
		t.Errorf("64 connections were admitted %d times, want 100", n)
	}
}

func TestGoRedis(t *testing.T) { bubble.Run(t, testGoRedis) }

func testGoRedis(t *testing.T) {
	s := open(t)
	c := redis.NewClient(&redis.Options{Addr: s.addr, Protocol: 3, Dialer: netstack.Dialer()})
	defer func() { _ = c.Close() }()
	if err := c.Ping(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	pipe := c.Pipeline()
	var all []*redis.Cmd
	for range 3 {
		all = append(all, pipe.Do(t.Context(), "CL.THROTTLE", "k", 1, 1, 60))
	}
	if _, err := pipe.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, want := range []int64{0, 0, 1} {
		if got, err := all[i].Int64Slice(); err != nil || len(got) != 5 || got[0] != want {
			t.Errorf("command %d: %v, %v", i, got, err)
		}
	}
}

func TestRedisTools(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"redis-cli", "redis-benchmark"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is missing: apt-get install redis-tools", tool)
		}
	}
	s := open(t)
	_, port, err := net.SplitHostPort(s.addr)
	if err != nil {
		t.Fatal(err)
	}
	run := func(name string, args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), name, append([]string{"-p", port}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
		return string(out)
	}
	for _, version := range []string{"-2", "-3"} {
		if got := run("redis-cli", version, "cl.throttle", "cli"+version, "15", "30", "60"); strings.Join(strings.Fields(got), " ") != "0 16 15 -1 2" {
			t.Errorf("redis-cli %s: %s", version, got)
		}
	}
	if got := run("redis-benchmark", "-q", "-n", "2000", "-P", "100", "CL.THROTTLE", "bench", "99", "1", "3600"); !strings.Contains(got, "requests per second") {
		t.Errorf("redis-benchmark: %s", got)
	}
	if got := s.dial(t).ask(t, "CL.THROTTLE", "bench", "99", "1", "3600", "0"); !strings.HasPrefix(got, "[0 100 0 ") {
		t.Errorf("after redis-benchmark: %s, want nothing left", got)
	}
}

// Silent clients are disconnected after five minutes, and only so many are connected meanwhile.
func TestSilentClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refused shed.Counts
		l, r := bufconn.Listen(64), resp.New(resp.Config{MaxConnections: 3, Shed: &refused})
		go func() { _ = r.Serve(l) }()
		for range 3 {
			go func() {
				if took := apitest.HungUpAfter(t, l.Dial, "*1\r\n"); took != 5*time.Minute {
					t.Errorf("disconnected after %v", took)
				}
			}()
		}
		synctest.Wait()
		c, err := l.Dial()
		if err != nil {
			t.Fatal(err)
		}
		if text, _ := io.ReadAll(c); !strings.Contains(string(text), "max number of clients") {
			t.Errorf("one client too many is told %q", text)
		}
		if got := refused.At(shed.Connections); got != 1 {
			t.Errorf("%d refusals are counted, want 1", got)
		}
		time.Sleep(time.Hour)
		if err := r.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

package fastpath

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// onBothPaths runs a test in virtual time, against net/http alone and against the fast path in front of it.
func onBothPaths(t *testing.T, h http.HandlerFunc, test func(*testing.T, server, *pipes)) {
	for name, open := range map[string]func() server{
		"standard": func() server { return standard(h) },
		"fast":     func() server { return New(standard(h), routes...) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, l, served := open(), listen(), make(chan error)
				go func() { served <- s.Serve(l) }()
				test(t, s, l)
				_ = s.Close()
				if err := <-served; !errors.Is(err, http.ErrServerClosed) {
					t.Errorf("Serve: %v", err)
				}
			})
		})
	}
}

// receive returns a channel with all that arrives until the connection is closed.
func receive(c net.Conn) <-chan string {
	all := make(chan string, 1)
	go func() {
		b, _ := io.ReadAll(c)
		all <- string(b)
	}()
	return all
}

func send(c net.Conn, text string) {
	_, _ = io.WriteString(c, text) // the test looks at the answers
	synctest.Wait()
}

// slow waits for a second, or until its context ends.
func slow(w http.ResponseWriter, r *http.Request) {
	select {
	case <-time.After(time.Second):
		echo(w, r)
	case <-r.Context().Done():
	}
}

func TestTimeouts(t *testing.T) {
	onBothPaths(t, echo, func(t *testing.T, _ server, l *pipes) {
		for _, row := range []struct {
			pieces []string // two seconds apart
			want   time.Duration
		}{
			{nil, 5 * time.Second},
			{[]string{get, "A: b\r\n"}, 5 * time.Second},
			{[]string{get, "A: b\r\n", " folded\r\n"}, 5 * time.Second},
			{[]string{post, "Content-Length: 9\r\n\r\n", "a"}, 15 * time.Second},
			{[]string{post, "Content-Length: 9000\r\n\r\n", "a"}, 15 * time.Second},
			{[]string{unread, "a"}, 15 * time.Second},
			{[]string{unread, strings.Repeat("a", 20000)}, 62 * time.Second},
			{[]string{post + "Content-Length: 9000\r\n\r\n", strings.Repeat("a", 9000)}, 62 * time.Second},
			{[]string{next, next}, 62 * time.Second},
			{[]string{get, "\r\n"}, 62 * time.Second},
			{[]string{next, get}, 7 * time.Second},
			{[]string{"GET /b HTTP/1.1\r\n", "Host: x\r\n\r\n"}, 62 * time.Second},
		} {
			c, began := l.dial(), time.Now()
			all := receive(c)
			for i, piece := range row.pieces {
				time.Sleep(time.Duration(min(i, 1)) * 2 * time.Second)
				send(c, piece)
			}
			<-all
			if got := time.Since(began); got != row.want {
				t.Errorf("%q: closed after %v, want %v", row.pieces, got, row.want)
			}
		}
	})
}

func TestClientThatReadsNoAnswer(t *testing.T) {
	onBothPaths(t, echo, func(t *testing.T, _ server, l *pipes) {
		c := l.dial()
		send(c, next)
		time.Sleep(31 * time.Second)
		if got := <-receive(c); got != "" {
			t.Errorf("after the write timeout, the server still sends %q", got)
		}
	})
}

func TestContextEndsWithTheConnection(t *testing.T) {
	var waited chan time.Duration
	h := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // net/http watches a connection only behind the body
		began := time.Now()
		ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
		defer cancel()
		slow(w, r.WithContext(ctx))
		waited <- time.Since(began)
	}
	onBothPaths(t, h, func(t *testing.T, _ server, l *pipes) {
		waited = make(chan time.Duration, 1)
		for _, request := range []string{next, post + "Content-Length: 9000\r\n\r\n" + strings.Repeat("a", 9000)} {
			c := l.dial()
			send(c, request)
			time.Sleep(100 * time.Millisecond)
			_ = c.Close()
			if got := <-waited; got != 100*time.Millisecond {
				t.Errorf("%.50q: the handler waited for %v, but its client left after 100ms", request, got)
			}
		}
	})
}

func TestRequestsBehindOneThatWaits(t *testing.T) {
	onBothPaths(t, slow, func(t *testing.T, _ server, l *pipes) {
		c := l.dial()
		all := receive(c)
		send(c, post+"Content-Length: 3\r\n\r\none")
		time.Sleep(100 * time.Millisecond)
		send(c, post+"Content-Length: 3\r\n\r\ntwo")
		time.Sleep(10 * time.Second)
		send(c, post+"Content-Length: 3\r\n\r\nsix")
		got := <-all
		for _, want := range []string{`"one"`, `"two"`, `"six"`} {
			_, rest, found := strings.Cut(got, want)
			if !found {
				t.Fatalf("no answer with %s in %q", want, got)
			}
			got = rest
		}
	})
}

func TestShutdownAnswersRequestsInFlight(t *testing.T) {
	onBothPaths(t, slow, func(t *testing.T, s server, l *pipes) {
		idle, waiting, arriving := l.dial(), l.dial(), l.dial()
		closed, answers := receive(idle), []<-chan string{receive(waiting), receive(arriving)}
		send(idle, next)
		time.Sleep(2 * time.Second)
		send(waiting, next)
		send(arriving, post+"Content-Length: 2\r\n\r\na")
		began, stopped := time.Now(), make(chan error)
		go func() { stopped <- s.Shutdown(t.Context()) }()
		<-closed
		if took := time.Since(began); took > 0 {
			t.Errorf("the idle connection was closed after %v", took)
		}
		go func() { _, _ = io.WriteString(arriving, "b") }()
		if err := <-stopped; err != nil || time.Since(began) < time.Second {
			t.Errorf("Shutdown returned %v after %v, want nil after the answers", err, time.Since(began))
		}
		for _, answer := range answers {
			if got := <-answer; !strings.HasPrefix(got, "HTTP/1.1 200") || !strings.Contains(got, "Connection: close\r\n") {
				t.Errorf("got %q, want 200 and Connection: close", got)
			}
		}
	})
}

func TestCloseCancelsRequestsInFlight(t *testing.T) {
	onBothPaths(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, func(t *testing.T, s server, l *pipes) {
		c := l.dial()
		all := receive(c)
		send(c, next)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Shutdown: %v, want the end of its deadline", err)
		}
		_ = s.Close()
		if got := <-all; got != "" {
			t.Errorf("a cancelled request got %q", got)
		}
	})
}

func TestServeEndsWithItsListener(t *testing.T) {
	l := listen()
	_ = l.Close()
	if err := New(standard(echo), routes...).Serve(l); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Serve: %v, want the listener's error", err)
	}
}

// A pooled connection does not stay on the slow path because of one request for another route.
func TestClientComesBackToTheFastPath(t *testing.T) {
	const other = "GET /b HTTP/1.1\r\nHost: x\r\n\r\n"
	for _, plain := range []string{next, chunked + "1\r\na\r\n0\r\n\r\n"} {
		synctest.Test(t, func(t *testing.T) {
			sent := other + strings.Repeat(plain, maxPlainRow-1) + other + strings.Repeat(plain, maxPlainRow+5)
			answers := strings.Split(play(New(standard(echo), routes...), sent, 1<<20), "HTTP/1.1 200 OK")[1:]
			if want := 2*maxPlainRow + 1; len(answers) != want || !strings.Contains(answers[want-1], "Connection: close\r\n") {
				t.Errorf("%q: got %d answers, want %d, and Connection: close in the last", plain, len(answers), want)
			}
		})
	}
}

func TestFieldsAreWrittenAsNetHTTPDoes(t *testing.T) {
	for _, c := range []struct {
		header http.Header
		plain  bool
	}{
		{http.Header{"B": {"2", " 3\t"}, "A": {""}, "C": nil}, true},
		{http.Header{"A": {"1\r\nB: 2"}}, false},
		{http.Header{"A": {"1\r"}}, false},
		{http.Header{"A B": {"1"}}, false},
	} {
		var want strings.Builder
		if err := c.header.Write(&want); err != nil {
			t.Fatal(err)
		}
		if got, plain := appendFields(nil, c.header); plain != c.plain || (plain && string(got) != want.String()) {
			t.Errorf("%v: got %q, %t; want %q, %t", c.header, got, plain, &want, c.plain)
		}
	}
}

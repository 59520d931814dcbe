package fastpath

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/socket"
	"github.com/weir-io/weir/internal/test/poll"
)

// A busyClient has a connection on which the server has begun to skip the read after an answer.
type busyClient struct {
	net.Conn
	t       *testing.T
	far     *countingWaiter
	answers *bufio.Reader
	// handling gets a token when the handler of a held request has begun. It goes on at a token in proceed.
	handling, proceed chan struct{}
	// cancelled gets a token if the context of a held request has ended.
	cancelled chan struct{}
}

const held = "GET /a?held HTTP/1.1\r\nHost: x\r\n\r\n"

// A countingWaiter counts the answers that are sent without a read behind them. As TLS does with records, it reads
// ahead and returns one request at a time.
type countingWaiter struct {
	net.Conn
	ahead *bufio.Reader
	waits atomic.Int32
}

func (c *countingWaiter) Read(p []byte) (int, error) { return c.ahead.Read(p[:min(len(p), len(next))]) }

func (c *countingWaiter) WaitAfter(send func() error) (timedOut bool, _ error) {
	c.waits.Add(1)
	return c.Conn.(socket.Waiter).WaitAfter(send)
}

// A pipeWaiter is a socket.Waiter for a connection in memory.
type pipeWaiter struct {
	net.Conn
	in *bufio.Reader
}

func (c *pipeWaiter) Read(p []byte) (int, error) { return c.in.Read(p) }

func (c *pipeWaiter) WaitAfter(send func() error) (timedOut bool, _ error) {
	if err := send(); err != nil {
		return false, err
	}
	_, err := c.in.Peek(1)
	return errors.Is(err, os.ErrDeadlineExceeded), nil
}

// connectBusy is serveBusy over TCP, with an idle timeout that no test reaches.
func connectBusy(t *testing.T, watches bool) *busyClient {
	t.Helper()
	near, far := connectTCP(t)
	if _, ok := far.(socket.Waiter); !ok {
		t.Skip("this system has no socket.Waiter")
	}
	return serveBusy(t, near, far, time.Hour, watches)
}

// serveBusy starts a server of the connection far, with an idle timeout. If watches is true, a held request also waits
// for its context.
func serveBusy(t *testing.T, near, far net.Conn, idle time.Duration, watches bool) *busyClient {
	t.Helper()
	c := &busyClient{Conn: near, t: t, answers: bufio.NewReader(near),
		handling: make(chan struct{}, 1), proceed: make(chan struct{}, 1), cancelled: make(chan struct{}, 1)}
	config := standard(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery == "held" {
			c.hold(r, watches)
		}
		echo(w, r)
	})
	config.IdleTimeout = idle
	config.ReadHeaderTimeout, config.ReadTimeout, config.WriteTimeout = time.Hour, time.Hour, time.Hour // longer than any stall
	s, l, served := New(config, routes...), listen(), make(chan error)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		close(c.proceed)
		_ = s.Close()
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			t.Errorf("Serve: %v", err)
		}
	})
	c.far = &countingWaiter{Conn: far, ahead: bufio.NewReader(far)}
	l.give(c.far)
	for c.far.waits.Load() == 0 {
		c.send(next)
		c.expectAnswer()
	}
	return c
}

func connectTCP(t *testing.T) (near *net.TCPConn, far net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if near, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = near.Close() })
	_ = near.SetDeadline(time.Now().Add(poll.Patience))
	if far, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = far.Close() })
	return near, socket.Direct(far)
}

func (c *busyClient) hold(r *http.Request, watches bool) {
	var done <-chan struct{}
	if watches {
		done = r.Context().Done()
	}
	c.handling <- struct{}{}
	select {
	case <-c.proceed:
	case <-done:
		c.cancelled <- struct{}{}
	}
}

func (c *busyClient) send(text string) {
	c.t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		c.t.Fatal(err)
	}
}

func (c *busyClient) expectAnswer() {
	c.t.Helper()
	resp, err := http.ReadResponse(c.answers, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		c.t.Fatalf("status %d and %v, want 200", resp.StatusCode, err)
	}
}

func (c *busyClient) expectEnd() {
	c.t.Helper()
	if _, err := c.answers.ReadByte(); !errors.Is(err, io.EOF) {
		c.t.Fatalf("read: %v, want the end of the connection", err)
	}
}

// duringRequest calls act while a handler runs, and gives the poller time to see what act has sent.
func (c *busyClient) duringRequest(act func()) {
	c.send(held)
	<-c.handling
	act()
	time.Sleep(time.Millisecond)
	c.proceed <- struct{}{}
}

func TestBusyConnectionAnswersARequestThatCameBeforeTheAnswer(t *testing.T) {
	c := connectBusy(t, false)
	c.duringRequest(func() { c.send(next) })
	c.expectAnswer()
	c.expectAnswer()
}

// TLS keeps the records that it has not returned yet, so a wait does not see them and the next read needs no socket.
func TestBusyConnectionStopsWaitingForRequestsThatALayerHasBuffered(t *testing.T) {
	c := connectBusy(t, false)
	before := c.far.waits.Load()
	c.send(strings.Repeat(next, readsBeforeSkip))
	for range readsBeforeSkip {
		c.expectAnswer()
	}
	if waits := c.far.waits.Load() - before; waits > 2 {
		t.Errorf("the server has waited %d times for requests that it had", waits)
	}
}

func TestBusyConnectionEndsIfItsClientEndedBeforeTheAnswer(t *testing.T) {
	c := connectBusy(t, false)
	c.duringRequest(func() { _ = c.Conn.(*net.TCPConn).CloseWrite() })
	c.expectAnswer()
	c.expectEnd()
}

func TestBusyConnectionSurvivesAPause(t *testing.T) {
	for name, pieces := range map[string][2]string{
		"between requests":        {"", next},
		"after the first bytes":   {next[:2], next[2:]},
		"in a head":               {get, "\r\n"},
		"in a request of another": {"POST /b HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\na", "b"},
	} {
		t.Run(name, func(t *testing.T) {
			c := connectBusy(t, false)
			c.send(pieces[0])
			time.Sleep(3 * longestWait)
			c.send(pieces[1])
			c.expectAnswer()
		})
	}
}

func TestBusyConnectionKeepsItsIdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const idle = 3 * time.Second
		near, far := net.Pipe()
		c := serveBusy(t, near, &pipeWaiter{far, bufio.NewReader(far)}, idle, false)
		began := time.Now()
		c.expectEnd()
		if got := time.Since(began); got != idle {
			t.Errorf("closed after %v, want %v", got, idle)
		}
	})
}

func TestBusyConnectionCancelsAHandlerWhoseClientLeaves(t *testing.T) {
	c := connectBusy(t, true)
	c.send(held)
	<-c.handling
	time.Sleep(3 * longestWait)
	_ = c.Close()
	select {
	case <-c.cancelled:
	case <-time.After(poll.Patience):
		t.Error("the handler's context has not ended")
	}
}

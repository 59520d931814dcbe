package fastpath

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/api/connections"
)

// maxRequest is the most bytes of a request that are received before it is handled, and so of a plain request's head.
const maxRequest = 8 << 10

// firstBuffer is the bytes that a connection has for requests until one needs more. Most connections are idle most of the time.
const firstBuffer = 1 << 10

// A conn is a connection on the fast path. Other goroutines than its own use only raw and idle.
type conn struct {
	server *Server
	raw    net.Conn
	// pooled is the connection beneath raw. It is nil if the listener has no pool.
	pooled *connections.Conn
	// idle is true between requests. Shutdown closes the connection if it is the one that resets idle.
	idle atomic.Bool
	ctx  *connContext

	// in holds the bytes that were received and not answered. It always begins at the start of its array.
	in []byte
	// renewed is when the deadlines were last set for an idle connection, and zero if one has been changed since.
	renewed time.Time
	// crowded is true if the request has met others; see [crowd].
	crowded bool
	sender  sender

	head    head
	request http.Request
	body    body
	answer  answer
}

func newConn(s *Server, raw net.Conn) *conn {
	return &conn{server: s, raw: raw, pooled: connections.Of(raw)}
}

// serve answers plain requests. It returns the connection for net/http, or nil if the connection is to be closed.
//
// It leaves all work to other functions, so that an idle goroutine uses less than a quarter of its stack, which the
// garbage collector then halves. make bench NAME=idle shows whether that still holds.
func (c *conn) serve() net.Conn {
	defer c.logPanic()
	c.prepare()
	defer c.ctx.cancel()

	began := time.Now()
	c.setReadDeadline(began.Add(c.server.standard.ReadHeaderTimeout))
	if !c.await(1) {
		return nil
	}
	for {
		size, unusual := c.receive(began)
		if unusual != "" {
			return c.handOver(unusual, began)
		}
		if !c.respond(size) || !c.await(lookAhead) {
			return nil
		}
		c.skipLineEnds()
		c.crowded = c.server.crowd.gather()
		began = time.Now()
	}
}

func (c *conn) logPanic() {
	if cause := recover(); cause != nil {
		c.server.standard.ErrorLog.Printf("http: panic serving %v: %v\n%s", c.raw.RemoteAddr(), cause, debug.Stack())
	}
}

// handOver returns the connection for net/http, with a request whose time began to run at began.
func (c *conn) handOver(why Reason, began time.Time) net.Conn {
	c.server.OnHandover(why)
	rest := &handedConn{Conn: c.raw, unread: c.in, pooled: c.pooled}
	rest.waited.Store(int64(time.Since(began)))
	return rest
}

// skipLineEnds drops the line ends that follow a POST; see lookAhead.
func (c *conn) skipLineEnds() {
	if c.request.Method == http.MethodPost {
		c.discard(lookAhead - len(bytes.TrimLeft(c.in[:lookAhead], "\r\n")))
	}
}

// prepare makes the context and the buffers.
func (c *conn) prepare() {
	base := context.WithValue(context.Background(), http.LocalAddrContextKey, c.raw.LocalAddr())
	c.ctx = newConnContext(c.server.standard.ConnContext(base, c.raw), c)
	c.in, c.head = make([]byte, 0, firstBuffer), newHead(c.raw.RemoteAddr().String())
	c.answer = answer{conn: c.raw, header: http.Header{}, stopping: &c.server.stopping}
	c.sender = newSender(c)
}

// lookAhead is how many bytes end a connection's idle time. After a POST, line ends among them are skipped, because old
// clients send some. Both rules are those of net/http.
const lookAhead = 4

// await waits until n bytes of the next request have arrived. It reports false if the connection or the server ends.
func (c *conn) await(n int) bool {
	c.idle.Store(true)
	if c.server.stopping.Load() {
		return false
	}
	for len(c.in) < n {
		switch err := c.read(); {
		case err == nil:
		case c.sender.shortened() && errors.Is(err, os.ErrDeadlineExceeded):
			c.resumeReads()
		default:
			return false
		}
	}
	return c.idle.CompareAndSwap(true, false)
}

// receive waits for the rest of a request whose time began to run at began. If that is plain, it returns how many bytes
// of c.in it takes, and otherwise why it is not. A request that fits into c.in, but does not arrive whole and in time, is not plain.
func (c *conn) receive(began time.Time) (size int, unusual Reason) {
	standard := c.server.standard
	lines := lines{routes: c.server.routes}
	for !lines.scan(c.in) {
		switch {
		case lines.unusual != "":
			return 0, lines.unusual
		case len(c.in) == maxRequest:
			return 0, Size
		}
		if !c.readBy(began.Add(standard.ReadHeaderTimeout)) {
			return 0, Incomplete
		}
	}
	if !c.head.parse(c.in[:lines.end]) {
		return 0, Header
	}
	if c.head.request.ContentLength < 0 {
		return c.receiveChunks(began, lines.end)
	}
	if c.head.request.ContentLength > maxBody {
		return 0, Size
	}
	size = lines.end + int(c.head.request.ContentLength)
	if size > maxRequest {
		c.body = body{conn: c, buffered: c.in[lines.end:], left: size - len(c.in)}
		c.in = c.in[:0] // nothing is appended before the body is read
		c.renewDeadlines(began)
		c.setReadDeadline(began.Add(standard.ReadTimeout))
		return 0, ""
	}
	for len(c.in) < size {
		if !c.readBy(began.Add(standard.ReadTimeout)) {
			return 0, Incomplete
		}
	}
	c.body = body{buffered: c.in[lines.end:size]}
	c.renewDeadlines(began)
	return size, ""
}

// receiveChunks is the rest of receive for a chunked body, which begins at the offset start of c.in.
func (c *conn) receiveChunks(began time.Time, start int) (size int, unusual Reason) {
	chunks := chunks{end: start}
	for !chunks.scan(c.in) {
		switch {
		case chunks.unusual != "":
			return 0, chunks.unusual
		case len(c.in) == maxRequest:
			return 0, Size
		}
		if !c.readBy(began.Add(c.server.standard.ReadTimeout)) {
			return 0, Incomplete
		}
	}
	c.body = body{buffered: chunks.data}
	c.renewDeadlines(began)
	return chunks.end, ""
}

// respond answers the request of size bytes that was received, and reports whether the connection may carry another.
func (c *conn) respond(size int) bool {
	c.handle(size)
	if c.crowded {
		runtime.Gosched()
	}
	return c.send() == nil && !c.answer.last
}

// handle makes the answer to the request of size bytes, and drops that from c.in.
func (c *conn) handle(size int) {
	if c.body.left == 0 {
		c.ctx.begin()
	} else {
		defer func() { c.renewDeadlines(time.Now()) }()
	}
	defer c.discard(size)
	defer c.ctx.end()
	r := &c.request
	*r = *c.head.request.WithContext(c.ctx) // allocates nothing
	if r.ContentLength != 0 {
		r.Body = &c.body
	}
	c.answer.begin(r.Method)
	pipelined := len(c.in) > size // the next request has been sent, and would be lost
	c.answer.last = r.Close || (c.pooled.Expired() && !pipelined)
	c.server.handler.ServeHTTP(&c.answer, r)
	if !c.body.skip() {
		c.answer.last = true
	}
	c.answer.finish()
}

// deadlineSlack is by how much the timeouts of an answer and of an idle connection may be off. It saves a busy connection
// from moving two timers for each request.
const deadlineSlack = 100 * time.Millisecond

// renewDeadlines sets the deadlines for the answer to a request that began at now, and for the idle time after it.
func (c *conn) renewDeadlines(now time.Time) {
	if !c.renewed.IsZero() && now.Sub(c.renewed) < deadlineSlack {
		return
	}
	now = time.Now()
	c.setReadDeadline(now.Add(c.server.standard.IdleTimeout))
	_ = c.raw.SetWriteDeadline(now.Add(c.server.standard.WriteTimeout)) // if it is closed, the next write says so
	c.renewed = now
}

func (c *conn) setReadDeadline(t time.Time) {
	c.renewed, c.sender.deadline = time.Time{}, time.Time{}
	_ = c.raw.SetReadDeadline(t) // if it is closed, the next read says so
}

// readBy reports whether more bytes have arrived by a deadline.
func (c *conn) readBy(deadline time.Time) bool {
	c.setReadDeadline(deadline)
	return c.read() == nil
}

// read appends what arrives next to c.in. It returns [io.ErrShortBuffer] if there is no room.
func (c *conn) read() error {
	if len(c.in) == maxRequest {
		return io.ErrShortBuffer
	}
	if len(c.in) == cap(c.in) {
		c.in = append(make([]byte, 0, 2*cap(c.in)), c.in...)
	}
	n, err := c.raw.Read(c.in[len(c.in):cap(c.in)])
	c.in = c.in[:len(c.in)+n]
	if n > 0 {
		return nil // an error comes again with the next read
	}
	return err
}

// discard drops the first n bytes of c.in.
func (c *conn) discard(n int) {
	if n > 0 {
		c.in = c.in[:copy(c.in, c.in[n:])]
	}
}

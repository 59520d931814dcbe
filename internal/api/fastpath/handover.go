package fastpath

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/api/connections"
)

// A Reason says why a connection has left the fast path.
type Reason string

// The reasons.
const (
	// Route is a request for another route, such as a page or the metrics.
	Route Reason = "route"
	// Version is a request of HTTP/1.0 or HTTP/2.
	Version Reason = "version"
	// Header is a request with a field such as Expect, with a malformed one, or with chunks that have extensions or trailers.
	Header Reason = "header"
	// Size is a request whose head or body is too large.
	Size Reason = "size"
	// Incomplete is a request that did not arrive whole and in time.
	Incomplete Reason = "incomplete"
)

// Reasons has all of them.
var Reasons = []Reason{Route, Version, Header, Size, Incomplete}

// A handover is the listener from which net/http accepts the connections that leave the fast path.
type handover struct {
	net.Listener
	conns chan net.Conn
	// failed carries the errors of the listener beneath.
	failed chan error
	// closed is closed by Close.
	closed  chan struct{}
	closing sync.Once
}

// Accept returns the next connection that leaves the fast path.
func (h *handover) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case err := <-h.failed:
		return nil, err
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Close closes the listener beneath.
func (h *handover) Close() error {
	h.closing.Do(func() { close(h.closed) })
	return h.Listener.Close()
}

// give passes a connection to net/http. It reports false if net/http has stopped.
func (h *handover) give(c net.Conn) bool {
	select {
	case h.conns <- c:
		return true
	case <-h.closed:
		return false
	}
}

// A handedConn is a connection that has left the fast path.
type handedConn struct {
	net.Conn
	pooled *connections.Conn
	// unread are the bytes that the fast path has received and not answered.
	unread []byte
	// waited is how long the fast path has waited for the first request, in nanoseconds. It is 0 once that is answered.
	waited atomic.Int64
	// plainRow counts the latest requests in a row that look plain. Only serveHanded uses it.
	plainRow int
}

type handedKey struct{}

// maxPlainRow is after how many plain requests in a row a handed connection is closed, so that its client comes back to the
// fast path. By then net/http has cost several times as much as a new connection with TLS.
const maxPlainRow = 1000

// serveHanded is the handler of net/http.
func (s *Server) serveHanded(w http.ResponseWriter, r *http.Request) {
	if c, ok := r.Context().Value(handedKey{}).(*handedConn); ok && r.ProtoMajor == 1 {
		c.plainRow++
		small := r.ProtoMinor == 1 && r.ContentLength <= maxBody
		if !small || !slices.Contains(s.routes, r.Method+" "+r.URL.Path) {
			c.plainRow = 0
		}
		if c.plainRow == maxPlainRow || c.pooled.Expired() {
			w.Header().Set("Connection", "close")
		}
	}
	s.handler.ServeHTTP(w, r)
}

// Read returns the unread bytes first.
func (c *handedConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		c.unread = nil
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// Write sends a part of an answer.
func (c *handedConn) Write(p []byte) (int, error) {
	c.waited.Store(0)
	return c.Conn.Write(p)
}

// SetReadDeadline deducts the time on the fast path, so that a slow client gains nothing by the handover.
func (c *handedConn) SetReadDeadline(t time.Time) error {
	if !t.IsZero() {
		t = t.Add(-time.Duration(c.waited.Load()))
	}
	return c.Conn.SetReadDeadline(t)
}

// CloseWrite closes the sending half, as net/http does before it closes a connection with unread data.
func (c *handedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

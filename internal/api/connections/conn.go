package connections

import (
	"errors"
	"net"
	"sync/atomic"
	"time"
)

// An activity is the time of a connection's last read or write, on the pool's clock. It is odd for a read.
type activity int64

// ended is the activity of a connection that is closed.
const ended activity = -2

// A connection is idle after so long without a byte. After a read its client may be waiting for an answer, and the
// longest deadline of a check is 3.3 s.
const (
	idleAfterWrite = 500 * time.Millisecond
	idleAfterRead  = 4 * time.Second
)

func wroteAt(now time.Duration) activity { return activity(now &^ 1) }
func readAt(now time.Duration) activity  { return activity(now | 1) }

func (a activity) idleAt(now time.Duration) bool {
	silent := now - time.Duration(a)
	wasRead := a&1 == 1
	return a != ended && (silent >= idleAfterRead || (!wasRead && silent >= idleAfterWrite))
}

// A Conn is a connection of a [Pool].
type Conn struct {
	net.Conn
	listener *Listener
	spare    bool         // it was taken beyond the bounds; guarded by the pool's mu
	last     atomic.Int64 // an activity
	expires  atomic.Int64 // on the pool's clock
}

// Of returns the Conn beneath a connection, or nil. Wrappers show what they wrap by the method NetConn, as TLS does.
func Of(c net.Conn) *Conn {
	for {
		switch wrapper := c.(type) {
		case *Conn:
			return wrapper
		case interface{ NetConn() net.Conn }:
			c = wrapper.NetConn()
		default:
			return nil
		}
	}
}

// Expired reports whether the client should be asked to reconnect after the request that was just read. That is so if the
// connection is old or spare, or if the node stops. c may be nil.
func (c *Conn) Expired() bool {
	return c != nil && (c.last.Load() >= c.expires.Load() || c.listener.draining.Load())
}

// touch records an activity, and reports whether the connection is still open.
func (c *Conn) touch(a activity) bool {
	for {
		last := c.last.Load()
		if activity(last) == ended {
			return false
		}
		if c.last.CompareAndSwap(last, int64(a)) {
			return true
		}
	}
}

// Read returns no bytes once the pool has chosen to close the connection, so a request that meets the close is not counted.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && !c.touch(readAt(c.listener.pool.now())) {
		return 0, net.ErrClosed
	}
	return n, err
}

// Write implements [net.Conn].
func (c *Conn) Write(p []byte) (int, error) {
	c.touch(wroteAt(c.listener.pool.now()))
	return c.Conn.Write(p)
}

// Close closes the connection. It may be called again.
func (c *Conn) Close() error {
	c.last.Store(int64(ended))
	pool := c.listener.pool
	pool.mu.Lock()
	pool.removeLocked(c)
	pool.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite closes the sending half, as net/http does before it closes a connection with unread data.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

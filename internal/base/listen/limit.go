package listen

import (
	"errors"
	"net"
	"sync/atomic"
)

// Limit returns a listener that has at most n connections open, and closes further ones at once.
// netutil.LimitListener would leave them waiting, and their clients would not try another node.
func Limit(l net.Listener, n int) net.Listener { return LimitFunc(l, n, func() {}) }

// LimitFunc is [Limit] that calls refused for each connection beyond n, before it closes that connection.
func LimitFunc(l net.Listener, n int, refused func()) net.Listener {
	return &limited{Listener: l, most: int64(n), refused: refused}
}

type limited struct {
	net.Listener
	most    int64
	open    atomic.Int64
	refused func()
}

// Accept returns the next connection for which there is room.
func (l *limited) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c = &counted{Conn: c, open: &l.open}
		if l.open.Add(1) <= l.most {
			return c, nil
		}
		l.refused()
		_ = c.Close() // nothing was written
	}
}

// A counted is a connection that counts in open until it is closed.
type counted struct {
	net.Conn
	open   *atomic.Int64
	closed atomic.Bool
}

// Close closes the connection. It may be called again.
func (c *counted) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}

// CloseWrite closes the sending half, as net/http does before it closes a connection with unread
// data, and for one direction of an upgraded connection.
func (c *counted) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

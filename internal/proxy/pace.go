package proxy

import (
	"net"
	"runtime"
	"sync"
)

const (
	// maxWaiting is the number of requests that may wait for the budget's lock before all connections take turns.
	maxWaiting = maxStreams
	// bytesPerTurn is how much a connection reads between two turns while more than half of the budget is used. Clients
	// that send little therefore seldom wait.
	bytesPerTurn = 16 << 10
)

// pace returns a listener whose connections are read no faster than the proxy takes their bodies into the budget.
//
// The server of HTTP/2 reads a connection ahead of its handlers, and a proxy that is short of processor time holds all
// that outside the budget. A smaller receive window is not enough, since it is at least 64 KiB for each connection.
func (p *Proxy) pace(l net.Listener) net.Listener {
	if len(p.bodyRoutes) == 0 && !p.readsAPI() {
		return l
	}
	return &pacedListener{Listener: l, budget: &p.bodies}
}

// A pacedListener makes its connections take turns while the budget is under pressure.
type pacedListener struct {
	net.Listener
	budget *bodyBudget
	// turn is held by the connection that reads next.
	turn sync.Mutex
}

func (l *pacedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &pacedConn{Conn: c, listener: l}, nil
}

// awaitTurn lets the handlers of earlier reads run first. They need no further read to pass the budget's lock, so the
// wait depends on no client.
func (l *pacedListener) awaitTurn() {
	l.turn.Lock()
	defer l.turn.Unlock()
	runtime.Gosched() // handlers that have not started are not counted as waiting yet
	l.budget.awaitShortQueue()
}

// A pacedConn is a connection of a pacedListener. Only one goroutine at a time may read it.
type pacedConn struct {
	net.Conn
	listener *pacedListener
	// sinceTurn counts the bytes that were read since the last turn.
	sinceTurn int
}

// Read waits after it has read, because an idle connection must not use up a turn.
func (c *pacedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.sinceTurn += n
	budget := c.listener.budget
	sendsMuch := c.sinceTurn >= bytesPerTurn && budget.used.Load() > bodyBudgetSize/2
	if sendsMuch || budget.waiting.Load() > maxWaiting {
		c.sinceTurn = 0
		c.listener.awaitTurn()
	}
	return n, err
}

func (c *pacedConn) CloseWrite() error { return closeWrite(c.Conn) }

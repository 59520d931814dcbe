package peer

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/socket"
)

// How many connections may wait to be accepted at once: those of members, and all others. If
// there are more, the one whose greeting has been awaited for longest is closed: nodes greet at
// once.
const (
	maxMembers = 128
	maxUnknown = 128
)

// A Listener accepts the connections of other nodes: calls, raft and checks on one port.
type Listener struct {
	self     *Identity
	listener net.Listener
	raft     *inlet
	calls    *inlet
	checks   *inlet
	streams  streams

	done chan struct{} // closed by Close
	wg   sync.WaitGroup

	mu      sync.Mutex
	closed  bool       // guarded by mu
	opening []*opening // guarded by mu; that were not accepted yet, oldest first
	err     error      // guarded by mu; of the first Close
}

// An opening is a connection that was not accepted yet.
type opening struct {
	net.Conn
	member  bool
	greeted bool // guarded by Listener.mu
}

// Listen binds the peer listener. Connections wait until they are accepted: those of raft by the
// layer that Raft returns, calls by the listener of GRPC, checks by ServeStreams. From now on self
// dials from the address that is bound. The error wraps syscall.EADDRINUSE if the port is taken.
func Listen(addr string, self *Identity) (*Listener, error) {
	l, err := Bind(addr, self)
	if err == nil {
		l.Start()
	}
	return l, err
}

// Bind is [Listen], except that no connection is greeted before [Listener.Start]. Until then, the caller may still
// set the functions of self.
func Bind(addr string, self *Identity) (*Listener, error) {
	listener, err := netstack.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen for peers: %w", err)
	}
	at := listener.Addr()
	self.bound = at.(*net.TCPAddr).AddrPort().Addr().Unmap()
	l := &Listener{self: self, listener: listener, raft: newInlet(at), calls: newInlet(at), checks: newInlet(at), done: make(chan struct{})}
	return l, nil
}

// Start begins to greet connections. It is called once, after [Bind].
func (l *Listener) Start() { l.wg.Go(l.accept) }

// Addr returns the bound address.
func (l *Listener) Addr() net.Addr { return l.listener.Addr() }

// GRPC returns a listener for the connections of gRPC. Closing it leaves the others alone.
func (l *Listener) GRPC() net.Listener { return l.calls }

// Close stops listening and waits for the goroutines of the listener. Connections that were
// accepted stay open, but for streams. It may be called again.
func (l *Listener) Close() error {
	l.mu.Lock()
	first := !l.closed
	if first {
		l.closed = true
		close(l.done)
		l.err = l.listener.Close()
		for _, o := range l.opening {
			_ = o.Close() // nothing was read from it
		}
	}
	err := l.err
	l.mu.Unlock()
	if first {
		err = errors.Join(err, l.raft.Close(), l.calls.Close())
		l.CloseStreams()
	}
	l.wg.Wait()
	if err != nil {
		return fmt.Errorf("close the peer listener: %w", err)
	}
	return nil
}

func (l *Listener) accept() {
	var pause time.Duration
	for {
		c, err := l.listener.Accept()
		if err == nil {
			pause = 0
			l.open(socket.Direct(c))
			continue
		}
		// Out of file descriptors, most likely: some will be closed again.
		pause = min(max(2*pause, 5*time.Millisecond), time.Second)
		again := time.NewTimer(pause)
		select {
		case <-l.done:
			again.Stop()
			return
		case <-again.C:
		}
	}
}

// open greets a connection in a goroutine, and hands it to the inlet for its purpose.
func (l *Listener) open(c net.Conn) {
	o := &opening{Conn: c, member: l.isMember(c)}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || !l.makeRoomLocked(o.member) {
		_ = c.Close() // nothing was read from it
		return
	}
	l.opening = append(l.opening, o)
	l.wg.Go(func() {
		g := &greeted{Conn: c}
		if to := l.greet(o, g); to == nil || !to.offer(g, l.done) {
			_ = g.Close() // no other goroutine has used it
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.opening = slices.DeleteFunc(l.opening, func(other *opening) bool { return other == o })
	})
}

// makeRoomLocked reports whether one more connection may be opened, from the address of a member
// or from another one. It may close the one that has been silent for longest. l.mu is held.
func (l *Listener) makeRoomLocked(member bool) bool {
	room := maxUnknown
	if member {
		room = maxMembers
	}
	var silent *opening
	for _, o := range l.opening {
		if o.member != member {
			continue
		}
		room--
		if silent == nil && !o.greeted {
			silent = o
		}
	}
	if room > 0 {
		return true
	}
	if silent == nil {
		return false
	}
	silent.greeted = true // it is closed once
	_ = silent.Close()    // its goroutine notices
	return true
}

func (l *Listener) isMember(c net.Conn) bool {
	addr, err := netip.ParseAddrPort(c.RemoteAddr().String())
	return err == nil && l.self.Member != nil && l.self.Member(addr.Addr().Unmap())
}

// greet runs the handshake of a connection, reads its greeting, and fills g in. It returns the inlet for the
// connection's purpose, nil if the connection is refused.
func (l *Listener) greet(o *opening, g *greeted) *inlet {
	ours := l.self.ClusterID()
	err := o.SetDeadline(time.Now().Add(greetingTime))
	if err == nil {
		g.Conn, g.certified, err = l.self.secureAccepted(o.Conn)
	}
	if err != nil {
		return nil
	}
	head := make([]byte, len(forRaft))
	if _, err := io.ReadFull(g, head); err != nil {
		return nil
	}
	to := map[purpose]*inlet{forRaft: l.raft, forCalls: l.calls, forChecks: l.checks}[purpose(head)]
	if to == nil {
		l.self.logHello(g.Conn, head)
		return nil
	}
	from, err := l.self.answer(g, purpose(head), g.certified)
	if err != nil || o.SetDeadline(time.Time{}) != nil {
		return nil
	}
	g.Conn, g.from = l.self.guard(g.Conn, ours, from.ClusterID, from.Protocol), from.Process
	l.mu.Lock()
	defer l.mu.Unlock()
	o.greeted = true
	return to
}

// A greeted connection is one whose other end is known.
type greeted struct {
	net.Conn
	from      event.Process
	certified string // the id in its certificate, which is that of from; empty without TLS
}

// An inlet is a listener of connections that another one accepted.
type inlet struct {
	addr  net.Addr
	conns chan net.Conn
	once  sync.Once
	done  chan struct{} // closed by Close
}

func newInlet(addr net.Addr) *inlet {
	return &inlet{addr: addr, conns: make(chan net.Conn), done: make(chan struct{})}
}

// offer reports whether the connection was accepted in time.
func (i *inlet) offer(c net.Conn, stop <-chan struct{}) bool {
	late := time.NewTimer(greetingTime)
	defer late.Stop()
	select {
	case i.conns <- c:
		return true
	case <-i.done:
	case <-stop:
	case <-late.C:
	}
	return false
}

// Accept waits for the next connection.
func (i *inlet) Accept() (net.Conn, error) {
	select {
	case <-i.done: // if both are ready, closed wins
		return nil, net.ErrClosed
	default:
	}
	select {
	case c := <-i.conns:
		return c, nil
	case <-i.done:
		return nil, net.ErrClosed
	}
}

// Close makes Accept return net.ErrClosed. It may be called again.
func (i *inlet) Close() error {
	i.once.Do(func() { close(i.done) })
	return nil
}

// Addr returns where the real listener is bound.
func (i *inlet) Addr() net.Addr { return i.addr }

package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// A message is one write. In a stream, a message without data is the end.
type message struct {
	data    []byte
	from    netip.AddrPort
	arrives time.Time
}

// A socket is what listeners, streams and packetConns have in common. The mutex of its network guards it.
type socket struct {
	net     *Network
	network string
	addr    netip.AddrPort
	// changed wakes the goroutines that wait to read or accept.
	changed                     *sync.Cond
	inbox                       []message
	readDeadline, writeDeadline time.Time
	closed                      bool
}

func (n *Network) newSocket(network string, at netip.AddrPort) *socket {
	return &socket{net: n, network: network, addr: at, changed: sync.NewCond(&n.mu)}
}

// usable returns an error if the socket is closed or a deadline has passed.
func (s *socket) usable(op string, deadline time.Time) error {
	if s.closed {
		return failed(op, s.network, net.ErrClosed)
	}
	if !deadline.IsZero() && !time.Now().Before(deadline) {
		return failed(op, s.network, os.ErrDeadlineExceeded)
	}
	return nil
}

// next waits until the first message of the inbox has arrived and is not blocked.
func (s *socket) next(blocked func(*message) bool) (*message, error) {
	for {
		if err := s.usable("read", s.readDeadline); err != nil {
			return nil, err
		}
		wake := s.readDeadline
		if len(s.inbox) > 0 && !blocked(&s.inbox[0]) {
			first := &s.inbox[0]
			if !time.Now().Before(first.arrives) {
				return first, nil
			}
			if wake.IsZero() || first.arrives.Before(wake) {
				wake = first.arrives
			}
		}
		s.wait(wake)
	}
}

// wait returns after a change, and at the latest at until, unless that is zero.
func (s *socket) wait(until time.Time) {
	if !until.IsZero() {
		defer time.AfterFunc(time.Until(until), s.wake).Stop()
	}
	s.changed.Wait()
}

func (s *socket) wake() {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	s.changed.Broadcast()
}

// change calls f under the lock unless the socket is closed, and wakes the socket's readers.
func (s *socket) change(op string, f func()) error {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	if s.closed {
		return failed(op, s.network, net.ErrClosed)
	}
	f()
	s.changed.Broadcast()
	return nil
}

func (s *socket) SetDeadline(t time.Time) error {
	return s.change("set", func() { s.readDeadline, s.writeDeadline = t, t })
}

func (s *socket) SetReadDeadline(t time.Time) error {
	return s.change("set", func() { s.readDeadline = t })
}

func (s *socket) SetWriteDeadline(t time.Time) error {
	return s.change("set", func() { s.writeDeadline = t })
}

type listener struct {
	*socket
	backlog []*stream
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

func (l *listener) Accept() (net.Conn, error) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	for !l.closed && len(l.backlog) == 0 {
		l.changed.Wait()
	}
	if l.closed {
		return nil, failed("accept", TCP, net.ErrClosed)
	}
	s := l.backlog[0]
	l.backlog = l.backlog[1:]
	return s, nil
}

func (l *listener) Close() error {
	return l.change("close", func() {
		l.closed = true
		delete(l.net.listeners, l.addr)
		for _, s := range l.backlog {
			s.closeLocked()
		}
	})
}

// A stream is one end of a TCP connection.
type stream struct {
	*socket
	peer *stream
	// out is the flow of this end's writes.
	out flow
	// reset is set when a write has reached the closed peer. Later writes fail once the close has arrived.
	reset bool
}

func (s *stream) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(s.addr) }
func (s *stream) RemoteAddr() net.Addr { return s.peer.LocalAddr() }
func (s *stream) Close() error         { return s.change("close", s.closeLocked) }

func (s *stream) closeLocked() {
	s.closed, s.inbox = true, nil
	delete(s.net.streams, s)
	s.send(nil)
}

func (s *stream) send(data []byte) {
	s.peer.inbox = append(s.peer.inbox, message{data: data, arrives: time.Now().Add(s.net.latency(s.out))})
	s.peer.changed.Broadcast()
}

func (s *stream) Read(b []byte) (int, error) {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	m, err := s.next(func(m *message) bool { return s.net.blocks(s.peer.out, len(m.data)) })
	if err != nil {
		return 0, err
	}
	if m.data == nil {
		return 0, io.EOF
	}
	size := copy(b, m.data)
	m.data = m.data[size:]
	if len(m.data) == 0 {
		s.inbox = s.inbox[1:]
	}
	return size, nil
}

// underWay reports whether a message of the inbox cannot be read yet.
func (s *stream) underWay(m message) bool {
	return time.Now().Before(m.arrives) || s.net.blocks(s.peer.out, len(m.data))
}

func (s *stream) Write(b []byte) (int, error) {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	if err := s.usable("write", s.writeDeadline); err != nil {
		return 0, err
	}
	switch {
	case s.reset && !slices.ContainsFunc(s.inbox, s.underWay):
		return 0, failed("write", TCP, syscall.EPIPE)
	case s.peer.closed:
		s.reset = !s.net.drops(s.out) && !s.net.drops(s.peer.out)
	case len(b) > 0:
		s.send(bytes.Clone(b))
	}
	return len(b), nil
}

// A packetConn is a bound UDP socket. Its inbox is in the order of arrival.
type packetConn struct{ *socket }

func (p *packetConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(p.addr) }

func (p *packetConn) Close() error {
	return p.change("close", func() {
		p.closed = true
		delete(p.net.packets, p.addr)
	})
}

func (p *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	m, err := p.next(func(*message) bool { return false })
	if err != nil {
		return 0, nil, err
	}
	p.inbox = p.inbox[1:]
	return copy(b, m.data), net.UDPAddrFromAddrPort(m.from), nil
}

func (p *packetConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	to, err := parse(addr.String())
	if err != nil {
		return 0, failed("write", UDP, err)
	}
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	if err := p.usable("write", p.writeDeadline); err != nil {
		return 0, err
	}
	from := p.addr
	if from.Addr().IsUnspecified() {
		from = netip.AddrPortFrom(Loopback, from.Port())
	}
	traffic := flow{network: UDP, client: from.Addr(), server: to}
	lost := p.net.blocks(traffic, len(b)) || p.net.loses(traffic)
	if receiver := boundAt(p.net.packets, to); receiver != nil && !lost {
		receiver.receive(message{bytes.Clone(b), from, time.Now().Add(p.net.latency(traffic))})
	}
	return len(b), nil
}

func (p *packetConn) receive(m message) {
	place := len(p.inbox)
	for place > 0 && p.inbox[place-1].arrives.After(m.arrives) {
		place--
	}
	p.inbox = slices.Insert(p.inbox, place, m)
	p.changed.Broadcast()
}

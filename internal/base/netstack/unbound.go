package netstack

import (
	"net"
	"sync"
	"time"
)

// Unbound is an address for which [Listen] and [ListenPacket] open no socket. Nothing ever arrives at what they return. A node
// that will never have peers uses it for its peer port and for gossip.
const Unbound = "localhost:unbound"

// unbound is a listener and a packet connection without a socket. Its address is port 0 of loopback.
type unbound struct {
	closed chan struct{}
	once   sync.Once
}

func newUnbound() *unbound { return &unbound{closed: make(chan struct{})} }

func (*unbound) Addr() net.Addr      { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (*unbound) LocalAddr() net.Addr { return &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func (u *unbound) Accept() (net.Conn, error) {
	<-u.closed
	return nil, net.ErrClosed
}

func (u *unbound) ReadFrom([]byte) (int, net.Addr, error) {
	<-u.closed
	return 0, nil, net.ErrClosed
}

func (*unbound) WriteTo([]byte, net.Addr) (int, error) { return 0, net.ErrClosed }

func (u *unbound) Close() error {
	u.once.Do(func() { close(u.closed) })
	return nil
}

func (*unbound) SetDeadline(time.Time) error      { return nil }
func (*unbound) SetReadDeadline(time.Time) error  { return nil }
func (*unbound) SetWriteDeadline(time.Time) error { return nil }

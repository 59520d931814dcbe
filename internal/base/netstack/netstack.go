// Package netstack opens all sockets of nodes, clients and commands, so that a test can put a network in memory in the
// place of the system's.
//
// Unless a test has called [Replace], the functions return the listeners and connections of package net, without a
// wrapper. All are safe for concurrent use.
package netstack

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
)

// A Stack opens sockets. Its addresses are of the types *net.TCPAddr and *net.UDPAddr.
type Stack interface {
	Listen(network, addr string) (net.Listener, error)
	ListenPacket(network, addr string) (net.PacketConn, error)
	// Dial connects to addr. If from is the zero address, the stack chooses the source address.
	Dial(ctx context.Context, network string, from netip.Addr, addr string) (net.Conn, error)
	// InterfaceAddrs and Hostname describe the machine.
	InterfaceAddrs() ([]net.Addr, error)
	Hostname() (string, error)
}

// replacement is nil while the process uses the system's network.
var replacement atomic.Pointer[Stack]

// Replace makes the whole process use s until restore is called. Only tests call it.
func Replace(s Stack) (restore func()) {
	replacement.Store(&s)
	return func() { replacement.Store(nil) }
}

// Replaced reports whether a test has replaced the system's network.
func Replaced() bool { return replacement.Load() != nil }

// InterfaceAddrs is [net.InterfaceAddrs].
func InterfaceAddrs() ([]net.Addr, error) {
	if s := replacement.Load(); s != nil {
		return (*s).InterfaceAddrs()
	}
	return net.InterfaceAddrs()
}

// Hostname is [os.Hostname].
func Hostname() (string, error) {
	if s := replacement.Load(); s != nil {
		return (*s).Hostname()
	}
	return os.Hostname()
}

// Listen is [net.Listen].
func Listen(network, addr string) (net.Listener, error) {
	if addr == Unbound {
		return newUnbound(), nil
	}
	if s := replacement.Load(); s != nil {
		return (*s).Listen(network, addr)
	}
	return net.Listen(network, addr)
}

// ListenPacket is [net.ListenPacket].
func ListenPacket(network, addr string) (net.PacketConn, error) {
	if addr == Unbound {
		return newUnbound(), nil
	}
	if s := replacement.Load(); s != nil {
		return (*s).ListenPacket(network, addr)
	}
	return net.ListenPacket(network, addr)
}

// Dial is [net.Dialer.DialContext].
func Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return dial(ctx, network, netip.Addr{}, addr)
}

// DialFrom opens a TCP connection from a source address. The zero address lets the system choose.
func DialFrom(ctx context.Context, from netip.Addr, addr string) (net.Conn, error) {
	return dial(ctx, "tcp", from, addr)
}

func dial(ctx context.Context, network string, from netip.Addr, addr string) (net.Conn, error) {
	if s := replacement.Load(); s != nil {
		return (*s).Dial(ctx, network, from, addr)
	}
	var d net.Dialer
	if from.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	}
	return d.DialContext(ctx, network, addr)
}

// Dialer returns the function with which a library is to dial, as for the field DialContext of an http.Transport. It
// returns nil on the system's network, because libraries change their defaults if they are given a dialer.
func Dialer() func(ctx context.Context, network, addr string) (net.Conn, error) {
	if !Replaced() {
		return nil
	}
	return Dial
}

// Package socket reads and writes TCP connections without telling Go's scheduler of the system calls.
//
// Package net announces every system call, in case it blocks. That wakes the runtime's monitor thread, which then polls
// every 20 µs and passes the caller's processor to another thread if it finds a call under way. The sockets of package net
// never block, so for small messages all of that is wasted.
//
// The connections keep the contract of [net.Conn], with its deadlines and errors. The package changes nothing on other
// systems than Linux. Under the race detector the same code runs, except for the system call itself.
package socket

import (
	"context"
	"net"
)

// A Waiter is a connection that can wait for its peer without a system call. [Direct] returns one on Linux.
type Waiter interface {
	// WaitAfter calls send, which may write to the connection, and returns its error. If that is nil, it first waits
	// until something arrives or the read deadline passes. It may miss bytes that arrived before the call, and the peer's
	// close too, so the deadline must be near. It must not run beside a Read or another WaitAfter.
	WaitAfter(send func() error) (timedOut bool, _ error)
}

// A Dial opens a connection, as [net.Dialer.DialContext] does.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// Dialer returns dial with [Direct] applied to its connections, or nil if dial is nil.
func Dialer(dial Dial) Dial {
	if dial == nil {
		return nil
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		return Direct(c), err
	}
}

// Listener returns l with [Direct] applied to its connections.
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

// Accept returns the next connection.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return Direct(c), nil
}

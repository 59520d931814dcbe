package network

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/await"
)

const (
	bufferBytes = 32 << 10
	datagram    = 64 << 10
	resendTime  = 200 * time.Millisecond // of TCP on Linux, at least; it doubles with each loss
	dialTime    = 2 * time.Second
)

// A stream is one TCP connection between two nodes, which the Network holds in two halves.
type stream struct {
	from, to  string
	beginning []byte // its first bytes, once there are some; guarded by Network.mu
	stop      context.CancelFunc

	mu    sync.Mutex
	conns []net.Conn // guarded by mu
}

// hold registers a connection to be closed with the stream. If ctx has ended, it closes the
// connection and reports false.
func (s *stream) hold(ctx context.Context, c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil {
		_ = c.Close() // it was never used
		return false
	}
	s.conns = append(s.conns, c)
	return true
}

// close ends both halves at once, as a reset does.
func (s *stream) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop()
	for _, c := range s.conns {
		if t, ok := c.(*net.TCPConn); ok {
			_ = t.SetLinger(0) // a connection that is closed already needs none
		}
		_ = c.Close() // pending reads and writes fail, as intended
	}
	s.conns = nil
}

func (n *Network) accept(to *Node, l net.Listener, bound netip.AddrPort) {
	for {
		c, err := l.Accept()
		if err != nil {
			return // closed: a listener on loopback has no other reason that passes
		}
		from := n.named(c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr())
		if from == nil {
			_ = c.Close() // no node: only nodes are to be here
			continue
		}
		n.wg.Go(func() { n.join(from.Name, to.Name, c, bound) })
	}
}

// join connects to the node that a connection is meant for, and copies both ways until one side
// ends.
func (n *Network) join(from, to string, dialled net.Conn, bound netip.AddrPort) {
	ctx, stop := context.WithCancel(n.ctx)
	s := &stream{from: from, to: to, stop: stop}
	n.mu.Lock()
	n.streams[s] = struct{}{}
	n.mu.Unlock()
	end := context.AfterFunc(ctx, s.close)
	defer func() {
		end()
		s.close()
		n.mu.Lock()
		delete(n.streams, s)
		n.mu.Unlock()
	}()
	there, back := n.links[pair{from, to}], n.links[pair{to, from}]
	shape := n.shaped()
	if !s.hold(ctx, dialled) || !sleep(ctx, shape.RoundTrip) || there.wait(ctx) != nil || back.wait(ctx) != nil {
		return
	}
	d := net.Dialer{Timeout: dialTime, LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(n.node(from).Advertised, 0))}
	taken, err := d.DialContext(ctx, "tcp", bound.String())
	if err != nil || !s.hold(ctx, taken) {
		return // the node is down: the one that dialled sees a reset
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		n.pass(ctx, s, there, taken, n.carry(ctx, shape, there, dialled), true)
	})
	n.pass(ctx, s, back, dialled, n.carry(ctx, shape, back, taken), false)
	wg.Wait()
}

// pass copies one direction until it ends, and passes the end on.
func (n *Network) pass(ctx context.Context, s *stream, l *link, dst net.Conn, src io.Reader, first bool) {
	buf := make([]byte, bufferBytes)
	for {
		size, err := src.Read(buf)
		for held := resendTime; held <= 2*resendTime && n.loses(); held *= 2 {
			_ = await.Sleep(ctx, held)
		}
		if l.wait(ctx) != nil {
			return
		}
		if size > 0 {
			if first {
				first = false
				if !n.begins(s, buf[:size]) {
					s.close()
					return
				}
			}
			if _, err := dst.Write(buf[:size]); err != nil {
				s.close()
				return
			}
		}
		if err != nil {
			if t, ok := dst.(*net.TCPConn); ok {
				_ = t.CloseWrite() // its reader sees the end, or is gone
			}
			return
		}
	}
}

// begins notes how a connection begins and reports whether it may go on.
func (n *Network) begins(s *stream, b []byte) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	s.beginning = bytes.Clone(b[:min(len(b), 64)])
	return !n.refusesLocked(s)
}

// refusesLocked reports whether a connection is to be broken. n.mu is held.
func (n *Network) refusesLocked(s *stream) bool {
	for _, node := range []string{s.from, s.to} {
		if b := n.refused[node]; len(b) > 0 && bytes.HasPrefix(s.beginning, b) {
			return true
		}
	}
	return false
}

// forward passes the datagrams on that come for a node. It sends each from where its sender is
// thought to be, so that answers come back through the Network.
func (n *Network) forward(to *Node, at netip.AddrPort) {
	buf := make([]byte, datagram)
	in := n.datagrams[at]
	for {
		size, addr, err := in.ReadFromUDPAddrPort(buf)
		if err != nil {
			if n.ctx.Err() != nil {
				return
			}
			continue // a refused datagram is told to its sender's socket
		}
		from := n.named(addr.Addr())
		if from == nil || !n.links[pair{from.Name, to.Name}].works() || n.loses() {
			continue
		}
		out := n.datagrams[netip.AddrPortFrom(from.Advertised, addr.Port())]
		if out == nil {
			continue
		}
		send := func(b []byte) {
			_, _ = out.WriteToUDPAddrPort(b, netip.AddrPortFrom(to.Bound, at.Port())) // lost, as datagrams may be
		}
		delay := n.shaped().RoundTrip / 2
		if delay == 0 {
			send(buf[:size])
			continue
		}
		b := bytes.Clone(buf[:size])
		n.wg.Go(func() {
			if sleep(n.ctx, delay) {
				send(b)
			}
		})
	}
}

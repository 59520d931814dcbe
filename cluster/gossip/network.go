package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/semaphore"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/keyring"
)

const (
	maxDatagram   = 65536
	datagramBytes = 2 << 20 // of the kernel's receive buffer, or as much as it gives
	portTries     = 10      // for one number that is free for tcp and udp
)

// A network is the transport that memberlist uses. The library's own transport hides why a port
// cannot be bound, treats a host name as the wildcard address, and leaks connections and their
// goroutines when it is shut down.
type network struct {
	listener  net.Listener
	datagrams net.PacketConn
	advertise net.IP
	keys      func() []keyring.Key // nil = nothing is encrypted
	log       *slog.Logger
	// serveProbe responds to the probe of a stateless node.
	serveProbe func(in io.Reader, out io.Writer) error

	oldRelease oldRelease
	mismatch   mismatch

	packets chan *memberlist.Packet
	streams chan net.Conn
	inbound *semaphore.Weighted // counts the open streams that other nodes began
	ctx     context.Context     // ends with Shutdown
	stop    context.CancelFunc
	wg      sync.WaitGroup // the two readers

	mu     sync.Mutex
	conns  map[*stream]struct{} // guarded by mu; the open ones; nil after Shutdown
	closed bool                 // guarded by mu
}

var _ memberlist.NodeAwareTransport = (*network)(nil)

// openNetwork binds one port for tcp and udp; 0 picks one. The error wraps
// syscall.EADDRINUSE if it is taken.
func openNetwork(ctx context.Context, bind, advertise string, keys func() []keyring.Key, log *slog.Logger) (*network, error) {
	n := &network{
		keys: keys, log: log, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn),
		conns: make(map[*stream]struct{}), inbound: semaphore.NewWeighted(maxInbound),
	}
	if err := n.bind(bind); err != nil {
		return nil, fmt.Errorf("listen for gossip: %w", err)
	}
	var err error
	if n.advertise, err = gossipIP(ctx, n.listener.Addr().(*net.TCPAddr).IP, advertise); err != nil {
		return nil, errors.Join(err, n.listener.Close(), n.datagrams.Close())
	}
	n.ctx, n.stop = context.WithCancel(context.Background())
	n.wg.Go(n.accept)
	n.wg.Go(n.receive)
	return n, nil
}

func (n *network) bind(addr string) (err error) {
	if addr == netstack.Unbound {
		if n.listener, err = netstack.Listen("tcp", addr); err == nil {
			n.datagrams, err = netstack.ListenPacket("udp", addr)
		}
		return err
	}
	tcp, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return err
	}
	for try := 1; ; try++ {
		if n.listener, err = netstack.Listen("tcp", tcp.String()); err != nil {
			return err
		}
		bound := n.listener.Addr().(*net.TCPAddr)
		udp := &net.UDPAddr{IP: tcp.IP, Port: bound.Port, Zone: tcp.Zone}
		if n.datagrams, err = netstack.ListenPacket("udp", udp.String()); err == nil {
			break
		}
		err = errors.Join(err, n.listener.Close())
		if tcp.Port != 0 || try == portTries || !errors.Is(err, syscall.EADDRINUSE) {
			return err
		}
	}
	if udp, ok := n.datagrams.(*net.UDPConn); ok {
		for size := datagramBytes; size > 0 && udp.SetReadBuffer(size) != nil; size /= 2 { // what the kernel gives will do
		}
	}
	return nil
}

// gossipIP returns the address that other nodes dial. memberlist requires an IP address, not a name.
func gossipIP(ctx context.Context, bound net.IP, advertise string) (net.IP, error) {
	if advertise == "" {
		if bound.IsUnspecified() {
			return nil, errors.New("gossip binds every address: give --advertise with the host that others dial")
		}
		return shortIP(bound), nil
	}
	if ip := net.ParseIP(advertise); ip != nil {
		return shortIP(ip), nil
	}
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip", advertise)
	if err != nil {
		return nil, fmt.Errorf("--advertise: look up %q: %w", advertise, err)
	}
	return shortIP(ips[0]), nil
}

func shortIP(ip net.IP) net.IP {
	if four := ip.To4(); four != nil {
		return four
	}
	return ip
}

// port is the one number bound for both.
func (n *network) port() int { return n.listener.Addr().(*net.TCPAddr).Port }

// FinalAdvertiseAddr returns what others dial.
func (n *network) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return n.advertise, n.port(), nil
}

// PacketCh returns where datagrams arrive.
func (n *network) PacketCh() <-chan *memberlist.Packet { return n.packets }

// StreamCh returns where connections arrive.
func (n *network) StreamCh() <-chan net.Conn { return n.streams }

// WriteTo sends a datagram.
func (n *network) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return time.Time{}, err
	}
	if n.keys != nil {
		b = seal(n.keys(), nil, b)
	}
	_, err = n.datagrams.WriteTo(b, to)
	return time.Now(), err
}

// WriteToAddress sends a datagram.
func (n *network) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return n.WriteTo(b, a.Addr)
}

// DialTimeout opens a connection.
func (n *network) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(n.ctx, timeout)
	defer cancel()
	from := nodeinfo.Source(n.listener.Addr().(*net.TCPAddr).AddrPort().Addr().Unmap(), addr)
	c, err := netstack.DialFrom(ctx, from, addr)
	if err != nil {
		return nil, err
	}
	return n.track(c, false)
}

// DialAddressTimeout opens a connection.
func (n *network) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return n.DialTimeout(a.Addr, timeout)
}

// Shutdown closes all sockets and waits for the readers. It may be called again.
func (n *network) Shutdown() error {
	n.mu.Lock()
	open := n.conns
	n.conns, n.closed = nil, true
	n.mu.Unlock()
	n.stop()
	for c := range open {
		_ = c.Conn.Close() // gossip that is cut short is repeated by others
	}
	_, _ = n.listener.Close(), n.datagrams.Close() // nothing to lose, and closed twice at the second call
	n.wg.Wait()
	return nil
}

func (n *network) accept() {
	for {
		c, err := n.listener.Accept()
		if err != nil {
			if !n.pauseAfter(err) {
				return
			}
			continue
		}
		if !n.makeRoom() {
			_ = c.Close() // nothing was read from it
			return
		}
		tracked, err := n.track(c, true)
		if err != nil {
			return
		}
		select {
		case n.streams <- tracked:
		case <-n.ctx.Done():
			return
		}
	}
}

// makeRoom takes the room for one more inbound stream, and closes silent ones for that. It reports
// false after Shutdown.
func (n *network) makeRoom() bool {
	for !n.inbound.TryAcquire(1) {
		if s := n.oldestSilent(); s != nil && time.Since(s.opened) >= silentAfter {
			_ = s.Close() // its reader notices
			continue
		}
		look, cancel := context.WithTimeout(n.ctx, silentAfter/10)
		err := n.inbound.Acquire(look, 1)
		cancel()
		if err == nil || n.ctx.Err() != nil {
			return err == nil
		}
	}
	return true
}

// oldestSilent returns the oldest inbound stream that has sent nothing, nil if there is none.
func (n *network) oldestSilent() (oldest *stream) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for s := range n.conns {
		if s.inbound && !s.spoke.Load() && (oldest == nil || s.opened.Before(oldest.opened)) {
			oldest = s
		}
	}
	return oldest
}

func (n *network) receive() {
	buf := make([]byte, maxDatagram)
	for {
		size, from, err := n.datagrams.ReadFrom(buf)
		at := time.Now()
		if err != nil {
			if !n.pauseAfter(err) {
				return
			}
			continue
		}
		message := buf[:size]
		if n.keys != nil {
			message, err = unseal(n.keys(), nil, message) // a node with other keys is logged when it opens a stream
		}
		if err != nil || !plainDatagram(message) {
			continue
		}
		select {
		case n.packets <- &memberlist.Packet{Buf: append([]byte(nil), message...), From: from, Timestamp: at}:
		case <-n.ctx.Done():
			return
		}
	}
}

// pauseAfter waits a little after an error and reports whether to go on.
func (n *network) pauseAfter(err error) bool {
	if n.ctx.Err() != nil {
		return false
	}
	n.log.Debug("gossip socket", "err", err)
	again := time.NewTimer(50 * time.Millisecond)
	defer again.Stop()
	select {
	case <-again.C:
		return true
	case <-n.ctx.Done():
		return false
	}
}

func (n *network) track(c net.Conn, inbound bool) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil, errors.Join(net.ErrClosed, c.Close())
	}
	t := &stream{Conn: c, of: n, inbound: inbound, opened: time.Now(), left: maxStreamBytes}
	n.conns[t] = struct{}{}
	return t, nil
}

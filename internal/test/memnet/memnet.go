// Package memnet is a network in memory for tests in virtual time. A [Fault] makes a part of it fail.
//
// Hosts are IP addresses, and every address may be bound. The only name is localhost. There are no Unix sockets.
// Writes never block, so tests of back pressure need real sockets.
//
// A [Network] and its sockets are safe for concurrent use. They start no goroutine, and wait only in ways that let
// the clock of testing/synctest advance.
package memnet

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Latency is how long a write takes to arrive. Without it, a client that asks in a loop would stop the virtual clock.
const Latency = 250 * time.Microsecond

const (
	// firstPort is the lowest port that the network chooses by itself.
	firstPort = 32768
	// redial is the time between two attempts of a dial that gets no response.
	redial = time.Second
)

// Loopback is the host of dials that name no source address.
var Loopback = netip.MustParseAddr("127.0.0.1")

// Private is the address that [Network.InterfaceAddrs] lists beside [Loopback].
var Private = netip.MustParseAddr("10.0.0.1")

var errNetwork = errors.New("the network in memory has only TCP connections and bound UDP sockets")

// A Network connects hosts. One mutex guards it and all its sockets.
type Network struct {
	mu        sync.Mutex
	lastPort  uint16
	listeners map[netip.AddrPort]*listener
	packets   map[netip.AddrPort]*packetConn
	streams   map[*stream]bool
	// opened counts the connections so far.
	opened int
	faults []*fault
	random *rand.Rand
}

// New returns a network without faults.
func New() *Network {
	return &Network{
		listeners: map[netip.AddrPort]*listener{},
		packets:   map[netip.AddrPort]*packetConn{},
		streams:   map[*stream]bool{},
		random:    rand.New(rand.NewPCG(1, 1)),
	}
}

// Seed sets the seed from which the network draws its losses and delays. That of a new network is 1.
func (n *Network) Seed(seed uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.random = rand.New(rand.NewPCG(seed, 1))
}

// InterfaceAddrs returns [Loopback] and [Private], whatever addresses the real machine has.
func (*Network) InterfaceAddrs() ([]net.Addr, error) {
	mask := net.CIDRMask(8, 32)
	return []net.Addr{&net.IPNet{IP: Loopback.AsSlice(), Mask: mask}, &net.IPNet{IP: Private.AsSlice(), Mask: mask}}, nil
}

// Hostname returns the only name of the network.
func (*Network) Hostname() (string, error) { return "localhost", nil }

// Listen binds a TCP address.
func (n *Network) Listen(network, addr string) (net.Listener, error) {
	if network != TCP {
		return nil, failed("listen", network, errNetwork)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := reserve(n, n.listeners, addr)
	if err != nil {
		return nil, failed("listen", network, err)
	}
	n.listeners[at] = &listener{socket: n.newSocket(TCP, at)}
	return n.listeners[at], nil
}

// ListenPacket binds a UDP address.
func (n *Network) ListenPacket(network, addr string) (net.PacketConn, error) {
	if network != UDP {
		return nil, failed("listen", network, errNetwork)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := reserve(n, n.packets, addr)
	if err != nil {
		return nil, failed("listen", network, err)
	}
	n.packets[at] = &packetConn{n.newSocket(UDP, at)}
	return n.packets[at], nil
}

// Dial opens a TCP connection. While a fault drops its packets, it tries again each second, as TCP does.
func (n *Network) Dial(ctx context.Context, network string, from netip.Addr, addr string) (net.Conn, error) {
	if network != TCP {
		return nil, failed("dial", network, errNetwork)
	}
	to, err := parse(addr)
	if err != nil {
		return nil, failed("dial", network, err)
	}
	if to.Addr().IsUnspecified() {
		to = netip.AddrPortFrom(Loopback, to.Port())
	}
	if !from.IsValid() {
		from = Loopback
	}
	syn := flow{network: TCP, client: from, server: to}
	for pause := time.Duration(0); ; pause = redial {
		select {
		case <-ctx.Done():
			return nil, failed("dial", network, ctx.Err())
		case <-time.After(pause + n.roundTrip(syn)):
		}
		if c, err := n.connect(syn); c != nil || err != nil {
			return c, err
		}
	}
}

func (n *Network) roundTrip(f flow) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.latency(f) + n.latency(f.reversed())
}

// connect returns neither a connection nor an error if the handshake is dropped.
func (n *Network) connect(syn flow) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.drops(syn) || n.drops(syn.reversed()) {
		return nil, nil
	}
	l := boundAt(n.listeners, syn.server)
	if l == nil {
		return nil, &net.OpError{Op: "dial", Net: TCP, Addr: net.TCPAddrFromAddrPort(syn.server), Err: syscall.ECONNREFUSED}
	}
	n.opened++
	syn.connection = n.opened
	client := &stream{socket: n.newSocket(TCP, n.newPort(syn.client)), out: syn}
	server := &stream{socket: n.newSocket(TCP, syn.server), out: syn.reversed(), peer: client}
	client.peer = server
	n.streams[client], n.streams[server] = true, true
	l.backlog = append(l.backlog, server)
	l.changed.Broadcast()
	return client, nil
}

func (n *Network) newPort(host netip.Addr) netip.AddrPort {
	n.lastPort = max(n.lastPort+1, firstPort)
	return netip.AddrPortFrom(host, n.lastPort)
}

// reserve parses an address that is to be bound, and replaces port 0 with a free one.
func reserve[S any](n *Network, bound map[netip.AddrPort]*S, addr string) (netip.AddrPort, error) {
	at, err := parse(addr)
	if err != nil {
		return at, err
	}
	if at.Port() == 0 {
		at = n.newPort(at.Addr())
		for inUse(bound, at) {
			at = n.newPort(at.Addr())
		}
	}
	if inUse(bound, at) {
		return at, syscall.EADDRINUSE
	}
	return at, nil
}

// inUse reports whether an address overlaps a bound one. The unspecified host overlaps all hosts.
func inUse[S any](bound map[netip.AddrPort]*S, at netip.AddrPort) bool {
	if !at.Addr().IsUnspecified() {
		return boundAt(bound, at) != nil
	}
	for other := range bound {
		if other.Port() == at.Port() {
			return true
		}
	}
	return false
}

// boundAt returns the socket that has bound an address, or its port on all hosts. It returns nil if there is none.
func boundAt[S any](bound map[netip.AddrPort]*S, at netip.AddrPort) *S {
	if s := bound[at]; s != nil {
		return s
	}
	return bound[netip.AddrPortFrom(netip.IPv4Unspecified(), at.Port())]
}

func parse(addr string) (netip.AddrPort, error) {
	if strings.HasPrefix(addr, ":") {
		addr = netip.IPv4Unspecified().String() + addr
	}
	if port, ok := strings.CutPrefix(addr, "localhost:"); ok {
		addr = Loopback.String() + ":" + port
	}
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return at, &net.AddrError{Err: "the network in memory wants an IP address or localhost, and a port", Addr: addr}
	}
	return at, nil
}

func failed(op, network string, err error) error { return &net.OpError{Op: op, Net: network, Err: err} }

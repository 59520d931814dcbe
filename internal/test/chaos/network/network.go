package network

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// A Node holds the bound and the advertised addresses of a node.
type Node struct {
	Name       string
	Bound      netip.Addr // the process binds it, and sends from it
	Advertised netip.Addr // the Network listens there
	TCP, UDP   []uint16   // ports, the same at both addresses
}

// A Network forwards what nodes send each other. All methods are safe for concurrent use.
type Network struct {
	nodes []Node
	links map[pair]*link // of every pair of nodes, in both directions

	ctx   context.Context // ends when Close begins
	stop  context.CancelFunc
	wg    sync.WaitGroup // all goroutines
	close sync.Once

	listeners []net.Listener
	datagrams map[netip.AddrPort]*net.UDPConn // by advertised address

	mu      sync.Mutex
	loss    float64              // guarded by mu: the share of packets that are lost
	shape   Shape                // guarded by mu
	streams map[*stream]struct{} // guarded by mu: the open ones
	refused map[string][]byte    // guarded by mu: by node, how the connections begin that it cannot have
}

type pair struct{ from, to string }

// Listen begins to forward for a list of nodes, whose processes may start later.
func Listen(nodes []Node) (*Network, error) {
	n := &Network{nodes: nodes, links: map[pair]*link{}, datagrams: map[netip.AddrPort]*net.UDPConn{}, streams: map[*stream]struct{}{}, refused: map[string][]byte{}}
	n.ctx, n.stop = context.WithCancel(context.Background())
	for _, a := range nodes {
		for _, b := range nodes {
			n.links[pair{a.Name, b.Name}] = newLink()
		}
	}
	for i := range nodes {
		if err := n.bind(&nodes[i]); err != nil {
			return nil, errors.Join(fmt.Errorf("stand in for %s: %w", nodes[i].Name, err), n.Close())
		}
	}
	for i := range nodes {
		for _, port := range nodes[i].UDP {
			at := netip.AddrPortFrom(nodes[i].Advertised, port)
			n.wg.Go(func() { n.forward(&nodes[i], at) })
		}
	}
	return n, nil
}

func (n *Network) bind(node *Node) error {
	for _, port := range node.TCP {
		l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(node.Advertised, port)))
		if err != nil {
			return err
		}
		n.listeners = append(n.listeners, l)
		n.wg.Go(func() { n.accept(node, l, netip.AddrPortFrom(node.Bound, port)) })
	}
	for _, port := range node.UDP {
		at := netip.AddrPortFrom(node.Advertised, port)
		c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
		if err != nil {
			return err
		}
		n.datagrams[at] = c
	}
	return nil
}

// Close breaks all connections and waits for all that Listen began. It may be called again.
func (n *Network) Close() error {
	var errs []error
	n.close.Do(func() {
		n.stop()
		for _, l := range n.listeners {
			errs = append(errs, l.Close())
		}
		for _, c := range n.datagrams {
			errs = append(errs, c.Close())
		}
		n.wg.Wait()
	})
	return errors.Join(errs...)
}

// Cut keeps what one node sends from another one, until it is called with false. It says
// nothing about the other direction.
func (n *Network) Cut(from, to string, cut bool) {
	if l := n.links[pair{from, to}]; l != nil {
		l.set(cut)
	}
}

// Mend ends all cuts, losses and refusals.
func (n *Network) Mend() {
	for _, l := range n.links {
		l.set(false)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.refused)
	n.loss = 0
}

// Lose makes all links lose a share of their packets, until Mend. A lost datagram is gone. A lost write of a
// connection arrives as TCP would send it again: after 200 ms, or after 400 ms more if it is lost again.
func (n *Network) Lose(share float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = share
}

// loses reports whether the next packet is lost.
func (n *Network) loses() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return rand.Float64() < n.loss
}

// Refuse breaks the connections from and to a node that begin with certain bytes, and every new
// one, until Mend. Other connections between the same nodes go on.
func (n *Network) Refuse(node string, beginning []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refused[node] = beginning
	for s := range n.streams {
		if n.refusesLocked(s) {
			s.close()
		}
	}
}

// named returns the node that sends from an address, nil if none does.
func (n *Network) named(from netip.Addr) *Node {
	for i := range n.nodes {
		if n.nodes[i].Bound == from.Unmap() {
			return &n.nodes[i]
		}
	}
	return nil
}

// node returns a node by its name, which must be one of Listen's.
func (n *Network) node(name string) *Node {
	i := slices.IndexFunc(n.nodes, func(o Node) bool { return o.Name == name })
	return &n.nodes[i]
}

// A link is one direction between two nodes.
type link struct {
	mu   sync.Mutex
	open chan struct{} // guarded by mu; closed while the link works
	cut  bool          // guarded by mu
	free time.Time     // guarded by mu; see occupy
}

func newLink() *link {
	l := &link{open: make(chan struct{})}
	close(l.open)
	return l
}

func (l *link) set(cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case cut == l.cut:
		return
	case cut:
		l.open = make(chan struct{})
	default:
		close(l.open)
	}
	l.cut = cut
}

// works reports whether the link is whole.
func (l *link) works() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.cut
}

// wait returns when the link works, with an error if ctx ends before.
func (l *link) wait(ctx context.Context) error {
	l.mu.Lock()
	open := l.open
	l.mu.Unlock()
	select {
	case <-open:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

package memnet

import (
	"net/netip"
	"slices"
	"time"
)

// The values of [Fault.Network].
const (
	TCP = "tcp"
	UDP = "udp"
)

// A Direction selects what the client of a connection writes, or what its server writes. A datagram is a request.
type Direction int

// The zero Direction selects both.
const (
	Requests Direction = iota + 1
	Responses
)

// A Fault selects traffic, and says what happens to it. A selector that has its zero value selects all traffic.
type Fault struct {
	// From is the host that opens a connection or sends a datagram.
	From netip.Addr
	// To and Port are the address that is dialled or sent to.
	To   netip.Addr
	Port uint16
	// Network is TCP or UDP.
	Network   string
	Direction Direction
	// OpenOnly selects only the connections that are open when the fault is added.
	OpenOnly bool

	// Drop makes dials wait and loses datagrams. What is written to a connection arrives when the fault is removed.
	Drop bool
	// StallAbove is a size in bytes. A larger datagram is lost. A connection stalls at its first larger write until the
	// fault is removed, as on a path with too small an MTU.
	StallAbove int
	// Delay is added to the time that each write takes to arrive.
	Delay time.Duration
	// Jitter is the most that is added to Delay at random. It reorders datagrams, but not the writes of a connection.
	Jitter time.Duration
	// Loss is the share of packets that are lost, below 1. A connection sends a lost write again after 200 ms, and waits twice
	// as long after each further loss.
	Loss float64
}

// retransmit is TCP's shortest wait before it sends a segment again.
const retransmit = 200 * time.Millisecond

// A fault is a Fault that is in force.
type fault struct {
	Fault
	// lastConnection is the number of the newest connection when the fault was added.
	lastConnection int
}

// A flow is one direction of a connection, or the datagrams from a host to an address.
type flow struct {
	network  string
	client   netip.Addr
	server   netip.AddrPort
	response bool
	// connection numbers the connections from 1. It is 0 for a handshake and for datagrams.
	connection int
}

func (f flow) reversed() flow {
	f.response = !f.response
	return f
}

func (f *fault) selects(traffic flow) bool {
	wasOpen := traffic.connection != 0 && traffic.connection <= f.lastConnection
	direction := Requests
	if traffic.response {
		direction = Responses
	}
	return matches(f.From, traffic.client) && matches(f.To, traffic.server.Addr()) && matches(f.Port, traffic.server.Port()) &&
		matches(f.Network, traffic.network) && matches(f.Direction, direction) && matches(f.OpenOnly, wasOpen)
}

// matches reports whether a selector is unset or has the given value.
func matches[T comparable](selector, value T) bool {
	var unset T
	return selector == unset || selector == value
}

// Add puts faults in force until remove is called.
func (n *Network) Add(faults ...Fault) (remove func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var added []*fault
	for _, f := range faults {
		added = append(added, &fault{f, n.opened})
	}
	n.faults = append(n.faults, added...)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.faults = slices.DeleteFunc(n.faults, func(f *fault) bool { return slices.Contains(added, f) })
		for s := range n.streams {
			s.changed.Broadcast()
		}
	}
}

// Cut drops all traffic between a host and some others until remove is called.
func (n *Network) Cut(host netip.Addr, others ...netip.Addr) (remove func()) {
	var faults []Fault
	for _, other := range others {
		faults = append(faults, Fault{From: host, To: other, Drop: true}, Fault{From: other, To: host, Drop: true})
	}
	return n.Add(faults...)
}

// drops reports whether a fault drops all packets of a flow. The caller holds n.mu.
func (n *Network) drops(traffic flow) bool { return n.blocks(traffic, 0) }

// blocks reports whether a fault keeps a write of size bytes from arriving. The caller holds n.mu.
func (n *Network) blocks(traffic flow, size int) bool {
	return slices.ContainsFunc(n.faults, func(f *fault) bool {
		tooLarge := f.StallAbove > 0 && size > f.StallAbove
		return (f.Drop || tooLarge) && f.selects(traffic)
	})
}

// latency draws the time that a write takes to arrive. The caller holds n.mu.
func (n *Network) latency(traffic flow) time.Duration {
	total := Latency
	for _, f := range n.faults {
		if f.selects(traffic) {
			total += f.Delay + time.Duration(n.random.Int64N(int64(f.Jitter)+1))
		}
	}
	for wait := retransmit; traffic.network == TCP && n.loses(traffic); wait = min(2*wait, time.Minute) {
		total += wait
	}
	return total
}

// loses draws whether a packet is lost. The caller holds n.mu.
func (n *Network) loses(traffic flow) bool {
	return slices.ContainsFunc(n.faults, func(f *fault) bool {
		return f.Loss > 0 && f.selects(traffic) && n.random.Float64() < f.Loss
	})
}

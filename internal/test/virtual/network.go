package virtual

import (
	"net/netip"
	"slices"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/process"
)

// The ports of a node in virtual time.
const (
	GRPCPort   = 7070
	PeerPort   = 7071
	RegionPort = 7073
	GossipPort = 7946
)

// HostOf returns the IP address of a place in virtual time. Places count from 0.
func HostOf(place int) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 1, byte(place + 1)}) }

// Host returns the IP address of the machine in virtual time.
func (m *Machine) Host() netip.Addr { return HostOf(m.Place) }

// Address returns the address of a port at a place. On real sockets, each call returns another free port instead.
func (c *Cluster) Address(place int, port uint16) string {
	if bubble.Network() == nil {
		return process.Addr(c.t)
	}
	return netip.AddrPortFrom(HostOf(place), port).String()
}

// Cut drops all traffic between the machines of side and the rest of all, until mend is called. Callers still reach them.
func (c *Cluster) Cut(side, all []*Machine) (mend func()) {
	drop, rest := memnet.Fault{Drop: true}, Without(all, side...)
	return bubble.Network().Add(slices.Concat(Links(drop, side, rest), Links(drop, rest, side))...)
}

// Links returns a copy of a fault for the traffic from each of some machines to each of some others.
func Links(fault memnet.Fault, from, to []*Machine) (faults []memnet.Fault) {
	for _, a := range from {
		for _, b := range Without(to, a) {
			fault.From, fault.To = a.Host(), b.Host()
			faults = append(faults, fault)
		}
	}
	return faults
}

// Without returns a copy of all that lacks some machines.
func Without(all []*Machine, gone ...*Machine) []*Machine {
	return slices.DeleteFunc(slices.Clone(all), func(m *Machine) bool { return slices.Contains(gone, m) })
}

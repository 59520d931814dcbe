// Package advertise chooses the address at which other machines reach the listeners of a node that bind all addresses.
//
// It reads the machine's addresses and routes, and calls no other machine but a name server. The package keeps no state,
// so its functions are safe for concurrent use.
package advertise

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/membership/seeds"
)

// lookupTimeout bounds the lookups of all seeds together.
const lookupTimeout = 5 * time.Second

// ErrNoAddress is returned by [Choose] if the machine has no private address. A node with seeds takes any global address.
var ErrNoAddress = errors.New("this machine has no private address, and no route to an address of --join")

// A Node has the settings that the choice depends on.
type Node struct {
	// Gossip and Peer are the addresses that those listeners bind. The zero value stands for all addresses.
	Gossip, Peer netip.Addr
	// Seeds are the entries of --join.
	Seeds []string
	// Earlier is the address that had the route to the seeds before the node started over, if any. The seeds may list only ready
	// nodes, so it is kept unless they decide directly, or the machine has lost it.
	Earlier netip.Addr
}

// A Choice is the address to advertise.
type Choice struct {
	Addr netip.Addr
	// Reason tells an operator why the address was chosen.
	Reason string
	// Guessed is set if the machine has several addresses, and the node has seeds that did not decide between them.
	Guessed bool
	// Indirect is set if no seed is in a subnet of the machine. A default route leads to any address, also to a stale one, so
	// later seeds may decide otherwise.
	Indirect bool
}

// Choose returns the address that the node advertises on this machine.
func Choose(ctx context.Context, n Node) (Choice, error) {
	listed, err := netstack.InterfaceAddrs()
	if err != nil {
		return Choice{}, fmt.Errorf("list the addresses of this machine: %w", err)
	}
	var own []netip.Addr
	var subnets []netip.Prefix
	for _, a := range listed {
		prefix, err := netip.ParsePrefix(a.String())
		if err == nil && prefix.Addr().IsGlobalUnicast() {
			own, subnets = append(own, prefix.Addr()), append(subnets, prefix)
		}
	}
	choice, err := choose(n, own, func() ([]netip.Addr, bool) { return sources(ctx, n.Seeds, subnets) })
	return preferEarlier(choice, n.Earlier, own), err
}

// preferEarlier applies [Node.Earlier] to a choice.
func preferEarlier(c Choice, earlier netip.Addr, own []netip.Addr) Choice {
	if (c.Guessed || c.Indirect) && slices.Contains(own, earlier) {
		c.Addr, c.Reason = earlier, "it had the route to the seeds before this node started over"
	}
	return c
}

// choose applies the rule to the machine's own addresses, which exclude loopback and link-local ones. It calls
// sourcesToSeeds only if the result can matter, because a lookup delays the start.
func choose(n Node, own []netip.Addr, sourcesToSeeds func() (found []netip.Addr, indirect bool)) (Choice, error) {
	first := firstPrivate(own)
	switch {
	case n.Gossip.IsValid() && first.Is4():
		// Nodes of v0.8.0 and earlier start with these settings. They keep their address through an upgrade.
		return Choice{Addr: first, Reason: "it is the first private address"}, nil
	case n.Gossip.IsGlobalUnicast():
		return Choice{Addr: n.Gossip, Reason: "it is the address of --gossip-addr"}, nil
	case n.Peer.IsGlobalUnicast():
		return Choice{Addr: n.Peer, Reason: "it is the address of --peer-addr"}, nil
	case first.IsValid() && len(own) == 1:
		return Choice{Addr: first, Reason: "it is the only address"}, nil
	}
	routed, indirect := sourcesToSeeds()
	routed = slices.DeleteFunc(routed, func(a netip.Addr) bool { return !a.IsGlobalUnicast() })
	if len(routed) > 0 {
		best := firstPrivate(routed)
		if !best.IsValid() {
			best = routed[0]
		}
		return Choice{Addr: best, Reason: "it has the route to the seeds", Indirect: indirect && len(own) > 1}, nil
	}
	if first.IsValid() {
		return Choice{Addr: first, Reason: "it is the first private address, and no route to a seed is known", Guessed: len(n.Seeds) > 0}, nil
	}
	if len(own) > 0 && len(n.Seeds) > 0 { // such as a pod in 100.64.0.0/10, whose name lists only ready pods
		return Choice{Addr: own[0], Reason: "it is the first address, and no route to a seed is known", Guessed: len(own) > 1}, nil
	}
	return Choice{}, ErrNoAddress
}

// firstPrivate returns the first private IPv4 address, else the first private IPv6 address, else the zero address.
func firstPrivate(addrs []netip.Addr) (first netip.Addr) {
	for _, a := range addrs {
		switch {
		case a.IsPrivate() && a.Is4():
			return a
		case a.IsPrivate() && !first.IsValid():
			first = a
		}
	}
	return first
}

// sources returns the addresses from which this machine would dial the seeds. It leaves out a seed that does not resolve
// or has no route. Gossip reports those when it tries to join. If some seeds are in the machine's subnets, only they count.
func sources(ctx context.Context, entries []string, subnets []netip.Prefix) (found []netip.Addr, indirect bool) {
	var direct []netip.Addr
	lookups, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	for _, seed := range entries {
		addrs, _ := seeds.Lookup(lookups, net.DefaultResolver, seed)
		for _, addr := range addrs {
			// Connecting a UDP socket makes the system choose a route, and sends nothing.
			conn, err := netstack.Dial(ctx, "udp", addr)
			if err != nil {
				continue
			}
			from, to := ipOf(conn.LocalAddr()), ipOf(conn.RemoteAddr())
			found = append(found, from)
			if slices.ContainsFunc(subnets, func(p netip.Prefix) bool { return p.Addr() == from && p.Contains(to) }) {
				direct = append(direct, from)
			}
			_ = conn.Close() // nothing was written
		}
	}
	if len(direct) > 0 {
		return direct, false
	}
	return found, true
}

func ipOf(udp net.Addr) netip.Addr { return udp.(*net.UDPAddr).AddrPort().Addr().Unmap() }

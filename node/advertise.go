package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/membership/advertise"
	"github.com/weir-io/weir/internal/membership/stateless"
	"github.com/weir-io/weir/ring"
)

// chooseAgainEvery is the time between two lookups of a stateless node that has guessed its address.
const chooseAgainEvery = 500 * time.Millisecond

// advertise chooses the host for the listeners that bind all addresses, and sets the addresses that others dial in self.
func (n *instance) advertise(ctx context.Context, self *ring.Member) error {
	n.host = n.cfg.Advertise
	bound := []string{n.cfg.GossipAddr, n.addr.Peer, n.addr.GRPC, n.addr.HTTP}
	if n.host == "" && slices.ContainsFunc(bound, isWildcard) {
		node := advertise.Node{Gossip: boundIP(n.cfg.GossipAddr), Peer: boundIP(n.addr.Peer), Seeds: n.cfg.Join}
		if n.kept != nil {
			node.Earlier = n.kept.routedHost
		}
		choice, err := advertise.Choose(ctx, node)
		if err != nil {
			return fmt.Errorf("a listener binds every address, but %w: give --advertise with the host that others dial", err)
		}
		n.host, n.choice = choice.Addr.String(), choice
		const chosen = "chose the address to advertise; set --advertise to use another"
		if choice.Guessed {
			n.log.Warn(chosen, "host", n.host, "reason", choice.Reason, condition.Event)
		} else {
			n.log.Info(chosen, "host", n.host, "reason", choice.Reason)
		}
	}
	self.PeerAddr, self.GRPCAddr, self.HTTPAddr = n.advertised(n.addr.Peer), n.advertised(n.addr.GRPC), n.advertised(n.addr.HTTP)
	return nil
}

// guessedHost returns the address that this stateless node has guessed or chosen by an indirect route, else the zero address.
func (n *instance) guessedHost() netip.Addr {
	switch own := n.cfg.InProcess; {
	case n.kept == nil || n.cfg.Advertise != "":
		return netip.Addr{}
	case own != nil && own.GuessedHost.IsValid() && own.GuessedHost == boundIP(n.cfg.GossipAddr):
		return own.GuessedHost
	case n.choice.Guessed || n.choice.Indirect:
		return n.choice.Addr
	}
	return netip.Addr{}
}

// correctGuess chooses the address again until the seeds decide. If they decide against the guess while the node is the only
// member, the node starts over with their address. An indirect route never replaces one that the node has seen, or the order of a
// DNS response could make the node start over again and again.
func (n *instance) correctGuess(ctx context.Context, guess netip.Addr) {
	hasRoute := n.choice.Indirect || guess == n.kept.routedHost
	for await.Sleep(ctx, chooseAgainEvery) == nil {
		choice, err := advertise.Choose(ctx, advertise.Node{Seeds: n.cfg.Join})
		if err != nil || choice.Guessed {
			continue
		}
		isAlone := len(n.member.Cluster.Table().Members) <= 1
		keepsGuess := choice.Addr == guess || (choice.Indirect && hasRoute)
		if keepsGuess && choice.Indirect && isAlone {
			hasRoute = true
			continue
		}
		n.choice = choice // for the next instance
		switch {
		case keepsGuess:
			n.choice = advertise.Choice{Addr: guess}
		case isAlone:
			hooks := n.statelessHooks()
			hooks.StartOver(stateless.Restart{Reason: stateless.Address, Served: hooks.Serves()})
		default:
			n.log.Warn("this node keeps a guessed address, although another has the route to the seeds: restart it if other nodes cannot dial it",
				"host", guess, "routed", choice.Addr, condition.UntilRestart, condition.Note)
		}
		return
	}
}

// keepChoice passes an address that was no guess on to the next instance. Listeners that were bound to a guess move to it.
func (n *instance) keepChoice(next *Config) {
	if !n.choice.Addr.IsValid() || n.choice.Guessed {
		return
	}
	n.kept.routedHost = n.choice.Addr
	if own := next.InProcess; own != nil && own.GuessedHost.IsValid() {
		for _, addr := range []*string{&next.GossipAddr, &next.PeerAddr} {
			if bound, err := netip.ParseAddrPort(*addr); err == nil && bound.Addr() == own.GuessedHost {
				*addr = netip.AddrPortFrom(n.choice.Addr, bound.Port()).String()
			}
		}
		if n.guessedHost() == own.GuessedHost { // the seeds may still decide for a third address
			moved := *own
			moved.GuessedHost, next.InProcess = n.choice.Addr, &moved
		}
	}
}

// advertised returns the host:port that others dial for a listener. It returns "" for a listener that is off or on a Unix
// socket.
func (n *instance) advertised(bound string) string {
	host, port, err := net.SplitHostPort(bound)
	_, isSocket := listen.Socket(bound)
	if isSocket || err != nil {
		return ""
	}
	return net.JoinHostPort(cmp.Or(n.advertisedHost(bound), host), port)
}

// advertisedHost returns the host that others dial for a listener, or "" if they dial the one that it binds.
func (n *instance) advertisedHost(bound string) string {
	if isWildcard(bound) {
		return n.host
	}
	return n.cfg.Advertise
}

// isWildcard reports whether a listener binds all addresses of the machine.
func isWildcard(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
}

// boundIP returns the one address that a listener binds. It returns the zero address for a wildcard, and for a name that
// does not resolve, which fails when it is bound.
func boundIP(addr string) netip.Addr {
	at, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil || bindsAll(at) {
		return netip.Addr{}
	}
	return at.AddrPort().Addr().Unmap()
}

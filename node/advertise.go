package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/weir-io/weir/internal/base/advertise"
	"github.com/weir-io/weir/internal/base/trouble"
	"github.com/weir-io/weir/listen"
	"github.com/weir-io/weir/ring"
)

// advertise chooses the host for the listeners that bind all addresses, and sets the addresses that others dial in self.
func (n *instance) advertise(ctx context.Context, self *ring.Member) error {
	n.host = n.cfg.Advertise
	bound := []string{n.cfg.GossipAddr, n.addr.Peer, n.addr.GRPC, n.addr.HTTP}
	if n.host == "" && slices.ContainsFunc(bound, isWildcard) {
		choice, err := advertise.Choose(ctx, advertise.Node{
			Gossip: boundIP(n.cfg.GossipAddr), Peer: boundIP(n.addr.Peer), Seeds: n.cfg.Join,
		})
		if err != nil {
			return fmt.Errorf("a listener binds every address, but %w: give --advertise with the host that others dial", err)
		}
		n.host = choice.Addr.String()
		const chosen = "chose the address to advertise; set --advertise to use another"
		if choice.Guessed {
			n.log.Warn(chosen, "host", n.host, "reason", choice.Reason, trouble.Event)
		} else {
			n.log.Info(chosen, "host", n.host, "reason", choice.Reason)
		}
	}
	self.PeerAddr, self.GRPCAddr, self.HTTPAddr = n.advertised(n.addr.Peer), n.advertised(n.addr.GRPC), n.advertised(n.addr.HTTP)
	return nil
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

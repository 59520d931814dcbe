package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"syscall"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/socket"
	"github.com/weir-io/weir/internal/dashboard"
	"github.com/weir-io/weir/ring"
)

// Addresses are where a node's listeners are bound, each as host:port; those of clients may be
// unix:PATH.
type Addresses struct {
	GRPC, Peer, HTTP, Gossip string
	RESP                     string // "" = off
	Debug                    string // "" = off
	Region                   string // "" = off
}

// listeners are the bound sockets of a node, apart from those of gossip and profiles.
type listeners struct {
	grpc, http net.Listener
	resp       net.Listener // nil if the Redis protocol is off
	regions    net.Listener // nil without RegionAddr
	peers      *peer.Listener
	identity   *peer.Identity // what the node tells its peers about itself
}

// close closes the sockets of a node that has failed to start, and so has served nobody.
func (l *listeners) close() {
	for _, clients := range []net.Listener{l.grpc, l.http, l.resp, l.regions} {
		if clients != nil {
			_ = clients.Close()
		}
	}
	if l.peers != nil {
		_ = l.peers.Close()
	}
}

// bind binds the listeners of clients and peers.
func (n *instance) bind(l *listeners, self ring.Member) (err error) {
	n.openConnections()
	if n.cfg.GRPCAddr != "" {
		if l.grpc, err = n.bindClients("grpc-addr", n.cfg.GRPCAddr, grpcConnectionBytes); err != nil {
			return err
		}
		n.addr.GRPC = listen.Addr(l.grpc)
	}
	if n.cfg.HTTPAddr != "" {
		if l.http, err = n.bindClients("http-addr", n.cfg.HTTPAddr, httpConnectionBytes); err != nil {
			return err
		}
		n.addr.HTTP = listen.Addr(l.http)
	}
	l.identity = &peer.Identity{
		Process: event.Process{ID: self.ID, Boot: self.Boot}, TLS: n.security.Certs,
		Logger: slog.New(collapse.New(n.log.Handler(), "peer", "reason")),
	}
	if l.peers, err = peer.Bind(n.cfg.PeerAddr, l.identity); err != nil {
		return taken("peer-addr", n.cfg.PeerAddr, err)
	}
	n.addr.Peer = l.peers.Addr().String()
	if n.cfg.RESPAddr != "" {
		if l.resp, err = n.bindClients("resp-addr", n.cfg.RESPAddr, respConnectionBytes); err != nil {
			return err
		}
		n.addr.RESP = listen.Addr(l.resp)
	}
	if n.cfg.RegionAddr != "" {
		if l.regions, err = listen.Listen(n.cfg.RegionAddr); err != nil {
			return taken("region-addr", n.cfg.RegionAddr, err)
		}
		n.addr.Region = listen.Addr(l.regions)
	}
	return nil
}

// bindClients binds a listener of clients and, if it cannot, names the flag to change.
func (n *instance) bindClients(flag, addr string, connectionBytes int64) (net.Listener, error) {
	l, err := listen.Listen(addr)
	if err != nil {
		return nil, taken(flag, addr, err)
	}
	return n.connections.Listen(socket.Listener(l), connectionBytes), nil
}

// taken says which flag to change if an address cannot be bound.
func taken(flag, addr string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("--%s: %s is taken by another process: stop it or give another address", flag, addr)
	}
	return fmt.Errorf("--%s: listen on %s: %w", flag, addr, err)
}

// hostID makes a node id of the host name.
func hostID() (string, error) {
	name, err := netstack.Hostname()
	if err != nil {
		return "", fmt.Errorf("name the node after its host: %w: give --node-id", err)
	}
	name = strings.ReplaceAll(name, "#", "-")
	if err := validID(name); err != nil || name == "" {
		return "", fmt.Errorf("the host name %q cannot be a node id: give --node-id", name)
	}
	return name, nil
}

// dashboard is [Node.Dashboard].
func (n *instance) dashboard() string {
	at := n.addr.HTTP
	host, port, err := net.SplitHostPort(at)
	if _, socket := listen.Socket(at); socket || err != nil {
		return ""
	}
	if net.ParseIP(host).IsUnspecified() {
		host = n.host
	}
	u := url.URL{Scheme: "http", Host: net.JoinHostPort(host, port), Path: dashboard.Path}
	if n.security.Certs.ServesClients() {
		u.Scheme = "https"
	}
	return u.String()
}

package transport

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/loopback"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
	"github.com/weir-io/weir/internal/base/socket"
)

const (
	// maxBackoff lies between two attempts to connect to a node that is away. A node
	// that restarts should be found again within about a second.
	maxBackoff = time.Second

	// receiveWindow is how many bytes a node may send before the client has read them.
	receiveWindow = 4 << 20
)

func isSocket(addr string) bool {
	return strings.HasPrefix(addr, "unix:") || strings.HasPrefix(addr, "unix-abstract:")
}

// IsLocal reports whether an address is a unix socket or on loopback.
func IsLocal(addr string) bool {
	host, _, err := net.SplitHostPort(strings.TrimPrefix(strings.TrimPrefix(addr, dnsScheme), "passthrough:///"))
	return isSocket(addr) || err == nil && (host == "" || loopback.Host(strings.ToLower(host)))
}

// connect returns the node at an endpoint. Its connection is made by the first call.
func (cfg *Config) connect(at endpoint) (*node, error) {
	var link *tlsLink
	transport := insecure.NewCredentials()
	if cfg.TLS != nil && !isSocket(at.addr) {
		link = &tlsLink{TransportCredentials: credentials.NewTLS(nil), config: cfg.TLS, name: at.name}
		transport = link
	}
	own := []grpc.DialOption{grpc.WithTransportCredentials(transport)}
	if cfg.Key != nil {
		own = append(own, grpc.WithPerRPCCredentials(bearer{cfg.Key, !cfg.PlaintextKey && !IsLocal(at.addr)}))
	}
	if len(cfg.GRPC) == 0 && isHostAndPort(at.addr) { // some options of gRPC work only on a *net.TCPConn
		own = append(own, grpc.WithContextDialer(dialDirect))
	}
	target := at.addr
	if at.authority != "" { // grpc.WithAuthority would conflict with a server name in the program's own credentials
		fixed := manual.NewBuilderWithScheme("weir")
		fixed.InitialState(resolver.State{Addresses: []resolver.Address{{Addr: at.addr}}})
		target, own = "weir:///"+at.authority, append(own, grpc.WithResolvers(fixed))
	}
	conn, err := grpcdial.NewClient(target, slices.Concat(own, commonOptions(), cfg.GRPC)...)
	if err != nil {
		return nil, err
	}
	n := newNode(at.addr, conn)
	n.link, n.stream.key = link, cfg.Key
	return n, nil
}

// isHostAndPort reports whether an address is one of TCP. A resolver of gRPC may turn any other into a Unix socket.
func isHostAndPort(addr string) bool { return !isSocket(addr) && !strings.Contains(addr, "/") }

func dialDirect(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := netstack.Dial(ctx, "tcp", addr)
	return socket.Direct(conn), err
}

// commonOptions returns the options of every connection.
func commonOptions() []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithNoProxy(),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(), // another attempt is another address
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: maxBackoff},
			MinConnectTimeout: maxBackoff,
		}),
		// Fixed windows turn off gRPC's estimate of the bandwidth, which sends a ping after most responses.
		grpc.WithStaticStreamWindowSize(receiveWindow), grpc.WithStaticConnWindowSize(receiveWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(bounds.MaxAnswer)),
	}
}

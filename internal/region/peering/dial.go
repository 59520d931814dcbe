package peering

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
)

const (
	// reachTime is how long a join tries the addresses of one side.
	reachTime = 4 * time.Second
	// retryTime is the first pause before an address is tried again.
	retryTime = 100 * time.Millisecond
)

// Dial returns a connection to one address of a peer, which is made with the first call. The caller closes it.
func (p *Peering) Dial(peer Peer, address string) (*grpc.ClientConn, error) {
	return grpcdial.NewClient("passthrough:///"+address, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(credentials.NewTLS(p.clientTLS(peer))),
		grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window), grpc.WithMaxHeaderListSize(maxHeaders),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingTime, Timeout: pingTime}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: retryTime, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: handshakeTime,
		}))
}

func peerOf(m *weirv1.RegionPeer) Peer {
	return Peer{Name: m.GetName(), Addresses: m.GetAddresses(), key: string(m.GetPublicKey())}
}

// reach returns an error unless the region answers with its key at each of its addresses.
func (p *Peering) reach(ctx context.Context, peer Peer) error {
	ctx, cancel := context.WithTimeout(ctx, reachTime)
	defer cancel()
	errs := make([]error, len(peer.Addresses))
	var all sync.WaitGroup
	for i, address := range peer.Addresses {
		all.Go(func() { errs[i] = p.handshake(ctx, peer, address) })
	}
	all.Wait()
	for i, err := range errs {
		if err != nil {
			return conflict("region %s cannot reach region %s at %s (%v): each --address must lead to the --region-addr of "+
				"a running node of that region", p.Self(), peer.Name, peer.Addresses[i], err)
		}
	}
	return nil
}

// handshake tries again while only TLS fails, because a node may not have applied its region's new key yet.
func (p *Peering) handshake(ctx context.Context, peer Peer, address string) error {
	config := p.clientTLS(peer)
	config.ServerName, _, _ = net.SplitHostPort(address) // gRPC sends it too, and a load balancer may route by it
	var first error
	for {
		conn, err := netstack.Dial(ctx, "tcp", address)
		if err != nil {
			return cmp.Or(first, err)
		}
		err = tls.Client(conn, config).HandshakeContext(ctx)
		_ = conn.Close() // no data was sent
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
		if await.Sleep(ctx, retryTime) != nil {
			return first
		}
	}
}

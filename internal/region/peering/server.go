package peering

import (
	"context"
	"errors"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/weir-io/weir/internal/base/listen"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The bounds of connections between regions.
const (
	window         = 4 << 20 // bytes in flight, of a stream and of a connection
	maxMessage     = 1 << 20 // bytes
	maxHeaders     = 8 << 10 // bytes
	maxConnections = 1024
	maxStreams     = 128 // of one connection
	maxRedeeming   = 8   // calls at once; only these read messages of unknown callers

	handshakeTime = 5 * time.Second
	redeemTime    = 12 * time.Second
	pingTime      = 10 * time.Second // of silence before a ping, and for its answer
	idleTime      = 30 * time.Second // a connection without calls is then closed
)

// A Server answers on region_addr. Only peers can call the services that are registered on it.
type Server struct {
	*grpc.Server
	peering   *Peering
	redeeming chan struct{} // holds a token for each call of Redeem
}

// NewServer returns a server that redeems the invitations of p. Its Stop waits for all handlers.
func NewServer(p *Peering) *Server {
	s := &Server{peering: p, redeeming: make(chan struct{}, maxRedeeming)}
	s.Server = grpc.NewServer(
		grpc.Creds(credentials.NewTLS(p.serverTLS())), grpc.ConnectionTimeout(handshakeTime), grpc.InTapHandle(s.admit),
		grpc.StaticStreamWindowSize(window), grpc.StaticConnWindowSize(window),
		grpc.MaxRecvMsgSize(maxMessage), grpc.MaxHeaderListSize(maxHeaders),
		grpc.MaxConcurrentStreams(maxStreams), grpc.WaitForHandlers(true),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: idleTime, Time: pingTime, Timeout: pingTime}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingTime / 2, PermitWithoutStream: true}),
	)
	weirv1.RegisterRegionInvitationsServer(s, invitations{Peering: p})
	return s
}

// Serve answers until Stop, and then returns nil. It closes l.
func (s *Server) Serve(l net.Listener) error {
	if err := s.Server.Serve(listen.Limit(l, maxConnections)); !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// admit decides on a call before any of its messages is read.
func (s *Server) admit(ctx context.Context, call *tap.Info) (context.Context, error) {
	if call.FullMethodName != weirv1.RegionInvitations_Redeem_FullMethodName {
		_, err := s.peering.Caller(ctx)
		return ctx, err
	}
	select {
	case s.redeeming <- struct{}{}:
	default:
		return ctx, status.Error(codes.ResourceExhausted, "too many regions are joining at once: try again")
	}
	ctx, cancel := context.WithTimeout(ctx, redeemTime)
	context.AfterFunc(ctx, func() {
		cancel()
		<-s.redeeming
	})
	return ctx, nil
}

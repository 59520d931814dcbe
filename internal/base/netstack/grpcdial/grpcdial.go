// Package grpcdial connects gRPC clients through package netstack. It is a package of its own, so that the other users of
// netstack do not link gRPC. Its functions are safe for concurrent use.
package grpcdial

import (
	"context"
	"net"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/base/netstack"
)

// Option is [netstack.Dialer] as an option of gRPC. On the system's network it changes nothing, so that gRPC still dials
// Unix sockets by itself.
func Option() grpc.DialOption {
	if !netstack.Replaced() {
		return grpc.EmptyDialOption{}
	}
	return grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		return netstack.Dial(ctx, "tcp", addr)
	})
}

// NewClient is [grpc.NewClient] with [Option].
func NewClient(target string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient(target, append([]grpc.DialOption{Option()}, options...)...)
}

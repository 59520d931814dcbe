package peer

import (
	"context"
	"net"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// Credentials returns those of a gRPC server on [Listener.GRPC]. They tell [Certified] whose connection a call came by;
// TLS itself lies beneath the greeting, out of gRPC's sight.
func Credentials() credentials.TransportCredentials {
	return greetedCredentials{insecure.NewCredentials()}
}

type greetedCredentials struct {
	credentials.TransportCredentials
}

// ServerHandshake hands the certified id of a connection on to its calls.
func (greetedCredentials) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c, certifiedID(c.(*greeted).certified), nil
}

// Clone returns c, which never changes.
func (c greetedCredentials) Clone() credentials.TransportCredentials { return c }

type certifiedID string

// AuthType names the kind of this credentials.AuthInfo.
func (certifiedID) AuthType() string { return "weir-peer" }

// Certified returns the id in the certificate of the node that made a call, "" without TLS.
func Certified(ctx context.Context) string {
	var id certifiedID
	if p, ok := grpcpeer.FromContext(ctx); ok {
		id, _ = p.AuthInfo.(certifiedID)
	}
	return string(id)
}

// CheckSender returns PERMISSION_DENIED if a call came with the certificate of another node than the one that it names
// as its sender.
func CheckSender(ctx context.Context, named string) error {
	if err := checkName(named, Certified(ctx)); err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return nil
}

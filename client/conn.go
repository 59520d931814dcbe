package client

import (
	"context"

	"google.golang.org/grpc"
)

// Conn returns the client as a connection for generated stubs, so that all calls of the
// protocol can be made with its addresses, time limits and errors:
//
//	members, err := weirv1.NewAdminClient(c.Conn()).ListMembers(ctx, &weirv1.ListMembersRequest{})
//
// A call goes to one node as [Client.Check] does, and to the next if that one is
// UNAVAILABLE. A change of policies may then be made twice; with if_version set, the second
// attempt is refused. A stream stays at the node where it began.
func (c *Client) Conn() grpc.ClientConnInterface { return (*stubConn)(c) }

type stubConn Client

// Invoke makes a unary call.
func (c *stubConn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	return c.nodes.Do(ctx, method, func(ctx context.Context, conn *grpc.ClientConn) error {
		return conn.Invoke(ctx, method, args, reply, opts...)
	})
}

// NewStream begins a stream at the node that answered last. It lives as long as ctx.
func (c *stubConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.nodes.NewStream(ctx, desc, method, opts...)
}

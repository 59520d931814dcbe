// Package inprocess connects a client to a node in the same process, so that neither package imports the other.
//
// A [Link] is safe for concurrent use. The package starts no goroutine.
package inprocess

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// Target is the address to give to a client that has a [Link].
	Target = "passthrough:///in-process"
	// Network is the network of both addresses of a connection from [Link.Dial].
	Network = "bufconn"
	// bufferBytes is the size of each direction of such a connection.
	bufferBytes = 64 << 10
)

// Options has the settings of a node that runs inside another program.
type Options struct {
	// Link is attached to each instance of the node.
	Link *Link
	// Policies is the text of policy documents. A stateless node follows it as it follows files.
	Policies string
	// Domain, unless it is empty, keeps the node from being ready while its cluster has no document for that domain.
	// Files without one count as invalid, so the node keeps the earlier policies.
	Domain string
	// Attributes, unless it is nil, has all attributes of the program's checks. The node warns of policies that name others.
	Attributes []string
	// BodyAttributes are those of Attributes that only checks of BodyRoutes have. The node warns of policies that need them elsewhere.
	BodyAttributes, BodyRoutes []string
	// NoAddress, unless it is empty, says why the program does not know the addresses of its clients. Files that use them are invalid.
	NoAddress string
	// Notes, unless it is nil, returns what the doctor says of the program. Any goroutine may call it.
	Notes func() []Note
	// GossipKey replaces the file of gossip keys, unless it is nil.
	GossipKey *[32]byte
	// GuessedHost is set if the gossip and peer addresses have this host only because no seed resolved to an address of the machine's
	// subnets. The node then moves them once the seeds decide for another address.
	GuessedHost netip.Addr
}

// A Note is a state of the program that the doctor prints without failing.
type Note struct {
	Message, Details string
	Since            time.Time
}

// An IntoFunc decides a check in the caller's goroutine, writes the verdict to an empty response, and keeps neither message.
// Its errors have a gRPC status. Unavailable means that the check took no hits.
type IntoFunc func(context.Context, *weirv1.CheckRequest, *weirv1.CheckResponse) error

// A Fallback enforces a stateless node's policies in this process alone, for the checks that get no verdict from the node.
// Its permits and reservations mean nothing to a node.
type Fallback interface {
	// Check returns a response for each request. With together, all take their hits or none does.
	Check(requests []*weirv1.CheckRequest, together bool) []*weirv1.CheckResponse
	Release(permit []byte) (wasHeld bool)
	// Renew returns for how long the permit is held now, which is 0 if it is not.
	Renew(permit []byte) time.Duration
	// Settle replaces the estimate of a reservation by its costs, unless those are invalid.
	Settle(reservation []byte, costs map[string]float64)
}

// A Link leads to the current instance of a node. It is a dial option so that it can be passed to client.WithGRPC.
type Link struct {
	grpc.EmptyDialOption
	// Fallback is set by the start of a stateless node, before a client gets the link. It is nil for other nodes.
	Fallback Fallback
	// OnlyFallback keeps the mode local of the client from remembering verdicts, which takes a lock that all callers share.
	OnlyFallback bool

	current atomic.Pointer[endpoint]
}

type endpoint struct {
	check    IntoFunc
	listener *bufconn.Listener
}

var errNoNode = status.Error(codes.Unavailable, "the node of this process has not started")

// AttachInto makes the link lead to a new instance, which must serve gRPC on the returned listener.
func (l *Link) AttachInto(check IntoFunc) net.Listener {
	e := &endpoint{check, bufconn.Listen(bufferBytes)}
	l.current.Store(e)
	return e.listener
}

// CheckInto is the [IntoFunc] of the current instance.
func (l *Link) CheckInto(ctx context.Context, r *weirv1.CheckRequest, response *weirv1.CheckResponse) error {
	e := l.current.Load()
	if e == nil {
		return errNoNode
	}
	return e.check(ctx, r, response)
}

// Dial opens a connection in memory to the gRPC server of the current instance.
func (l *Link) Dial(ctx context.Context, _ string) (net.Conn, error) {
	e := l.current.Load()
	if e == nil {
		return nil, errNoNode
	}
	return e.listener.DialContext(ctx)
}

package transport

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// leastSilence is how long a node must have said nothing at all to be passed over. A
	// shorter silence may be this process's own.
	leastSilence = 100 * time.Millisecond

	// probeEvery lies between two questions whether a silent node is back, and probeTime is
	// how long one may take.
	probeEvery = 100 * time.Millisecond
	probeTime  = time.Second
)

// A node is one address and its connection.
type node struct {
	addr   string
	given  int // see endpoint
	conn   *grpc.ClientConn
	stream stream

	link    *tlsLink                  // nil without TLS
	renewed atomic.Pointer[time.Time] // when a refusal last made the client look for a newer credential

	// silent is the node's breaker. It is set when a call got no answer and the node said
	// nothing to any other call meanwhile. Calls pass the node over until it answers a
	// probe, so that a frozen node costs the calls of one moment some time, and no more.
	silent atomic.Bool

	// unreachable is set from the first call that cannot reach the node until a call succeeds there.
	unreachable atomic.Bool
	// retiredAt is when the node left the pool's list. It is guarded by the pool's mu.
	retiredAt time.Time

	pausedUntil atomic.Pointer[time.Time] // see backOff

	// While the node may be cut off from the cluster: the latest request whose verdict said so, and the node that
	// takes its calls, if one does. See compare.
	degraded atomic.Pointer[weirv1.CheckRequest]
	detour   atomic.Pointer[node]

	// identity is nil while no hint may choose the node.
	identity atomic.Pointer[identity]
	// identifying is set while keepIdentity runs, which alone uses suspension.
	identifying atomic.Bool
	suspension  time.Duration

	// The client does not move to the node before heldUntil, which is hold after its last move there. Only rebalance uses them.
	heldUntil time.Time
	hold      time.Duration
}

func newNode(addr string, conn *grpc.ClientConn) *node {
	n := &node{addr: addr, conn: conn}
	n.stream.conn, n.stream.wake = conn, make(chan struct{}, 1)
	return n
}

// pass opens the breaker: no call begins at the node until a probe is answered.
func (n *node) pass(life *Life) {
	if !n.silent.CompareAndSwap(false, true) {
		return
	}
	n.stream.giveUp(status.Error(codes.Unavailable, "the node does not respond"))
	life.Go(func(ctx context.Context) {
		pause := time.NewTimer(0)
		defer pause.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-pause.C:
			}
			if n.answers(ctx) {
				n.silent.Store(false)
				return
			}
			if n.conn.GetState() == connectivity.Shutdown { // the address has left its name
				return
			}
			pause.Reset(probeEvery)
		}
	})
}

// answers reports whether the node answers a probe, whatever it says.
func (n *node) answers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	_, err := healthv1.NewHealthClient(n.conn).Check(ctx, &healthv1.HealthCheckRequest{})
	code := status.Code(err)
	return code != codes.DeadlineExceeded && code != codes.Unavailable && code != codes.Canceled
}

// connect waits until the connection can be used, for at most half of the time that is
// left: the other addresses need the rest. Its errors are statuses.
func (n *node) connect(ctx context.Context) error {
	state := n.conn.GetState()
	if state == connectivity.Ready {
		return nil
	}
	deadline, _ := ctx.Deadline() // do has set one
	wait, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	for {
		switch state {
		case connectivity.Ready, connectivity.TransientFailure, connectivity.Shutdown:
			return nil // a call succeeds, or fails at once and says why
		case connectivity.Idle:
			n.conn.Connect()
		}
		if !n.conn.WaitForStateChange(wait, state) {
			return status.Error(codes.Unavailable, "no connection within half of the time left")
		}
		state = n.conn.GetState()
	}
}

// ready is connect for a call that must not be made twice. Its error says that nothing was sent.
func (n *node) ready(ctx context.Context) error {
	if err := n.connect(ctx); err != nil {
		return err
	}
	if n.conn.GetState() != connectivity.Ready {
		return status.Error(codes.Unavailable, "not connected"+n.link.failure())
	}
	return nil
}

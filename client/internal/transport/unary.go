package transport

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// lateTime is how long a unary call waits for the late answer to a reservation or a turn.
const lateTime = 10 * time.Minute

// askUnary sends an attempt in a call of its own, which interceptors see with the values of the caller's context. The
// call of a reservation or a turn goes on after ctx has ended.
func (c *Client) askUnary(ctx context.Context, a *attempt) {
	detached := a.request.GetReserve() || a.request.GetMaxWait() > 0
	if detached {
		ctx = context.WithoutCancel(ctx) // a deadline would replace the node's own
	}
	call, cancel := context.WithCancel(ctx)
	if !detached {
		a.cancel = cancel
	}
	a.sent.Store(true)
	running := c.life.Go(func(life context.Context) {
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		if detached {
			defer time.AfterFunc(lateTime, cancel).Stop()
		}
		var trailer metadata.MD
		var reached peer.Peer
		resp, err := weirv1.NewLimiterClient(a.node.conn).Check(call, a.request, grpc.Trailer(&trailer), grpc.Peer(&reached))
		if err == nil {
			a.node.stream.hear()
		} else if undecided(trailer) || (reached.Addr == nil && !a.countsEachTime()) {
			a.sent.Store(false)
		}
		a.deliver(answer{response: resp, err: err})
	})
	if !running {
		cancel()
		a.sent.Store(false)
		a.deliver(answer{err: ErrClosed})
	}
}

// undecided reports whether a node has said that it did not decide a check. A code alone does not tell, since
// a broken connection or a proxy gives the same.
func undecided(trailer metadata.MD) bool { return len(trailer.Get(weirv1.UndecidedTrailer)) > 0 }

package transport

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/errreason"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// overloadPause is the mean time for which no new call goes to a node that has refused one for overload.
const overloadPause = 100 * time.Millisecond

// errPaused is the error of a call that has too little time to wait for the end of that pause.
var errPaused = ItemError(&weirv1.ItemError{
	Code: int32(codes.Unavailable), Reason: errreason.Overloaded, Message: "overloaded: the node has just refused a call; retry in 100 ms",
})

// Overloaded reports whether a node has refused a call for overload. Such a call has taken no hits.
func Overloaded(err error) bool {
	return status.Code(err) == codes.Unavailable && reasonOf(err) == errreason.Overloaded
}

// backOff starts a pause of the node, and reports false if one is running already.
func (n *node) backOff() bool {
	old, now := n.pausedUntil.Load(), time.Now()
	if old != nil && now.Before(*old) {
		return false
	}
	return n.pausedUntil.CompareAndSwap(old, new(now.Add(overloadPause/2+rand.N(overloadPause))))
}

// paused returns how long the node's pause lasts yet.
func (n *node) paused() time.Duration {
	if until := n.pausedUntil.Load(); until != nil {
		return max(time.Until(*until), 0)
	}
	return 0
}

// unpaused returns the first place from first on whose node has no pause, or first if there is none.
func unpaused(nodes []*node, first int) int {
	for i := range nodes {
		if n := nodes[(first+i)%len(nodes)]; n.paused() == 0 && (i == 0 || !n.silent.Load()) {
			return (first + i) % len(nodes)
		}
	}
	return first
}

// awaitPause waits until the node's pause has ended. It reports false at once if that would take more than half of the
// call's time.
func (n *node) awaitPause(ctx context.Context) bool {
	left := n.paused()
	if left == 0 {
		return true
	}
	left += rand.N(overloadPause / 4) // the calls that waited do not all arrive together
	deadline, _ := ctx.Deadline()     // do has set one
	if left > time.Until(deadline)/2 {
		return false
	}
	_ = await.Sleep(ctx, left) // the call reports the end of ctx
	return true
}

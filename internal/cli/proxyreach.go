package cli

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// reachEvery is the pause between two probes of the nodes, and the deadline of each.
const reachEvery = 2 * time.Second

// A nodeReach knows whether any node answers the proxy, also while the proxy has no requests.
type nodeReach struct {
	conn   grpc.ClientConnInterface
	domain string
	last   atomic.Pointer[error] // the outcome of the last probe; nil before the first has ended
}

// err returns why no node answers, or nil if one does.
func (r *nodeReach) err() error {
	if last := r.last.Load(); last != nil {
		return *last
	}
	return errors.New("the first probe has not ended")
}

// run probes until ctx ends.
func (r *nodeReach) run(ctx context.Context) {
	for {
		r.last.Store(new(r.probe(ctx)))
		if await.Sleep(ctx, reachEvery) != nil {
			return
		}
	}
}

// probe reports a signal without a name. A node calls that invalid only after it has accepted the credential, the role
// and the domain, as for a check. Unlike a check, it shows in no statistics.
func (r *nodeReach) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reachEvery)
	defer cancel()
	_, err := weirv1.NewLimiterClient(r.conn).ReportSignal(ctx, &weirv1.ReportSignalRequest{Domain: r.domain})
	if err == nil || status.Code(err) == codes.InvalidArgument {
		return nil
	}
	return nodes.Explained(err)
}

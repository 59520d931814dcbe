package forward

// This file delays the answers to metered calls and releases until replicas have them: see docs/adr/0073.

import (
	"context"
	"math"
	"time"

	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// maxHeld is how many parts of one stream may wait for replicas. Each occupies one of the sender's flights, and plain
// checks need the others.
const maxHeld = exchange.MaxFlights - 4

// awaitBatch waits for the replicas of what this node has applied of a batch.
func (f *Forwarder) awaitBatch(ctx context.Context, b *charge.Batch) {
	v := f.cfg.View()
	var partitions []int
	for i := range b.Items {
		if it := &b.Items[i]; it.Allowed && !it.Peek {
			partitions = v.AppendAwaited(partitions, b.Charges[it.First:it.End])
		}
	}
	f.awaitOwn(ctx, partitions)
}

// awaitOwn waits for the replicas of some partitions, for at most half of the time that the caller has left. It reports
// whether they have the changes.
func (f *Forwarder) awaitOwn(ctx context.Context, partitions []int) (copied bool) {
	if len(partitions) == 0 {
		return true
	}
	most := time.Duration(math.MaxInt64)
	if end, ok := ctx.Deadline(); ok {
		most = time.Until(end) / 2
	}
	copied, _ = f.awaitReplicas(ctx, partitions, most)
	return copied
}

// awaitReplicas reports whether the replicas have the changes, and whether the node has stopped replicating before that.
func (f *Forwarder) awaitReplicas(ctx context.Context, partitions []int, most time.Duration) (copied, stopped bool) {
	copied, stopped = f.cfg.Control.AwaitReplicas(ctx, partitions, most)
	if !copied {
		f.metrics.unreplicated.Add(float64(len(partitions)))
	}
	return copied, stopped
}

// sendHeld sends the held part of a receiver's round, if there is one, when the replicas have its charges.
func (s *frameServer) sendHeld(receiver *route.Receiver, frame *wire.Frame, r *exchange.Received, spans frameSpans) {
	f := s.forwarder
	part, partitions, most := receiver.Held()
	if part == nil {
		return
	}
	released := receiver.HeldReleases()
	spans.answered(frame, part)
	f.inboxes.hold(r, part)
	held := s.held.Add(1)
	send := func(most time.Duration) {
		copied, stopped := f.awaitReplicas(context.Background(), partitions, most) // if this stream ends, the frame may come on another
		s.held.Add(-1)
		if !copied {
			f.repeatAfterLease(released)
		}
		if stopped { // the sender fails over, and the calls count once there
			return
		}
		_ = f.inboxes.add(s.box, r, part).Send(part) // the stream's reader handles its end
	}
	if held > maxHeld {
		send(0)
		return
	}
	s.waiting.Go(func() { send(most) })
}

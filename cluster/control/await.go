package control

import (
	"context"
	"time"

	"github.com/weir-io/weir/cluster/internal/replication"
)

// AwaitReplicas waits until the replicas of some partitions have all changes that were made before the call, and reports
// whether they do. It gives up after most or after [replication.AwaitTime], whichever is shorter. closed is set if the Plane was
// closed first, so that the replicas will never get the changes.
func (p *Plane) AwaitReplicas(ctx context.Context, partitions []int, most time.Duration) (copied, closed bool) {
	result := make(chan bool, 1)
	p.mu.Lock()
	now := p.Now()
	for _, s := range p.core.Rows().Await(now, partitions, func(copied bool) { result <- copied }) {
		p.sendLocked(now, s.To, s.Flush)
	}
	p.mu.Unlock()
	late := time.NewTimer(min(most, replication.AwaitTime(p.RoundTrip())))
	defer late.Stop()
	select {
	case copied = <-result:
		return copied, false
	case <-late.C:
	case <-ctx.Done():
	case <-p.ctx.Done():
	}
	select {
	case copied = <-result:
	default:
	}
	return copied, !copied && p.ctx.Err() != nil
}

package node

import (
	"context"

	"github.com/weir-io/weir/clock"
)

// followDistance tells raft the round trip between the nodes until ctx ends.
func (n *Node) followDistance(ctx context.Context) {
	for {
		select {
		case <-clock.Beat(followEvery):
		case <-ctx.Done():
			return
		}
		if err := n.store.SetRoundTrip(n.cluster.RoundTrip()); err != nil {
			n.log.Warn("elections do not follow the round trip between the nodes", "err", err)
		}
	}
}

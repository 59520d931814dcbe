package cluster

import (
	"context"
	"time"
)

// coldEvery is how often a node counts its cold partitions for its peers. It walks all limits, which is too
// slow for each ping.
const coldEvery = 500 * time.Millisecond

// watchCold keeps n.cold up to date until ctx ends.
func (n *Node) watchCold(ctx context.Context) {
	tick := time.NewTicker(coldEvery)
	defer tick.Stop()
	for {
		n.cold.Store(n.Cold(n.cfg.Self.ID))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// Cold returns in how many of its partitions a member supposes lost counts, nil if it does not say.
func (n *Node) Cold(id string) *uint32 {
	if id == n.cfg.Self.ID {
		return new(uint32(n.cfg.Store.Cold(n.control.Now().Now)))
	}
	if p := n.peer(id); p != nil {
		if s := p.State(); s.Answers && s.SaysCold {
			return &s.Cold
		}
	}
	return nil
}

package node

import (
	"context"
	"time"

	"github.com/weir-io/weir/clock"
)

// followEvery is how often a node looks at the wall clock.
const followEvery = 500 * time.Millisecond

// A follower is a clock that follows the wall clock. [clock.System] is one.
type follower interface {
	Follow(majority func() (clock.Majority, bool)) (set time.Duration)
}

// followClock lets the node's time follow the wall clock until ctx ends, and says when that was set.
func (n *Node) followClock(ctx context.Context, c follower) {
	for {
		select {
		case <-clock.Beat(followEvery):
		case <-ctx.Done():
			return
		}
		if by := c.Follow(n.cluster.Majority); by > 0 {
			n.log.Warn("the machine's clock was set forward: windows follow once most members agree, or if it stays so", "by", by.Round(time.Millisecond), "after", clock.Confirmed)
		} else if by < 0 {
			n.log.Warn("the machine's clock was set back: time passes at half speed until windows fit again", "by", (-by).Round(time.Millisecond))
		}
	}
}

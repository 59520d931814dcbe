package member

import (
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
)

// followEvery is how often a node looks at the wall clock and at the round trip to its peers.
const followEvery = 500 * time.Millisecond

// A follower is a clock that follows the wall clock. [clock.System] is one.
type follower interface {
	Follow(majority func() (clock.Majority, bool)) (set time.Duration)
}

// followClock lets the node's time follow the wall clock, and logs if that was set.
func (m *Member) followClock(c follower) {
	if by := c.Follow(m.Cluster.Majority); by > 0 {
		m.cfg.Log.Warn("the machine's clock was set forward: windows follow once most members agree, or if it stays so",
			"by", by.Round(time.Millisecond), "after", clock.Confirmed, condition.Event)
	} else if by < 0 {
		m.cfg.Log.Warn("the machine's clock was set back: time passes 0.5 % more slowly until windows match the clock again",
			"by", (-by).Round(time.Millisecond), condition.Event)
	}
}

// followDistance tells raft the round trip between the nodes.
func (m *Member) followDistance() {
	if err := m.Store.SetRoundTrip(m.Cluster.RoundTrip()); err != nil {
		m.cfg.Log.Warn("cannot adapt the election timeout to the round trip between the nodes", "err", err, condition.Repeats)
	}
}

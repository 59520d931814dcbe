// Package incidentstest lets a test take real nodes through rounds of detection without waiting for them.
package incidentstest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/base/clock"
)

// A Clock is the clock of all nodes of a test. It tells the system's time until the first call of [Clock.Rounds],
// and from then on moves only within such calls. Its nodes judge no rounds but those.
type Clock struct {
	system *clock.System
	now    atomic.Int64 // 0 before the first round

	mu     sync.Mutex
	rounds []func(context.Context) // one for each node
}

// NewClock returns a Clock without nodes.
func NewClock() *Clock { return &Clock{system: clock.NewSystem()} }

// Now implements [clock.Clock].
func (c *Clock) Now() int64 {
	if now := c.now.Load(); now != 0 {
		return now
	}
	return c.system.Now()
}

// Drive is called by each node's tracker of incidents.
func (c *Clock) Drive(round func(context.Context)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rounds = append(c.rounds, round)
}

// Rounds lets n rounds pass, and returns once the leader has judged the last. It calls checks in each second.
func (c *Clock) Rounds(ctx context.Context, n int, checks func()) {
	c.now.CompareAndSwap(0, time.Unix(0, c.system.Now()).Add(time.Second).Truncate(time.Second).UnixNano())
	c.mu.Lock()
	rounds := slices.Clone(c.rounds)
	c.mu.Unlock()
	for range n {
		for range detect.Round / time.Second {
			checks()
			c.now.Add(int64(time.Second))
		}
		for _, round := range rounds {
			round(ctx)
		}
	}
}

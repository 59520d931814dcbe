package admission

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/api/fairqueue"
)

const (
	// refusedRate is how many bytes of large calls a node refuses in a second without delay.
	refusedRate = 4 << 20
	// refusedBurst is for how long unused refusedRate adds up.
	refusedBurst = time.Second
	// maxHoldBack is the longest delay of a refusal.
	maxHoldBack = 200 * time.Millisecond
)

// countRefused records that a call of size bytes is refused. A small call costs as much to hold back as to refuse.
func (c *Client) countRefused(size int64) {
	if size <= fairqueue.SmallCall {
		return
	}
	b, now := c.budget, time.Since(c.budget.began)
	b.mu.Lock()
	defer b.mu.Unlock()
	paid := max(b.refusedUntil, now-refusedBurst) + time.Duration(size)*time.Second/refusedRate
	b.refusedUntil = min(paid, now+maxHoldBack)
	c.heldUntil.Store(int64(b.refusedUntil))
}

// HoldBack delays the answer to a refused call while the node refuses many large ones. A connection carries a bounded
// number of calls at a time, so the client's further calls wait at the client, and the node need not read them. The caller
// has released the call's memory. HoldBack leaves half of the call's remaining time. c may be nil.
func (c *Client) HoldBack(ctx context.Context) {
	if c == nil {
		return
	}
	wait := time.Duration(c.heldUntil.Load()) - time.Since(c.budget.began)
	if wait <= 0 {
		return
	}
	select {
	case <-time.After(min(wait, c.budget.Queue.TimeLeft(ctx)/2)):
	case <-ctx.Done():
	}
}

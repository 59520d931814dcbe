package virtual

import (
	"context"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/await"
)

// Within calls check once per Interval until it returns nil, and ends the test if that takes longer than limit.
// It needs less processor time than package poll, which checks at least 20 times per second.
func (c *Cluster) Within(limit time.Duration, what string, check func() error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	c.Must(await.Every(ctx, c.Interval, what, check))
}

// Repeat calls step again and again in a goroutine, until stop is called or the test ends. stop ends the context of step,
// and waits for it. A step must wait for something, or virtual time stands still.
func (c *Cluster) Repeat(step func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			step(ctx)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// Flap makes a fault come and go until stop is called. The fault is active for on, and then absent for off.
func (c *Cluster) Flap(on, off time.Duration, begin func() (end func())) (stop func()) {
	return c.Repeat(func(ctx context.Context) {
		end := begin()
		_ = await.Sleep(ctx, on)
		end()
		_ = await.Sleep(ctx, off)
	})
}

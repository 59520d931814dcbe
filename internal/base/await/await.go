// Package await waits for conditions that nothing announces, by asking again and again. It also has the pauses
// and periodic loops that end with a context.
//
// If there is an event to wait for, wait for that instead. The time comes from the runtime. The package starts no
// goroutine, and is safe for concurrent use.
package await

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// interval lies between the first attempts, and longestInterval between those of a long wait.
	interval        = 5 * time.Millisecond
	longestInterval = 50 * time.Millisecond
)

// Until calls check until it returns nil. If ctx ends before that, the error names what
// was waited for and wraps the last error of check and that of ctx.
//
// The time between two checks grows with the time that has passed, so that a long wait leaves the processors to
// the nodes that it waits for.
func Until(ctx context.Context, what string, check func() error) error {
	began := time.Now()
	return repeat(ctx, what, check, func() time.Duration { return min(interval+time.Since(began)/16, longestInterval) })
}

// Every is [Until] with a given time between two checks.
func Every(ctx context.Context, interval time.Duration, what string, check func() error) error {
	return repeat(ctx, what, check, func() time.Duration { return interval })
}

// Sleep waits until d has passed or ctx ends, and returns the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Loop waits and calls f in turn until ctx ends. With time.After as wait, a whole period lies between two calls. With
// clock.Beat, the calls wake the process together with its other loops.
func Loop(ctx context.Context, wait func(time.Duration) <-chan time.Time, period time.Duration, f func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-wait(period):
			f()
		}
	}
}

// repeat is [Until]. pause returns the time from the start of one check to the start of the next.
func repeat(ctx context.Context, what string, check func() error, pause func() time.Duration) error {
	for {
		next := time.After(pause())
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				return fmt.Errorf("stopped while waiting for %s: %w", what, ctx.Err())
			}
			return fmt.Errorf("waited too long for %s: %w (%w)", what, err, ctx.Err())
		}
	}
}

// Package poll waits for conditions that nothing announces, by asking again and again.
//
// [Until] is for programs, [Eventually] for tests. If there is an event to wait for, wait
// for that instead. The time comes from the runtime. Only [Stalls] starts a goroutine,
// which ends with the test.
package poll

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
	// Patience bounds every wait of Eventually. It is far above what anything takes on a
	// busy machine: a test that runs into it has failed.
	Patience = time.Minute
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

// TB is what Eventually needs of testing.TB.
type TB interface {
	Helper()
	Fatalf(format string, args ...any)
	Context() context.Context
}

// Eventually calls check until it returns nil, and ends the test if that takes longer
// than [Patience].
func Eventually(t TB, what string, check func() error) {
	t.Helper()
	Within(t, Patience, what, check)
}

// Within is Eventually with a time limit of its own.
func Within(t TB, limit time.Duration, what string, check func() error) {
	t.Helper()
	// Not the test's own context: cleanups wait too, when that one has ended.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), limit)
	defer cancel()
	if err := Until(ctx, what, check); err != nil {
		t.Fatalf("%v", err)
	}
}

// True returns a check of a condition that has nothing to say while it is false.
func True(condition func() bool) func() error {
	return func() error {
		if condition() {
			return nil
		}
		return errNotYet
	}
}

var errNotYet = errors.New("not yet")

// Takes ends the test unless f can return within limit. A busy machine only ever adds time, so the
// fastest call counts: f is called again while it takes longer, for [Patience] at most.
func Takes(t TB, limit time.Duration, what string, f func()) {
	t.Helper()
	Eventually(t, fmt.Sprintf("%s within %v", what, limit), func() error {
		began := time.Now()
		f()
		if took := time.Since(began); took > limit {
			return fmt.Errorf("it took %v", took)
		}
		return nil
	})
}

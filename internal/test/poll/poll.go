// Package poll lets tests wait for conditions that nothing announces, by asking again and again.
//
// Programs use package await. If there is an event to wait for, wait
// for that instead. The time comes from the runtime. Only [Stalls] starts a goroutine,
// which ends with the test.
package poll

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weir-io/weir/internal/base/await"
)

// Patience bounds every wait of Eventually. It is far above what anything takes on a
// busy machine: a test that runs into it has failed.
const Patience = time.Minute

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
	if err := await.Until(ctx, what, check); err != nil {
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

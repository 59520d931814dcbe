// Package poll lets tests wait for conditions that nothing announces, by asking again and again.
//
// Programs use package await. If there is an event to wait for, wait
// for that instead. The time comes from the runtime. The package starts no goroutine.
package poll

import (
	"context"
	"errors"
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

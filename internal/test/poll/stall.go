package poll

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// interval lies between two looks at the clock.
const interval = 5 * time.Millisecond

// Unanswered is how long a process of a test may stand still before its nodes rightly give up on
// each other: answers are degraded then, and tests judge only that they are exact.
const Unanswered = 200 * time.Millisecond

// Stalls watches until the test ends, and returns a function that says for how long this process
// stood still at the worst, because the machine was busy with others.
func Stalls(t interface {
	Cleanup(func())
	Context() context.Context
}) (longest func() time.Duration) {
	var worst atomic.Int64
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for last := time.Now(); ctx.Err() == nil; {
			<-tick.C
			// A goroutine that a timer wakes runs next. Those of a node wait in the run queue, so this one must too.
			runtime.Gosched()
			now := time.Now()
			worst.Store(max(worst.Load(), int64(now.Sub(last)-interval)))
			last = now
		}
	})
	t.Cleanup(func() {
		stop()
		wg.Wait()
	})
	return func() time.Duration { return time.Duration(worst.Load()) }
}

// slack is how much later than promised a busy machine may be without standing still.
const slack = 2 * time.Second

// Promised starts to time something that cannot be repeated, as [Takes] would. The function that it
// returns logs the time since, and fails the test if that is well beyond limit, unless the process
// has stood still.
func Promised(t interface {
	Cleanup(func())
	Context() context.Context
	Helper()
	Logf(string, ...any)
	Errorf(string, ...any)
}, limit time.Duration) (done func(what string)) {
	stalled, began := Stalls(t), time.Now()
	return func(what string) {
		t.Helper()
		took, report := time.Since(began), t.Logf
		if took > limit+slack {
			time.Sleep(2 * interval) // Stalls notices a stall at its next tick
			if stalled() < Unanswered {
				report = t.Errorf
			}
		}
		report("%s after %v, promised within %v", what, took, limit)
	}
}

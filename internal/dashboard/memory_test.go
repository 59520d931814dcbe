package dashboard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyTwoPagesCompareAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &Dashboard{comparisons: make(chan struct{}, maxComparisons)}
		load := comparing(func(context.Context, *request) (any, error) {
			time.Sleep(2 * time.Second)
			return "page", nil
		})
		var refused atomic.Int32
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				if _, err := load(t.Context(), &request{Dashboard: d}); errors.Is(err, errBusy) {
					refused.Add(1)
				}
			})
		}
		wg.Wait()
		if got := refused.Load(); got != 14 {
			t.Errorf("%d of 20 pages were refused, want all but the six that begin within 5 s", got)
		}
	})
}

func TestANewTabReplacesTheOldestStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all tabs
		var ended []int
		for i := range maxStreams {
			all.add(func() { ended = append(ended, i) })
		}
		if all.add(nil) != nil {
			t.Error("a stream was replaced at once")
		}
		time.Sleep(streamGrace)
		if all.add(nil) == nil || !slices.Equal(ended, []int{0}) || len(all.open) != maxStreams {
			t.Errorf("streams %v were ended and %d are open, want the first one replaced", ended, len(all.open))
		}
	})
}

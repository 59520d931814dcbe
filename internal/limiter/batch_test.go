package limiter_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/weir-io/weir/internal/limiter"
)

// A batch in a pool must not hold on to what one that was far too large needed.
func TestResetFreesWhatALargeBatchNeeded(t *testing.T) {
	w := newWorld(t, shop)
	b := &limiter.Batch{}
	for i := range 40_000 { // of two limits each
		b.Requests = append(b.Requests, request("shop", "client", fmt.Sprint(i%7)))
	}
	w.Check(t.Context(), b)
	limit := weak.Make(&b.Verdicts[0].Limits[0])
	b.Reset()
	runtime.GC()
	if limit.Value() != nil {
		t.Error("the limits of the verdicts are held by the batch that was reset")
	}
	b.Requests = append(b.Requests, request("shop", "client", "new"))
	if w.Check(t.Context(), b); len(b.Verdicts) != 1 || !b.Verdicts[0].Allowed {
		t.Errorf("%+v: the batch is of no use after it was reset", b.Verdicts)
	}
}

// Growing the memory of a large batch step by step would take longer than to decide its checks.
func TestLargeBatchGrowsAtOnce(t *testing.T) {
	w := newWorld(t, shop)
	allocations := func(requests int) float64 {
		all := slices.Repeat([]limiter.Request{request("shop", "client", "a")}, requests)
		return testing.AllocsPerRun(3, func() { w.Check(t.Context(), &limiter.Batch{Requests: all}) })
	}
	if small, large := allocations(100), allocations(10_000); large > small+15 {
		t.Errorf("%v allocations for 10,000 checks, %v for 100", large, small)
	}
}

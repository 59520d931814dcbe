package limit

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A log that has given up its chunk counts each hit for at least as long as before. Its copies need no chunk either.
func TestShrinkForgetsNoHit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := Limit{Algorithm: SlidingWindow, Count: MaxCount, Period: MaxPeriod}
		now := rapid.Int64Range(0, latest-int64(MaxPeriod)).Draw(t, "start")
		gap := rapid.SampledFrom([]int64{1, 1000, 1e9, int64(time.Hour)}).Draw(t, "gap")
		most := rapid.SampledFrom([]uint64{1, 100, MaxCount, math.MaxInt64 / 50}).Draw(t, "most")
		var cells []Cell
		for range rapid.IntRange(1, 50).Draw(t, "cells") {
			now += rapid.Int64Range(0, gap).Draw(t, "wait")
			cells = append(cells, Cell{now, rapid.Uint64Range(1, most).Draw(t, "hits")})
		}
		var st, copied State
		heap := &Heap{Budget: NewBudget(1 << 20)}
		l.Hold(&st, cells, heap)
		l.Shrink(&st, &heap.Arena, now)
		small := l.AppendCells(nil, &st, nil, now)
		since := func(cells []Cell, at int64) (hits uint64) {
			for _, c := range cells {
				if c.At >= at {
					hits += c.Val
				}
			}
			return hits
		}
		if since(small, 0) != since(cells, 0) || since(small, now+1) != 0 || heap.Arena.live != 0 {
			t.Fatalf("%v has become %v, with %d chunks", cells, small, heap.Arena.live)
		}
		for _, c := range cells {
			if since(small, c.At) < since(cells, c.At) {
				t.Fatalf("%v has become %v", cells, small)
			}
		}
		if !l.Hold(&copied, small, &Heap{Budget: NewBudget(0)}) || !slices.Equal(l.AppendCells(nil, &copied, nil, now), small) {
			t.Fatalf("%v cannot be copied without a chunk", small)
		}
	})
}

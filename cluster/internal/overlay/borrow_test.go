package overlay_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
)

// fill charges new keys until one finds no room, and returns how many have found some.
func fill(o *overlay.Overlay, r *bucket.Rule, day int32) (keys uint64) {
	for ; ; keys++ {
		c := &bucket.Charge{Hash: bucket.Hash{Hi: keys, Lo: keys}, Rule: r, Hits: 1, Day: day}
		if onRight(o, noon, c, 20).Degraded == bucket.Memory {
			return keys
		}
		if day != 0 {
			o.Defer(noon, c, 1, 0)
		}
	}
}

func TestOverlayBorrowsHalfOfTheFreeMemory(t *testing.T) {
	const own, ofStore = 100 << 10, 19 * 100 << 10
	for _, algorithm := range []bucket.Algorithm{bucket.TokenBucket, bucket.SlidingWindow, bucket.Concurrency} {
		store, r := bucket.NewStore(bucket.Config{Memory: ofStore}), ruleOf(algorithm, 100, time.Hour)
		o := overlay.New(store, own)
		o.UseFreeMemory()
		keys := fill(o, r, 0)
		if lent := store.Usage().Bytes; lent < ofStore*48/100 || lent > ofStore/2 || o.Usage().Bytes > own {
			t.Errorf("%v: %d keys have borrowed %d of %d bytes, and have %+v of their own", algorithm, keys, lent, ofStore, o.Usage())
		}
		for p := range bucket.Partitions {
			o.Close(noon, p)
			o.Sweep(noon+int64(11*time.Minute), p)
		}
		if store.Usage().Bytes != 0 || o.Usage().Bytes > own/2 {
			t.Errorf("%v: after the delivery, the store counts %+v and the overlay %+v", algorithm, store.Usage(), o.Usage())
		}
	}
}

// What the overlay borrows is no longer there for buckets and connections, so it must not take more than it counts.
func TestOverlayCountsTheHeapThatItTakes(t *testing.T) {
	liveHeap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, day := range []int32{0, 1} {
		o, r := overlay.New(newStore(), 24<<20), ruleOf(bucket.SlidingWindow, 100, time.Hour)
		before := liveHeap()
		keys := fill(o, r, day)
		if taken, counted := liveHeap()-before, o.Usage().Bytes; taken > counted*11/10 {
			t.Errorf("day %d: %d keys take %d bytes, and count as %d", day, keys, taken, counted)
		} else {
			t.Logf("day %d: %d keys take %d bytes, and count as %d", day, keys, taken, counted)
		}
	}
}

package overlay_test

import (
	"cmp"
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
		store := bucket.NewStore(bucket.Config{Memory: ofStore})
		o := overlay.New(store, own)
		o.UseFreeMemory()
		var keys uint64
		for domain := range uint64(3) { // each leaves a part to the others
			r := ruleOf(algorithm, 100, time.Hour)
			r.Domain, r.Hash.Hi = domain, domain<<32
			keys += fill(o, r, 0)
		}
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

func TestAFloodLeavesRoomForOtherDomains(t *testing.T) {
	o, flooded, other := overlay.New(newStore(), 1<<20), ruleOf(bucket.FixedWindow, 100, time.Hour), ruleOf(bucket.FixedWindow, 100, time.Hour)
	flooded.Domain, other.Domain, other.Hash.Hi = 10, 11, 1<<32
	var first uint64
	for outage := range 2 {
		keys := fill(o, flooded, 1)
		for key := range uint64(10_000) { // the denials of further keys are booked too
			o.Defer(noon, &bucket.Charge{Hash: bucket.Hash{Hi: keys + key}, Rule: flooded, Day: 1}, 0, 1)
		}
		if first = cmp.Or(first, keys); keys != first || keys < 1700 {
			t.Errorf("outage %d: the flood has room for %d keys, and had for %d at first", outage, keys, first)
		}
		if keys := fill(o, other, 1); keys < 100 {
			t.Errorf("outage %d: another domain has room for %d keys", outage, keys)
		}
		for p := range bucket.Partitions {
			for o.Close(noon, p) != nil {
			}
			o.Sweep(noon+int64(2*time.Hour), p)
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

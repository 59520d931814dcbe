// Package gcpace makes the garbage collector run less often while a process with a small heap is busy.
//
// By default Go collects whenever the heap has doubled. gRPC and net/http allocate a few KiB for each call, so a heap of
// some MiB is collected dozens of times a second, which takes up to an eighth of the processor time. The memory limit of the
// process still applies, and an idle process or one with a large heap keeps Go's default.
package gcpace

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// interval is the time between two measurements, and the time that is aimed at between two collections.
	interval = 250 * time.Millisecond
	// maxGarbage bounds the bytes that a small heap may grow by between two collections.
	maxGarbage = 32 << 20
	// minHeap is the heap in bytes that Go assumes for a smaller one.
	minHeap = 4 << 20
	// defaultPercent is Go's default for GOGC.
	defaultPercent = 100
	// loadingPercent is the least GOGC during [Loading].
	loadingPercent = 200
)

// loading counts the calls of Loading that are not done.
var loading atomic.Int32

// Loading halves the number of collections until done is called. It is for a process that reads its state at its start,
// whose heap is still far from its later size. It has no effect without [Start].
func Loading() (done func()) {
	loading.Add(1)
	return func() { loading.Add(-1) }
}

// Start adjusts the collector until stop is called, which restores the default. It does nothing if GOGC is set.
func Start() (stop func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { adjust(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

func adjust(ctx context.Context) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	current := defaultPercent
	set := func(percent int) {
		if percent != current { // a change stops all goroutines briefly
			debug.SetGCPercent(percent)
			current = percent
		}
	}
	defer set(defaultPercent)
	before, _ := readHeap()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		allocated, live := readHeap()
		percent := percentFor(allocated-before, live)
		if loading.Load() > 0 {
			percent = max(percent, loadingPercent)
		}
		set(percent)
		before = allocated
	}
}

// readHeap returns the bytes that were allocated so far, and those that the last collection found in use.
func readHeap() (allocated, live uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64()
}

// percentFor returns the GOGC with which the allocations of one interval cause about one collection. It is a multiple
// of the default, so that it seldom changes.
func percentFor(allocated, live uint64) int {
	return defaultPercent * int(max(min(allocated, maxGarbage)/max(live, minHeap), 1))
}

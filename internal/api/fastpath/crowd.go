package fastpath

import (
	"runtime"
	"sync/atomic"
)

// A crowd makes busy connections work in steps: all read, then all are handled, then all write. A system call evicts
// the handler's code and data from the processor's caches, and a client that gets its answers together is woken once.
//
// A goroutine ends a step by yielding. That is wasted if no other connection has a request, so it goes on only while
// requests meet. The zero crowd is ready for use, and safe for concurrent use.
type crowd struct {
	// waiting counts the requests that have been read, and whose goroutines have yielded.
	waiting atomic.Int32
	// alone counts the requests in a row that have found none waiting.
	alone atomic.Uint32
}

const (
	// maxAlone is how many requests in a row may yield in vain. The first of each step finds none waiting.
	maxAlone = 2
	// probeEvery is how many requests it takes to notice a new crowd.
	probeEvery = 64
)

// gather lets other connections read before a request is handled. It reports whether the request should yield again
// before its answer is sent.
func (c *crowd) gather() bool {
	if c.waiting.Load() > 0 {
		c.alone.Store(0)
	} else if alone := c.alone.Add(1); alone > maxAlone && alone%probeEvery != 0 {
		return false
	}
	c.waiting.Add(1)
	runtime.Gosched()
	c.waiting.Add(-1)
	return c.alone.Load() <= maxAlone
}

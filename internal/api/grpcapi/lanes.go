package grpcapi

import (
	"runtime"
	"sync"
	"time"
)

const (
	// largeBatch is the number of checks from which a batch keeps a processor for milliseconds.
	largeBatch = 4096
	// laneTime is how long a batch keeps its lane at most. After that it probably waits for other nodes.
	laneTime = 100 * time.Millisecond
)

// lanes has a token for each large batch that is being decided. There is one lane less than there are
// processors, so that other checks do not queue behind a flood of such batches. The memory budget bounds
// how many wait.
type lanes chan struct{}

func newLanes() lanes { return make(lanes, max(runtime.GOMAXPROCS(0)-1, 1)) }

// enter waits for a lane.
func (l lanes) enter() (leave func()) {
	l <- struct{}{}
	free := sync.OnceFunc(func() { <-l })
	late := time.AfterFunc(laneTime, free)
	return func() {
		late.Stop()
		free()
	}
}

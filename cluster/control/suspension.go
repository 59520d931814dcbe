package control

import (
	"sync/atomic"
	"time"
)

const (
	// leastSuspension is a time between two ticks in which weir's clients give up on a node.
	leastSuspension = time.Second
	// resumeTime is how long a process may take to read the requests that have arrived during a suspension.
	resumeTime = 500 * time.Millisecond
)

// A suspension tells from the gaps between ticks that the process has stood still. Times count from the start of the Plane.
type suspension struct {
	ticked       atomic.Int64
	resumedUntil atomic.Int64
}

func (s *suspension) tick(now time.Duration) {
	if s.isOverdue(now) {
		s.resumedUntil.Store(int64(now + resumeTime))
	}
	s.ticked.Store(int64(now))
}

func (s *suspension) isOverdue(now time.Duration) bool {
	last := time.Duration(s.ticked.Load())
	return last != 0 && now-last >= leastSuspension
}

// JustResumed reports whether the process has stood still until a moment ago, as in a paused virtual machine.
func (p *Plane) JustResumed() bool {
	now := time.Since(p.start)
	return p.suspension.isOverdue(now) || int64(now) < p.suspension.resumedUntil.Load()
}

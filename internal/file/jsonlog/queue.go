package jsonlog

import (
	"sync"
	"sync/atomic"
)

// firstBuffer is the size in bytes at which a buffer begins.
const firstBuffer = 4 << 10

// A queue is two buffers of lines: one is filled while the other is written. They grow as needed.
type queue struct {
	most int          // bytes of one buffer
	full atomic.Bool  // a line found no room since the last swap
	held atomic.Int64 // the capacity of both buffers

	mu      sync.Mutex
	waiting []byte // guarded by mu
}

// add appends a line, and reports whether it had room. The last sixteenth is kept for urgent lines.
func (q *queue) add(line []byte, urgent bool) bool {
	room := q.most
	if !urgent {
		room -= q.most / 16
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	need := len(q.waiting) + len(line)
	if need > room {
		q.full.Store(len(q.waiting) > 0) // only a swap resets it, and an empty buffer causes none
		return false
	}
	if had := cap(q.waiting); need > had {
		q.waiting = append(make([]byte, 0, min(max(2*had, need, firstBuffer), q.most)), q.waiting...)
		q.held.Add(int64(cap(q.waiting) - had))
	}
	q.waiting = append(q.waiting, line...)
	return true
}

// swap returns the lines that wait, and takes the buffer that it returned before.
func (q *queue) swap(written []byte) (lines []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	lines, q.waiting = q.waiting, written[:0]
	q.full.Store(false)
	return lines
}

package dashboard

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// maxStreams is how many tabs a node keeps live.
	maxStreams = 64
	// streamGrace is how long a stream is safe from being replaced by a new one.
	streamGrace = 5 * time.Second
)

// tabs are the open streams. A node cannot tell that a stream is not read until the socket's buffers are full, which
// takes minutes. So a new stream replaces the oldest if there is no room, and a tab that is alive connects again.
type tabs struct {
	mu   sync.Mutex
	open []*tab // guarded by mu; oldest first
}

type tab struct {
	since time.Time
	end   context.CancelFunc
}

// add returns a place for a stream that end would end, or nil if there is none.
func (t *tabs) add(end context.CancelFunc) *tab {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.open) == maxStreams {
		if time.Since(t.open[0].since) < streamGrace {
			return nil
		}
		t.open[0].end()
		t.open = slices.Delete(t.open, 0, 1)
	}
	t.open = append(t.open, &tab{time.Now(), end})
	return t.open[len(t.open)-1]
}

func (t *tabs) remove(gone *tab) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open = slices.DeleteFunc(t.open, func(other *tab) bool { return other == gone })
}

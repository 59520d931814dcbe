package broadcast_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/weir-io/weir/internal/base/broadcast"
)

// A goroutine that calls Next before it reads the state misses no change, however its
// reads and the calls of Send interleave.
func TestNothingIsMissed(t *testing.T) {
	const last = 10_000
	var b broadcast.Broadcast
	var n atomic.Int64
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for {
				news := b.Next()
				if n.Load() == last {
					return
				}
				<-news
			}
		})
	}
	for range last {
		n.Add(1)
		b.Send()
	}
	wg.Wait()
}

func TestNewsAreOfOneKind(t *testing.T) {
	var b broadcast.Broadcast
	b.Send() // no goroutine waits
	first, second := b.Next(), b.Next()
	select {
	case <-first:
		t.Error("an earlier Send woke a later waiter")
	default:
	}
	b.Send()
	<-first
	<-second
	select {
	case <-b.Next():
		t.Error("the next channel is closed before the next Send")
	default:
	}
}

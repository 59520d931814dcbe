package fastpath

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

func TestOnlyRequestsThatMeetWorkInSteps(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var c crowd
	const requests = 1000
	crowded := func(connections int) int {
		var count atomic.Int64
		var wg sync.WaitGroup
		for range connections {
			wg.Go(func() {
				for range requests / connections {
					if c.gather() {
						count.Add(1)
					}
				}
			})
		}
		wg.Wait()
		return int(count.Load())
	}
	if got := crowded(1); got > maxAlone {
		t.Errorf("one connection: %d requests were crowded, want at most %d", got, maxAlone)
	}
	if got := crowded(10); got < requests/2 {
		t.Errorf("ten connections: %d of %d requests were crowded, want most", got, requests)
	}
	if got := crowded(1); got > maxAlone {
		t.Errorf("one connection after the crowd: %d requests were crowded, want at most %d", got, maxAlone)
	}
}

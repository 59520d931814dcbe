package forward

// This file queues the releases of permits that have reached no owner.

import (
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/limiter/charge"
)

const (
	// A node always has room for leastPendingReleases. Further ones borrow the store's free memory, up to maxPendingReleases.
	// The queue does not know when a permit ends, so without that bound a long split would fill it with useless releases.
	leastPendingReleases = 1 << 16
	maxPendingReleases   = 1 << 20
	// pendingReleaseBytes is what a release takes, with the spare places of the queue.
	pendingReleaseBytes = 60
	// retriedReleases is how many releases one round sends.
	retriedReleases = 1024
)

// A pendingRelease is a release that is sent again.
type pendingRelease struct {
	charge.Permit
	due time.Duration // since the process began
}

// pendingReleases is a queue of the releases that the next owner may lack. It is safe for concurrent use.
type pendingReleases struct {
	waiting chan struct{} // gets a value while the queue has releases; room for one
	budget  *limit.Budget

	mu    sync.Mutex
	queue []pendingRelease // guarded by mu
}

func newPendingReleases(store *bucket.Store) *pendingReleases {
	q := &pendingReleases{waiting: make(chan struct{}, 1), budget: limit.NewBudget(leastPendingReleases * pendingReleaseBytes)}
	store.Lend(q.budget)
	return q
}

// add queues releases. A full queue drops those at its front, whose permits then end by their ttl.
func (q *pendingReleases) add(permits []charge.Permit, due time.Duration) {
	if len(permits) == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range permits {
		if len(q.queue) == maxPendingReleases || !q.budget.Reserve(pendingReleaseBytes) {
			q.queue = q.queue[1:]
		}
		q.queue = append(q.queue, pendingRelease{p, due})
	}
	broadcast.Notify(q.waiting)
}

// take removes and returns the releases of the next round, which are due at now. It reads the queue only as far as those.
func (q *pendingReleases) take(now time.Duration) (permits []charge.Permit) {
	q.mu.Lock()
	defer q.mu.Unlock()
	kept := 0
	for _, r := range q.queue {
		if len(permits) == retriedReleases {
			break
		}
		if r.due <= now {
			permits = append(permits, r.Permit)
		} else {
			q.queue[kept] = r
			kept++
		}
	}
	copy(q.queue[len(permits):], q.queue[:kept])
	q.budget.Release(int64(len(permits)) * pendingReleaseBytes)
	if q.queue = q.queue[len(permits):]; len(q.queue) == 0 {
		q.queue = nil
	} else {
		broadcast.Notify(q.waiting)
	}
	return permits
}

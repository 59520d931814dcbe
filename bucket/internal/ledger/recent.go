package ledger

import (
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/bucket/internal/rules"
)

// recentGeneration is how many hashes a Recent keeps at least. It keeps at most twice as many, in about 2 MiB.
const recentGeneration = 25_000

// A Recent holds the charges that were last applied once while memory had no room for a record. It is safe for concurrent use.
type Recent struct {
	// shortened is when a record of a charge was last kept for less than a day.
	shortened atomic.Int64
	// crowded is when a metered settlement without a reservation's record could last not be remembered for 35 days.
	crowded atomic.Int64
	// evicted is the time of the latest call whose idempotency key may have been evicted, or 0.
	evicted atomic.Int64

	mu           sync.RWMutex
	newer, older map[rules.Hash]struct{}
}

func (r *Recent) has(h rules.Hash) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	_, newer := r.newer[h]
	_, older := r.older[h]
	return newer || older
}

func (r *Recent) add(h rules.Hash) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newer == nil || len(r.newer) == recentGeneration {
		r.newer, r.older = map[rules.Hash]struct{}{}, r.newer
	}
	r.newer[h] = struct{}{}
}

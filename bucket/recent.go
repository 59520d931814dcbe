package bucket

import "sync"

// recentGeneration is how many hashes a recentSet keeps at least. It keeps at most twice as many, in about 2 MiB.
const recentGeneration = 25_000

// A recentSet holds the hashes that were added last. It is safe for concurrent use.
type recentSet struct {
	mu           sync.RWMutex
	newer, older map[Hash]struct{}
}

func (r *recentSet) has(h Hash) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	_, newer := r.newer[h]
	_, older := r.older[h]
	return newer || older
}

func (r *recentSet) add(h Hash) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newer == nil || len(r.newer) == recentGeneration {
		r.newer, r.older = map[Hash]struct{}{}, r.newer
	}
	r.newer[h] = struct{}{}
}

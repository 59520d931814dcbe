package bucket

import (
	"sync"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// lately is how long a neutral bucket keeps its slot after it was last used. A key far below its limit is
// neutral most of the time, and in a flood it would not get another slot.
const lately = int64(time.Minute)

// onTrial is the until of a bucket that was used once, and began while its domain was short of memory. It
// loses its slot as soon as it is neutral, so keys that come once keep at most half of their domain's memory
// beyond their limits. The mark stays in its store.
const onTrial = -1

// used notes that hits were taken at a time.
func (s *slot) used(at int64) { s.last, s.until = at, max(s.until, 0) }

// try puts a new bucket on trial if its domain is short of memory. A copy is on trial until it changes, so that
// a replica keeps no more than its owner.
func (p *partition) try(s *slot) {
	if s.until == 0 && (p.pool == poolCopies || !p.ample(p.rules.get(s.rule).account)) {
		s.until = onTrial
	}
}

// keeps reports whether a bucket keeps its slot even if it is neutral.
func (p *partition) keeps(s *slot, now int64) bool {
	return now-s.last < lately && s.until != onTrial && p.pool != poolReserve
}

// sweepBatch is how many slots Sweep looks at in one hold of a partition's lock.
const sweepBatch = 1024

// shadowLag is how far Sweep stays behind the time in a shadow. The owner's clock says when a bucket is neutral,
// and the digest of a hand-over is of a moment that has passed.
const shadowLag = int64(10 * time.Second)

// A sweeper is where Sweep goes on.
type sweeper struct {
	mu   sync.RWMutex // guards next; readers keep Sweep from moving slots while they walk a partition in batches
	next int
}

// Sweep frees the buckets that say nothing and were not used lately, and gives back the memory that they
// leave. It goes on with the partition after that of the last call, and ends when it has looked at about so many
// slots, or at every partition. Charges free buckets only where new keys arrive, so the caller repeats it.
func (s *Store) Sweep(now int64, slots int) {
	now = limit.Clamp(now)
	w := &s.sweeper
	for seen := 0; seen <= Partitions && slots > 0; seen++ {
		w.mu.Lock()
		p := &s.reserve
		if w.next < Partitions {
			p = &s.partitions[w.next]
		}
		w.next = (w.next + 1) % (Partitions + 1)
		slots -= p.sweepAll(now)
		w.mu.Unlock()
	}
}

// sweepAll sweeps once round, unless the partition is stopped, and returns at how many slots it looked. It takes
// the partition's lock.
func (p *partition) sweepAll(now int64) (looked int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hand = 0
	for most := len(p.slots) + int(p.live); p.state == Serving || p.state == Shadow; { // what is freed takes a look
		if looked == most || p.live == 0 {
			p.pack()
			break
		}
		at := p.time(now)
		if p.state == Shadow {
			at = limit.Clamp(at - shadowLag)
		}
		looks := min(most-looked, len(p.slots), sweepBatch)
		p.sweep(at, looks)
		looked += looks
		p.mu.Unlock() // charges that wait go first
		p.mu.Lock()
	}
	return looked
}

// pack gives back the slots and cells that the partition's buckets do not need. It moves chunks, so no
// state outside a slot may hold one.
func (p *partition) pack() {
	if p.live == 0 && len(p.slots) > 0 {
		p.heap.Budget.Release(int64(len(p.slots)) * slotBytes)
		p.resize(0)
	}
	p.shrink()
	p.heap.Compact(func(yield func(*Limit, *limit.State) bool) {
		for i := range p.slots {
			if s := &p.slots[i]; s.rule != 0 && !yield(&p.rules.get(s.rule).rule.Limit, &s.state) {
				return
			}
		}
	})
}

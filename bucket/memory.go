package bucket

import (
	"sync"

	"github.com/weir-io/weir/bucket/internal/ledger"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// Sharing is what a store cannot see of those who need its memory. The zero Sharing is that of a single
// node with a single domain.
type Sharing = slots.Sharing

// SetSharing tells the store who needs its memory. Buckets that it has stay.
func (s *Store) SetSharing(with Sharing) { s.commons.Sharing.Store(&with) }

// Lend lets a budget borrow up to half of the memory that the store's buckets leave free. See [limit.Budget.LendTo].
func (s *Store) Lend(to *limit.Budget) { s.budget.LendTo(to) }

// A Shortage names the domain that holds most of the memory of a store that has refused some.
type Shortage struct {
	Domain uint64 // as in its rules
	Bytes  int64  // that its buckets weigh
}

// Shortage reports whether the store has refused memory since the last call, and which domain fills it.
func (s *Store) Shortage() (most Shortage, short bool) {
	if !s.commons.Short.Swap(false) {
		return Shortage{}, false
	}
	for domain, bytes := range s.Weights() {
		if domain == ledger.KeysDomain {
			domain = AppliedDomain
		}
		if bytes > most.Bytes {
			most = Shortage{domain, bytes}
		}
	}
	return most, true
}

// Weights returns the bytes that the buckets and copies of each domain weigh, by its id.
func (s *Store) Weights() map[uint64]int64 { return s.commons.Rules.Weights() }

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
		slots -= p.SweepAll(now)
		w.mu.Unlock()
	}
}

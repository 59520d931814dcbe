package bucket

import (
	"math"
	"time"

	"github.com/weir-io/weir/bucket/internal/ledger"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// keyStep is the precision of the age from which idempotency keys are evicted, and also the least such age.
const keyStep = int64(time.Minute)

// EvictKeys evicts the oldest idempotency keys if they take memory that counts may need. It returns for how long keys have
// then lasted, or 0 if it has evicted none. One caller repeats it about once a second.
func (s *Store) EvictKeys(now int64) (lasted time.Duration) {
	now = limit.Clamp(now)
	held, room := s.commons.SpareSlots(ledger.KeysDomain, s.budget)
	if held <= room {
		return 0
	}
	byAge := make([]int64, ledger.KeyTime/keyStep+1)
	s.editKeys(now, func(_ *slots.Slot, age int64) bool {
		byAge[min(age, ledger.KeyTime)/keyStep]++
		return false
	})
	steps, kept := 1, byAge[0]
	for steps < len(byAge) && kept+byAge[steps] <= room-room/16 { // the margin makes evictions rare
		kept += byAge[steps]
		steps++
	}
	oldest := int64(steps) * keyStep
	if steps < len(byAge) {
		s.recent.EvictedKeys(now - oldest)
		s.editKeys(now, func(sl *slots.Slot, age int64) bool {
			if age >= oldest {
				sl.Discard()
				sl.State, sl.Gen, lasted = limit.State{}, 0, time.Duration(oldest)
			}
			return age >= oldest
		})
	}
	s.Sweep(now, math.MaxInt)
	return lasted
}

// editKeys lets edit change the records of idempotency keys in all partitions that serve.
func (s *Store) editKeys(now int64, edit func(sl *slots.Slot, age int64) (changed bool)) {
	for i := range s.partitions {
		s.partitions[i].ChangeDomain(now, ledger.KeysDomain, func(sl *slots.Slot, at int64) bool {
			return sl.Until > at && edit(sl, max(at-sl.Last, 0))
		})
	}
}

// Applied reports whether a charge that acts once has had its effect, whatever the state of its partition.
func (s *Store) Applied(now int64, c *Charge) bool {
	p := s.of(c)
	p.Lock()
	defer p.Unlock()
	return c.once() && p.books.Repeats(p.Time(limit.Clamp(now)), new(c.booking()), c.Extra.claim())
}

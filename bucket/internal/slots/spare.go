package slots

// This file serves a domain whose slots may only use the memory that all others can spare.

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// SpareSlots returns how many slots such a domain has in the store's own partitions, and how many it may have there.
//
// Together with its copies, it gets half of what the others leave of two thirds of the memory, and at least 1/64. So it has
// shrunk to that before another domain is refused a key.
func (c *Commons) SpareSlots(domain uint64, budget *limit.Budget) (held, room int64) {
	a := c.Rules.Account(&rules.Rule{Domain: domain})
	if a == nil {
		return 0, 0
	}
	memory := budget.Used() + budget.Free()
	spare := memory / 3 * 2
	for other, bytes := range c.Rules.Weights() {
		if other != domain {
			spare -= bytes
		}
	}
	room = max(spare/2, memory/64) / slotWeight
	if with := c.Sharing.Load(); with != nil && with.Owned > 0 && with.Held > 0 {
		room = room * int64(with.Owned) / int64(min(with.Held, maxSpread*with.Owned))
	}
	return a.Bytes[rules.PoolOwn].Load() / slotWeight, room
}

// ChangeDomain lets edit change the slots of a domain while the partition serves. It takes the table's lock for one batch
// at a time, so it may miss a slot that moves, or visit it twice. now is the caller's time, and at is the partition's.
func (t *Table) ChangeDomain(now int64, domain uint64, edit func(s *Slot, at int64) (changed bool)) {
	t.Lock()
	defer t.Unlock()
	for i := 0; i < len(t.slots) && t.state == Serving; i++ {
		if s := &t.slots[i]; s.rule != 0 && t.ruleOf(s).Domain == domain {
			t.change(i, func(s *Slot, _ *rules.Rule) bool { return edit(s, t.Time(now)) })
		}
		if (i+1)%sweepBatch == 0 {
			t.Unlock() // charges that wait go first
			t.Lock()
		}
	}
}

package slots

import (
	"iter"
	"math"
	"sync/atomic"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// A Slot is one bucket: a cache line without pointers.
type Slot struct {
	// name is the hash of the key xor the limit's own hash.
	name rules.Hash
	// State holds the numbers that the limit's algorithm reads.
	State limit.State
	// Last is the time of the latest charge. The bucket's time does not go back behind it.
	Last int64
	// rule is the number of the slot's rule, or 0 if the slot is empty. It is written atomically, because Touch may
	// read it without the lock.
	rule uint32
	// Gen is raised by a reset. Its highest bit is StartedCold.
	Gen uint32
	// Until is the time before which the bucket refuses everything. With 0 or onTrial it refuses nothing.
	Until int64
}

// slotBytes is the size of a slot.
const slotBytes = 64

// StartedCold is the bit in a slot's generation that says: the bucket began while its partition had
// lost buckets, so it counts an assumption in the place of what its key had used.
const StartedCold = 1 << 31

// Name returns the name of the slot's bucket.
func (s *Slot) Name() rules.Hash { return s.name }

// BeganCold reports whether the slot has the bit StartedCold.
func (s *Slot) BeganCold() bool { return s.Gen&StartedCold != 0 }

// Resets returns how often the bucket was reset.
func (s *Slot) Resets() uint32 { return s.Gen &^ StartedCold }

// Window returns the hits and the end of a fixed window.
func (s *Slot) Window() (hits, ends int64) { return s.State.Window().Hits, s.State.Window().End }

// Spent returns the hits of a prepaid balance.
func (s *Slot) Spent() int64 { return s.State.Window().Hits }

// Drained returns when a token or leaky bucket has no backlog any more.
func (s *Slot) Drained() int64 { return s.State.Queue().Arrival }

// Use records that hits were taken at a time.
func (s *Slot) Use(at int64) { s.Last, s.Until = at, max(s.Until, 0) }

// Discard lets the next sweep free a slot that says nothing, although it was used lately.
func (s *Slot) Discard() { s.Until = onTrial }

// put fills the i-th slot, which Touch may see.
func (t *Table) put(i int, v *Slot) {
	s, tag := &t.slots[i], uint64(0)
	if v.rule != 0 {
		tag = tagOf(v.name)
	}
	t.index.Load().setTag(i, tag)
	s.name, s.State, s.Last, s.Gen, s.Until = v.name, v.State, v.Last, v.Gen, v.Until
	atomic.StoreUint32(&s.rule, v.rule)
}

// Get returns a copy of a slot, and its rule. The rule is nil if no slot has the name.
func (t *Table) Get(name rules.Hash) (Slot, *rules.Rule) {
	i := t.find(name)
	if i < 0 {
		return Slot{}, nil
	}
	return t.slots[i], t.ruleOf(&t.slots[i])
}

// Detach returns the state of a slot as of a time, with a heap of its own for the entries. The caller may change both.
// A plain copy of a state shares its entries with the slot, and may only be read.
func (t *Table) Detach(s *Slot, now int64) (limit.State, *limit.Heap) {
	st, heap := s.State, UnboundedHeap()
	if l := &t.ruleOf(s).Limit; l.Holds() {
		l.Hold(&st, l.AppendCells(nil, &s.State, &t.heap.Arena, now), heap)
	}
	return st, heap
}

// UnboundedHeap returns a heap for a state that no slot keeps.
func UnboundedHeap() *limit.Heap { return &limit.Heap{Budget: limit.NewBudget(math.MaxInt64)} }

// Hits returns how many hits a slot counts at now.
func (t *Table) Hits(s *Slot, now int64) int64 {
	l := &t.ruleOf(s).Limit
	if !l.Holds() {
		return l.Used(&s.State, nil, now)
	}
	st, heap := t.Detach(s, now) // Used frees the entries that have expired
	return l.Used(&st, &heap.Arena, now)
}

// Has reports whether a slot has a name.
func (t *Table) Has(name rules.Hash) bool { return t.find(name) >= 0 }

// HoldsOther reports whether a name is that of a slot of another rule, which is given by its hash. Other nodes and
// regions must not reach such slots by choosing names.
func (t *Table) HoldsOther(name, rule rules.Hash) bool {
	i := t.find(name)
	return i >= 0 && t.ruleOf(&t.slots[i]).Hash != rule
}

// All yields a copy of each slot, and its rule.
func (t *Table) All() iter.Seq2[Slot, *rules.Rule] {
	return func(yield func(Slot, *rules.Rule) bool) {
		layout := t.layout
		for i := range t.slots {
			if s := &t.slots[i]; s.rule != 0 && !yield(*s, t.ruleOf(s)) {
				return
			}
			t.mustHave(layout)
		}
	}
}

// An Edit changes a slot, which has a rule. It reports whether copies need the change: entries that have merely
// expired need not be copied. It must not keep the slot.
type Edit func(s *Slot, rule *rules.Rule) (changed bool)

// Change lets edit change a slot, and reports false if no slot has the name.
func (t *Table) Change(name rules.Hash, edit Edit) (found bool) {
	i := t.find(name)
	if i >= 0 {
		t.change(i, edit)
	}
	return i >= 0
}

// Numbers returns the slot of a record for a change of its numbers and times, and tells the copies of that change. It
// returns nil if no slot has the name. It is much faster than Change, since such a slot has no entries and no watcher.
func (t *Table) Numbers(name rules.Hash) *Slot {
	i := t.find(name)
	if i < 0 {
		return nil
	}
	if t.catches {
		t.capture.mark(i)
	}
	return &t.slots[i]
}

// change is the function through which a slot changes in any other way. After edit it charges the domains' accounts with what the
// slot has gained or lost, releases a rule that the slot has left, and tells the copies and the watcher.
func (t *Table) change(i int, edit Edit) {
	s, layout := &t.slots[i], t.layout
	number := s.rule
	was := t.rules.Get(number)
	held := was.Rule.Limit.ChunkBytes(&s.State)
	changed := edit(s, was.Rule)
	t.mustHave(layout)
	is := was
	if s.rule != number {
		is = t.rules.Get(s.rule)
		t.bill(was, -slotWeight-held)
		t.bill(is, Weight(s, is.Rule))
		t.rules.Release(number)
	} else if is.Rule.Limit.Holds() {
		t.bill(is, is.Rule.Limit.ChunkBytes(&s.State)-held)
	}
	if changed && t.catches {
		t.capture.mark(i)
	}
	if changed && t.watched {
		t.watcher.Changed(s.name, was.Rule, is.Rule)
	}
}

// setRule gives a slot another rule. An edit may call it once.
func (t *Table) setRule(s *Slot, rule *rules.Rule) {
	number := t.rules.Acquire(rule)
	if number == s.rule {
		t.rules.Release(number)
		return
	}
	atomic.StoreUint32(&s.rule, number)
}

// mustHave panics if slots were added or freed since the table had a layout.
func (t *Table) mustHave(layout uint16) {
	if t.layout != layout {
		panic("slots: a slot was added or freed during an edit or a loop")
	}
}

// A Watcher is told of each change of a slot, with its rule before and after, while the table is locked.
type Watcher interface {
	Changed(name rules.Hash, was, is *rules.Rule)
}

// Watch sets the table's watcher, which may be nil.
func (t *Table) Watch(w Watcher) { t.watcher, t.watched = w, w != nil }

package slots

import (
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/spending"
)

// firstSlots is how many slots a partition starts with while memory is plentiful.
const firstSlots = 8

// A Table is the buckets of one slice of the key space, in open addressing with linear probing. An empty slot ends a
// probe, so freeing one moves its followers up. Its lock guards all fields but index, rules, commons and the heap's budget.
type Table struct {
	sync.Mutex
	slots       []Slot
	index       atomic.Pointer[index] // stored under the lock; nil without slots
	rules       *rules.Registry
	live        int32          // slots in use
	state       PartitionState // whether charges may decide
	catches     bool           // capture is on
	shifted     bool           // the partition's time is not the caller's
	provisional bool           // the counts rest on a copy that may not be the newest
	watched     bool           // watcher is not nil
	// Peeking is set by the holder of the lock while it must convert no bucket.
	Peeking bool
	// pool is the part of their accounts that the buckets count in.
	pool rules.Pool
	// layout changes whenever a slot is added or freed, or the slots are resized.
	layout uint16

	// A warm charge needs nothing from here on, unless changes are captured.
	capture capture
	heap    limit.Heap
	row
	commons *Commons
	watcher Watcher
	known   Known
	// converter may be nil.
	converter Converter
	// hand is the next slot that sweep looks at.
	hand int32
	// converted is the result of [Table.Converted].
	converted bool
	uncopied  uncopiedPermits
}

// Commons is what the tables of a store share. It is safe for concurrent use.
type Commons struct {
	Rules *rules.Registry
	// Sharing says who needs the store's memory. nil stands for the zero Sharing.
	Sharing atomic.Pointer[Sharing]
	// Short is set when memory is refused.
	Short atomic.Bool
	// Checkpoints returns the newest checkpoints of balances. nil stands for none.
	Checkpoints atomic.Pointer[func() *spending.Table]

	// convertedBytes is what the logs that were two windows have asked for so far.
	convertedBytes atomic.Int64
	permit         func(n int64) limit.Receipt
}

// NewCommons returns the commons of a store, which names n new permits by a function.
func NewCommons(permit func(n int64) limit.Receipt) *Commons {
	return &Commons{Rules: rules.NewRegistry(), permit: permit}
}

// Init prepares a zero Table, whose memory comes from a budget and counts in a pool.
func (t *Table) Init(c *Commons, budget *limit.Budget, pool rules.Pool) {
	t.commons, t.rules, t.heap.Budget, t.pool = c, c.Rules, budget, pool
}

// IsReserve reports whether the table holds the buckets that the keys without a slot share.
func (t *Table) IsReserve() bool { return t.pool == rules.PoolReserve }

// Live returns how many slots are in use.
func (t *Table) Live() int { return int(t.live) }

// Heap returns where the table's logs and lists of permits keep their entries.
func (t *Table) Heap() *limit.Heap { return &t.heap }

// Bytes returns what the table holds of its budget.
func (t *Table) Bytes() int64 { return int64(len(t.slots))*slotBytes + t.heap.Arena.Bytes() }

// publish shows Touch the present marks.
func (t *Table) publish() {
	if x := t.index.Load(); x != nil {
		t.index.Store(&index{x.slots, x.tags, t.capture.marks})
	}
}

// ruleOf returns the rule of a slot that is not empty.
func (t *Table) ruleOf(s *Slot) *rules.Rule { return t.rules.Get(s.rule).Rule }

// Room makes sure that one more bucket has a slot. It reports false if memory has none
// and the clock hand found none to free.
func (t *Table) Room(now int64) bool {
	for t.crowded() {
		size := len(t.slots) + t.spare(len(t.slots))
		if t.heap.Budget.Reserve(int64(size-len(t.slots)) * slotBytes) {
			t.resize(size)
			continue
		}
		t.sweep(now, fullLooks)
		if t.crowded() {
			return false
		}
	}
	return true
}

// SpareRoom is Room for a slot that may fill up to 15/16 of the slots if memory has no more: a record
// that the store cannot do without, or a copy from an owner that has such records.
func (t *Table) SpareRoom(now int64) bool {
	return t.Room(now) || (int(t.live)+1)*16 <= len(t.slots)*15
}

// crowded reports whether one more bucket would fill more than 7/8 of the slots.
func (t *Table) crowded() bool { return (int(t.live)+1)*8 > len(t.slots)*7 }

// spare returns by how many slots a partition of so many grows.
func (t *Table) spare(slots int) int { return t.heap.Budget.Spare(slots, firstSlots, slotBytes) }

// resize moves the buckets to other slots, whose bytes were taken from the budget.
func (t *Table) resize(size int) {
	old, grown := t.slots, make([]Slot, size)
	before := t.capture.resize(size)
	t.slots, t.hand = grown, 0
	t.layout++
	x := &index{grown, make([]atomic.Uint64, size/tagsPerWord+1), t.capture.marks}
	for i := range old {
		if old[i].rule != 0 {
			place := x.vacant(old[i].name)
			grown[place] = old[i]
			x.setTag(place, tagOf(old[i].name))
			t.capture.set(place, before.at(i))
		}
	}
	if size == 0 {
		x = nil
	}
	t.index.Store(x)
}

// add gives a bucket that has none a slot and returns its place; room was made before.
func (t *Table) add(b rules.Hash, rule *rules.Rule) int {
	i := t.index.Load().vacant(b)
	s := &t.slots[i]
	t.put(i, &Slot{name: b, rule: t.rules.Acquire(rule)})
	t.live++
	t.layout++
	t.bill(t.rules.Get(s.rule), Weight(s, rule))
	return i
}

// remove empties a slot and moves up the buckets whose probe passes it.
func (t *Table) remove(i int) {
	s := &t.slots[i]
	had := t.rules.Get(s.rule)
	t.bill(had, -Weight(s, had.Rule))
	had.Rule.Limit.Clear(&s.State, &t.heap.Arena)
	t.rules.Release(s.rule)
	t.live--
	t.layout++
	n := len(t.slots)
	for j := i; ; {
		if j++; j == n {
			j = 0
		}
		follower := &t.slots[j]
		if follower.rule == 0 {
			break
		}
		// A follower may move to i unless its home lies between the two, past i.
		if home := Home(follower.name, n); (j-home+n)%n >= (j-i+n)%n {
			t.put(i, follower)
			t.capture.set(i, t.capture.at(j))
			i = j
		}
	}
	t.put(i, &Slot{})
	t.capture.set(i, 0)
}

// Clear empties the table, gives back its memory and ends capture. It leaves the state and the watcher alone.
func (t *Table) Clear() {
	t.billAll(-1)
	for i := range t.slots {
		if number := t.slots[i].rule; number != 0 {
			t.rules.Release(number)
		}
	}
	t.heap.Budget.Release(t.Bytes())
	t.slots, t.live, t.hand, t.heap.Arena = nil, 0, 0, limit.Arena{}
	t.capture, t.catches, t.row, t.shifted, t.provisional = capture{}, false, row{}, false, false
	t.converted = false
	t.layout++
	t.index.Store(nil)
}

package slots

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// A PartitionState says what a store does with the buckets of one partition.
type PartitionState uint8

// The states. A new store serves all partitions.
const (
	Serving PartitionState = iota // charges decide and change buckets
	Cut                           // stopped for good, to be handed over: nothing changes
	Frozen                        // stopped for a while: nothing changes
	Shadow                        // a copy that only Import writes
)

var partitionStateNames = [...]string{"serving", "cut", "frozen", "shadow"}

// String returns the state's name, as "serving".
func (s PartitionState) String() string { return partitionStateNames[s] }

// State returns what the store does with the partition.
func (t *Table) State() PartitionState { return t.state }

// SetState changes the partition's state, and moves its buckets to the pool of that state.
func (t *Table) SetState(to PartitionState) {
	pool := rules.PoolOwn
	if to == Shadow {
		pool = rules.PoolCopies
	}
	t.state, t.converted = to, t.converted && to == Shadow
	if pool != t.pool {
		t.billAll(-1)
		t.pool = pool
		t.billAll(+1)
	}
}

// A row is what a partition keeps beside its buckets. Times are the partition's own.
type row struct {
	// earliest is the time before which no new bucket begins.
	earliest int64
	cold     rules.Cold
	// offset is the partition's time minus the caller's, when the caller's clock showed offsetAt.
	offset, offsetAt int64
}

// Earliest returns the time before which no new bucket begins. What was forgotten could otherwise be had again.
func (t *Table) Earliest() int64 { return t.earliest }

// RaiseEarliest keeps new buckets from beginning before a time.
func (t *Table) RaiseEarliest(to int64) { t.earliest = max(t.earliest, to) }

// slew is how many nanoseconds pass until an offset has shrunk by one: 500 ppm.
const slew = 2000

// SetOffset makes the partition's time the caller's plus an offset, which then shrinks. now is the caller's time.
func (t *Table) SetOffset(now, offset int64) {
	t.offset, t.offsetAt, t.shifted = offset, limit.Clamp(now), offset != 0
}

// Offset returns what is left of the offset when the caller's clock shows now.
func (t *Table) Offset(now int64) int64 {
	shrunk := max(now-t.offsetAt, 0) / slew
	if t.offset < 0 {
		return min(t.offset+shrunk, 0)
	}
	return max(t.offset-shrunk, 0)
}

// Time returns the partition's time when the caller's clock shows now, which is clamped already.
func (t *Table) Time(now int64) int64 {
	if !t.shifted {
		return now
	}
	return t.shift(now)
}

//go:noinline
func (t *Table) shift(now int64) int64 { return limit.Clamp(now + t.Offset(now)) } // rare, and Time must be inlined

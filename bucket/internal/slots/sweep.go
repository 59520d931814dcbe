package slots

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/terms"
)

// lately is how long a neutral bucket keeps its slot after it was last used. A key far below its limit is
// neutral most of the time, and in a flood it would not get another slot.
const lately = int64(time.Minute)

// onTrial is the until of a bucket that was used once, and began while its domain was short of memory. It
// loses its slot as soon as it is neutral, so keys that come once keep at most half of their domain's memory
// beyond their limits. The mark stays in its store.
const onTrial = -1

// try puts a new bucket on trial if its domain is short of memory. A copy is on trial until it changes, so that
// a replica keeps no more than its owner.
func (t *Table) try(i int) {
	s := &t.slots[i]
	if s.Until == 0 && (t.pool == rules.PoolCopies || !t.ample(t.rules.Get(s.rule).Account)) {
		s.Until = onTrial
	}
}

// keeps reports whether a bucket keeps its slot even if it is neutral.
func (t *Table) keeps(s *Slot, now int64) bool {
	return now-s.Last < lately && s.Until != onTrial && !t.IsReserve()
}

// looks is how many slots the clock hand passes for each new bucket: with more than one it
// comes round before the slots have doubled. fullLooks is the same when no memory is left:
// many, but a flood of new keys still costs each of them at most a microsecond or two.
const (
	looks     = 3
	fullLooks = 128
)

// resetHold is how long a bucket that was reset stays known, so that receipts from
// before the reset are refused: longer than any hold of a charge.
const resetHold = int64(10e9)

// Tidy frees a few buckets that say nothing. The caller calls it before it adds one.
func (t *Table) Tidy(now int64) { t.sweep(now, looks) }

// sweep moves the clock hand over the next slots, at most once round, and frees those
// that say nothing a fresh key would not. A bucket stays if it was used lately, or if a
// receiver has yet to get its last change. When the hand has come round, memory that is no
// longer needed is given back.
func (t *Table) sweep(now int64, looks int) {
	for looks = min(looks, len(t.slots)); looks > 0; looks-- {
		s := &t.slots[t.hand]
		if s.rule != 0 && !t.keeps(s, now) && !t.capture.pending(int(t.hand)) && t.Forgettable(s, now) {
			t.RaiseEarliest(now)
			t.remove(int(t.hand)) // another may have moved here: look again
			continue
		}
		if t.hand++; int(t.hand) == len(t.slots) {
			t.hand = 0
			t.shrink()
		}
	}
}

// shrink gives back the slots that the partition would not grow to, and the memory of an arena
// that holds nothing: else a flood of keys of one kind would keep the memory of all others for
// good.
func (t *Table) shrink() {
	t.heap.Arena.Trim(t.heap.Budget)
	need := t.neededSlots()
	if spare := t.spare(need); len(t.slots) > need+2*spare || t.live == 0 && len(t.slots) > spare {
		t.heap.Budget.Release(int64(len(t.slots)-need-spare) * slotBytes)
		t.resize(need + spare)
	}
}

// neededSlots returns the fewest slots that the buckets do not crowd.
func (t *Table) neededSlots() int { return (int(t.live)*8 + 6) / 7 }

// ReleaseSpare gives back the slots that the partition has taken ahead of its need, and reports whether it had any.
func (t *Table) ReleaseSpare() bool {
	need := t.neededSlots()
	if need == 0 || len(t.slots) <= need {
		return false
	}
	t.heap.Budget.Release(int64(len(t.slots)-need) * slotBytes)
	t.resize(need)
	return true
}

// Forgettable reports whether a bucket says nothing that a key without a slot would not
// say from now on.
func (t *Table) Forgettable(s *Slot, now int64) bool {
	now = max(now, s.Last)
	if s.Resets() != 0 && now-s.Last < resetHold || s.Until > now {
		return false
	}
	rule := t.ruleOf(s)
	return rule.Limit.Neutral(&s.State, &t.heap.Arena, now) && !t.keepsNeutral(s, rule, now) && !t.mayBeProlonged(s, rule, now)
}

// longestWindow is how long an edit of a policy's anchor or zone can make a month last, with a day for the zone.
const longestWindow = int64((terms.LongestPeriod + 1) * 24 * time.Hour)

// mayBeProlonged reports whether the hits of a metered month that has ended may still count. A bucket learns of an edit
// that has prolonged its window only with its next charge.
func (t *Table) mayBeProlonged(s *Slot, rule *rules.Rule, now int64) bool {
	meteredMonth := rule.Meter.Days != 0 && rule.Limit.Calendar == limit.Month && rule.Limit.Count != 0
	return meteredMonth && s.State.Window().Hits > 0 && now-s.State.Window().Start < longestWindow
}

// sweepBatch is how many slots SweepAll looks at in one hold of a partition's lock.
const sweepBatch = 1024

// shadowLag is how far SweepAll stays behind the time in a shadow. The owner's clock says when a bucket is neutral,
// and the digest of a hand-over is of a moment that has passed.
const shadowLag = int64(10 * time.Second)

// SweepAll sweeps once round, unless the partition is stopped, and returns at how many slots it looked. It takes
// the table's lock, and now is the caller's time.
func (t *Table) SweepAll(now int64) (looked int) {
	t.Lock()
	defer t.Unlock()
	t.hand = 0
	for most := len(t.slots) + int(t.live); t.state == Serving || t.state == Shadow; { // what is freed takes a look
		if looked == most || t.live == 0 {
			if t.state == Serving && t.heap.Arena.Bytes() > 0 {
				t.shrinkWindows(t.Time(now))
			}
			t.pack()
			break
		}
		at := t.Time(now)
		if t.state == Shadow {
			at = limit.Clamp(at - shadowLag)
		}
		looks := min(most-looked, len(t.slots), sweepBatch)
		t.sweep(at, looks)
		looked += looks
		t.Unlock() // charges that wait go first
		t.Lock()
	}
	return looked
}

// pack gives back the slots and cells that the partition's buckets do not need. It moves chunks, so no
// state outside a slot may hold one.
func (t *Table) pack() {
	if t.live == 0 && len(t.slots) > 0 {
		t.heap.Budget.Release(int64(len(t.slots)) * slotBytes)
		t.resize(0)
	}
	t.shrink()
	t.heap.Compact(func(yield func(*limit.Limit, *limit.State) bool) {
		for i := range t.slots {
			if s := &t.slots[i]; s.rule != 0 && !yield(&t.ruleOf(s).Limit, &s.State) {
				return
			}
		}
	})
}

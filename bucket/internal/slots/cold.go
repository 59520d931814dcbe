package slots

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/spending"
)

// Cold returns what the partition knows of the keys that it has lost. The caller changes it only by SetCold.
func (t *Table) Cold() *rules.Cold { return &t.cold }

// SetCold replaces what the partition knows of lost keys. Before a further loss, each bucket that began cold gets its
// assumption written into its rule, which then shows that the bucket is older than that loss.
func (t *Table) SetCold(c rules.Cold) {
	if t.cold.Since != 0 && c.Since > t.cold.Since {
		for s, rule := range t.All() {
			if s.BeganCold() {
				t.Assume(s.name, t.cold.Assumed(rule))
			}
		}
	}
	t.cold, t.provisional = c, c.Gap != 0 && !c.Replayed
}

// AwaitsCopy reports whether the partition serves, and has lost keys that no copy has given back.
func (t *Table) AwaitsCopy() bool { return t.state == Serving && t.cold.AwaitsCopy() }

// LacksCopy reports whether a bucket began after the last loss of its partition, and lacks what its
// key had used before.
func (t *Table) LacksCopy(s *Slot) bool {
	return s.BeganCold() && t.cold.Assumed(t.ruleOf(s)).At >= t.cold.Since
}

// Uncertain reports whether the verdict on a charge of a slot must say that the key's count was lost.
func (t *Table) Uncertain(s *Slot, rule *rules.Rule, at int64) bool {
	return (s.BeganCold() && !t.cold.Accepts(t.ruleOf(s), rule, at)) || (t.provisional && t.cold.Affects(rule, at))
}

// Checkpoint returns what this region and the others had spent of a bucket at its last checkpoint. Both are 0 unless the
// rule is that of a balance.
func (t *Table) Checkpoint(name rules.Hash, rule *rules.Rule) (here, elsewhere int64) {
	if !rule.Limit.IsBalance() || t.IsReserve() {
		return 0, 0
	}
	return t.Checkpoints().Spent(name.Xor(rule.Hash).Partition(), spending.Bucket(name))
}

// Checkpoints returns the newest checkpoints of all balances, or nil.
func (t *Table) Checkpoints() *spending.Table {
	if newest := t.commons.Checkpoints.Load(); newest != nil {
		return (*newest)()
	}
	return nil
}

// LostSpending returns what a balance without a slot counts as spent: its checkpoint if the partition has lost keys that
// no copy gave back, and otherwise nothing. Declaring the rule warm does not change that.
func (t *Table) LostSpending(name rules.Hash, rule *rules.Rule) (spent int64) {
	if t.cold.Lost() != 0 {
		spent, _ = t.Checkpoint(name, rule)
	}
	return spent
}

// Start makes st the state that a key without a slot has at now: a fresh one, unless the
// partition has lost keys. ok is false if memory has no room for it.
func (t *Table) Start(st *limit.State, name rules.Hash, rule *rules.Rule, now int64) (ok bool) {
	var assumed int64
	if t.cold.Affects(rule, now) {
		assumed = rules.ColdHits(rule)
	}
	if rule.Limit.IsBalance() {
		return rule.Limit.Report(st, nil, now, max(assumed, t.LostSpending(name, rule)))
	}
	if assumed == 0 {
		return true
	}
	return t.StartIn(&t.heap, st, rule)
}

// StartIn gives st the hits that a rule assumes of a lost key, and keeps their entries in a heap.
func (t *Table) StartIn(heap *limit.Heap, st *limit.State, rule *rules.Rule) (ok bool) {
	n, m := rules.ColdHits(rule), limit.Place{Heap: heap}
	if rule.Limit.Algorithm == limit.Concurrency {
		m.Permit = t.commons.permit(n)
	}
	var status limit.Status
	return rule.Limit.Step(&status, st, &m, t.cold.Since, n, true)
}

// Assume marks a bucket as one that began cold with an assumption.
func (t *Table) Assume(name rules.Hash, a rules.Assumption) {
	t.Change(name, func(s *Slot, rule *rules.Rule) bool {
		s.Gen |= StartedCold
		t.setRule(s, rules.Assuming(rule, a))
		return true
	})
}

// Unmark removes the mark StartedCold of a slot, and leaves its state alone.
func (t *Table) Unmark(name rules.Hash) {
	t.Change(name, func(s *Slot, _ *rules.Rule) bool {
		s.Gen &^= StartedCold
		return true
	})
}

// Amend puts a state of another limit in the place of what a bucket assumed. It frees what the state holds. If memory
// has no room for both, the assumed hits stay.
func (t *Table) Amend(name rules.Hash, of *limit.Limit, was *limit.State, now int64) {
	t.Change(name, func(s *Slot, rule *rules.Rule) bool {
		l, m, at := &rule.Limit, limit.Place{Heap: &t.heap}, max(now, s.Last)
		if l.Convert(of, limit.Additive, was, &m, at, t.commons.permit) {
			if l.Count != 0 || l.IsBalance() {
				assumed := t.cold.Assumed(rule)
				if l.Drains() && assumed.Hits == 0 && rule.PartitionMode == rules.PartitionOpen {
					assumed.At = at // only what is left of the copy's backlog is added
				}
				l.Suppose(&s.State, was, &m, at, assumed.At, assumed.Hits)
			}
			of = l
		}
		of.Clear(was, &t.heap.Arena)
		s.Gen &^= StartedCold
		return true
	})
}

// coldRule returns the rule for the i-th slot, which began cold and is charged by a rule at a time. It
// removes the mark once the assumption has no effect any more, and gives the assumed hits back
// if the rule is warm.
func (t *Table) coldRule(i int, rule *rules.Rule, at int64) *rules.Rule {
	name, current := t.slots[i].name, t.ruleOf(&t.slots[i])
	next, fate := t.cold.Next(current, rule, at)
	switch fate {
	case rules.Withdrawn:
		var spent limit.State
		kept := t.cold.Assumed(next)
		current.Limit.Report(&spent, nil, at, kept.Spent) // only a balance has any
		t.Amend(name, &current.Limit, &spent, at)
		if kept.Spent > 0 {
			t.Assume(name, kept)
		}
	case rules.Lapsed:
		t.Unmark(name)
	}
	return next
}

// keepsNeutral reports whether a neutral bucket says more at now than a key without a slot: that nothing
// is assumed of it, or that its count is known.
func (t *Table) keepsNeutral(s *Slot, rule *rules.Rule, now int64) bool {
	if t.cold.Since == 0 {
		return false
	}
	if rule.Limit.Count == 0 {
		return t.cold.Affects(rule, now) && t.cold.Assumed(rule).Spent > 0
	}
	return t.cold.Affects(rule, now) && (!s.BeganCold() || rules.ColdHits(rule) > 0 || t.cold.Assumed(rule).Spent > 0)
}

package slots

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// Add gives a name that has no slot an empty one. The caller has made room, and goes on to change the slot.
func (t *Table) Add(name rules.Hash, rule *rules.Rule) { t.try(t.add(name, rule)) }

// Insert gives a bucket that has no slot one, with a state that was last charged at a time. The state is one that
// [Table.Start] began at now, and [Table.Admit] has made room.
func (t *Table) Insert(name rules.Hash, rule *rules.Rule, st limit.State, now, last int64) {
	i := t.add(name, rule)
	t.try(i)
	t.change(i, func(s *Slot, has *rules.Rule) bool {
		s.State, s.Last = st, last
		if spent := t.LostSpending(name, rule); spent > 0 || t.cold.Affects(rule, now) {
			s.Gen |= StartedCold
			if assumed, carried := t.cold.Initial(rule, spent, now); carried {
				t.setRule(s, rules.Assuming(has, assumed))
			}
		}
		return true
	})
}

// Ensure gives a bucket a slot unless it has one, and reports false if memory has no room.
func (t *Table) Ensure(name rules.Hash, rule *rules.Rule, now int64) bool {
	if t.Has(name) {
		return true
	}
	t.Tidy(now)
	var st limit.State
	if !t.Admit(name, rule, now) || !t.Start(&st, name, rule, now) {
		return false
	}
	t.Insert(name, rule, st, now, max(now, t.earliest))
	return true
}

// Charge is [Table.Change] for a charge at now. The slot first gets the newer of its own rule and that of the charge. A
// newer rule converts the state; if memory has no room for that, the slot keeps the older one.
func (t *Table) Charge(name rules.Hash, rule *rules.Rule, now int64, edit Edit) (found bool) {
	i := t.find(name)
	if i < 0 {
		return false
	}
	if s := &t.slots[i]; s.BeganCold() || !t.rules.Get(s.rule).Known(rule) {
		t.adopt(i, rule, now)
	}
	t.change(i, edit)
	return true
}

// Adopt is [Table.Charge] without an edit. It returns what [Table.Get] returns afterwards.
func (t *Table) Adopt(name rules.Hash, rule *rules.Rule, now int64) (Slot, *rules.Rule) {
	i := t.find(name)
	if i < 0 {
		return Slot{}, nil
	}
	t.adopt(i, rule, now)
	return t.slots[i], t.ruleOf(&t.slots[i])
}

func (t *Table) adopt(i int, rule *rules.Rule, now int64) {
	at := max(now, t.slots[i].Last)
	if t.slots[i].BeganCold() && !rule.Yields {
		rule = t.coldRule(i, rule, at)
	}
	current := t.rules.Get(t.slots[i].rule)
	if !replaces(current, rule, at) || !t.admitsRule(current, rule) {
		return
	}
	t.change(i, func(s *Slot, has *rules.Rule) bool {
		since := rules.ConvertsAt(has, rule, s.Last, at)
		s.Last = at // converting forgets what is over by then
		divided := rule.Limit.Span.Inherits && has.Limit.Calendar == limit.Month && s.State.Window().Start < rule.Limit.Span.From
		before := s.State
		if rules.Convert(has, rule, &s.State, &limit.Place{Heap: &t.heap}, since, t.commons.permit) {
			if divided && t.known != nil && has.Meter.Days != 0 && rule.Limit.Count != 0 {
				s.State.Window().Hits = min(s.State.Window().Hits, t.known.UsedInSpan(s.name, has, rule, at))
			}
			if t.converter != nil {
				t.converter.Converted(s.name, has, rule, before, &s.State, at)
			}
			t.setRule(s, rule)
		}
		return true
	})
}

// replaces reports whether the rule of a charge takes the place of a slot's current one.
func replaces(current *rules.Numbered, rule *rules.Rule, at int64) bool {
	outdated := current.Rule.Version > rule.Version || rule.Yields || rule.Terms.Extra.Outdated(current.Rule.Terms.Extra, at)
	return !current.Known(rule) && !outdated && !current.Same(rule)
}

// WouldConvert reports whether [Table.Adopt] would change a slot.
func (t *Table) WouldConvert(name rules.Hash, rule *rules.Rule, now int64) bool {
	i := t.find(name)
	if i < 0 {
		return false
	}
	s := &t.slots[i]
	current, at, fate := t.rules.Get(s.rule), max(now, s.Last), rules.Kept
	if s.BeganCold() && !rule.Yields {
		rule, fate = t.cold.Next(current.Rule, rule, at)
	}
	return fate != rules.Kept || replaces(current, rule, at)
}

// CopyTo makes a zero Table one that has copies of some slots of t, in memory of its own. The caller must [Table.Clear] it.
func (t *Table) CopyTo(to *Table, names ...rules.Hash) {
	to.Init(t.commons, UnboundedHeap().Budget, t.pool)
	to.row, to.provisional, to.known = t.row, t.provisional, t.known
	to.resize(len(names) + 1) // an empty slot ends a probe
	for _, name := range names {
		s, rule := t.Get(name)
		if rule == nil {
			continue
		}
		to.change(to.add(name, rule), func(copied *Slot, _ *rules.Rule) bool {
			copied.State, copied.Last, copied.Gen, copied.Until = s.State, s.Last, s.Gen, s.Until
			rule.Limit.Rehome(&copied.State, &t.heap.Arena, &to.heap)
			return true
		})
	}
}

// A Converter may correct the state st that a bucket has got from a new rule. It must not add a slot.
type Converter interface {
	Converted(bucket rules.Hash, was, is *rules.Rule, before limit.State, st *limit.State, now int64)
}

// SetConverter sets the table's converter.
func (t *Table) SetConverter(c Converter) { t.converter = c }

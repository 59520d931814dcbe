package slots

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// TwoWindows reports whether a peer reads large sliding windows only as two windows. It needs no lock.
func (t *Table) TwoWindows() bool { return t.commons.TwoWindows.Load() }

// keepReadable turns the i-th slot into two windows if it is a log that a peer cannot read. Such logs are left from before
// that peer came. A shadow stays as its owner has written it.
func (t *Table) keepReadable(i int, now int64) {
	rule := t.ruleOf(&t.slots[i])
	readable := rules.InForm(rule, true)
	if readable == rule || t.state == Shadow {
		return
	}
	t.change(i, func(s *Slot, _ *rules.Rule) bool {
		rule.Limit.ChangeForm(&s.State, &limit.Place{Heap: &t.heap}, max(now, s.Last))
		t.setRule(s, readable)
		return true
	})
}

// InTwoWindows turns an entry that was copied out at a time into two windows, if its limit has two forms.
func (e *Entry) InTwoWindows(cells []limit.Cell, at int64) {
	if e.Rule == nil {
		return
	}
	if other := rules.InForm(e.Rule, true); other != e.Rule {
		e.Rule, e.State = other, e.Rule.Limit.TwoWindowsOf(e.Cells(cells), at)
		e.first, e.end = 0, 0
	}
}

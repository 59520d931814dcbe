package record

import (
	"iter"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Foreign is the state that another region has of a global window or log. It has the sender's limit, and in its
// generation the series of updates that brought it.
type Foreign struct{ record }

// ForeignOf returns a region's state of a bucket.
func ForeignOf(t *slots.Table, bucket rules.Hash, region uint64) Foreign {
	return Foreign{record{t, &kinds[foreignKind], bucket, region}}
}

// ForeignRule returns the rule for the states that a region keeps under a limit, which count in a domain's account.
func ForeignRule(sent *limit.Limit, region, domain uint64) *rules.Rule {
	return &rules.Rule{Limit: *sent, Hash: rules.Hash{Hi: kinds[foreignKind].tag, Lo: region}, Version: 1, Domain: domain}
}

// AllForeign yields the states of a region, each with the series that brought it.
func AllForeign(t *slots.Table, region uint64) iter.Seq2[Foreign, uint32] {
	return func(yield func(Foreign, uint32) bool) {
		hash := rules.Hash{Hi: kinds[foreignKind].tag, Lo: region}
		for s, rule := range t.All() {
			if rule.Hash == hash && !yield(ForeignOf(t, s.Name().Xor(hash), region), s.Gen) {
				return
			}
		}
	}
}

// Read returns a copy of the state's slot, and its rule. The rule is nil if the region has sent none.
func (f *Foreign) Read() (slots.Slot, *rules.Rule) { return f.table.Get(f.name()) }

// Replace stores an entry that a series has brought, and reports whether memory has room. Its rule is a ForeignRule.
func (f *Foreign) Replace(e slots.Entry, cells []limit.Cell, series uint32, now int64) bool {
	if f.Taken() {
		return true
	}
	e.Name, e.Gen, e.Last, e.Until = f.name(), series, min(e.Last, now), 0
	return (f.Exists() || f.table.Admit(e.Rule, now)) && f.table.ReplaceOrEmpty(&e, cells, now)
}

// Empty removes the state's hits, if it exists. Removing its slot would not reach the replica.
func (f *Foreign) Empty() {
	f.table.Change(f.name(), func(s *slots.Slot, rule *rules.Rule) bool {
		if rule.Hash != f.ruleHash() {
			return false
		}
		rule.Limit.Clear(&s.State, &f.table.Heap().Arena)
		return true
	})
}

// keepForeign leaves the state as it is, because its region sends it again.
func keepForeign(r *record, other *slots.Slot, _ *limit.State) {
	r.mergeNumbers(other, func(*slots.Slot) {})
}

package record

import (
	"iter"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/rowname"
)

// A Foreign is the state that another region has of a global window or log. It has the sender's limit, and in its
// generation the series of updates that brought it.
type Foreign struct{ record }

// ForeignOf returns a region's state of a bucket.
func ForeignOf(t *slots.Table, bucket rules.Hash, region uint64) Foreign {
	return Foreign{record{t, &kinds[foreignKind], bucket, region}}
}

// ForeignRule returns the rule for the states that a region keeps of a global rule, under a limit that it has sent. Its
// series has some bits of the global rule's hash.
func ForeignRule(of *rules.Rule, sent *limit.Limit, region uint64) *rules.Rule {
	hash := rules.Hash{Hi: kinds[foreignKind].tag, Lo: region}
	return &rules.Rule{Limit: *sent, Hash: hash, Version: 1, Domain: of.Domain, Series: hashBits(of)}
}

func hashBits(rule *rules.Rule) uint32 { return uint32(rule.Hash.Hi % (1 << rowname.SeriesBits)) }

// IsForeignOf reports whether a ForeignRule may have been made of a global rule. Release v0.4.0 left out the bits.
func IsForeignOf(kept, rule *rules.Rule) bool {
	return kept.Domain == rule.Domain && (kept.Series == hashBits(rule) || kept.Series == 0 && kept.Limit.Algorithm == rule.Limit.Algorithm)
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

// Held reports whether the state is one that its region has lost. Its generation is 0 then, which no series is.
func (f *Foreign) Held() bool {
	s, rule := f.Read()
	return rule != nil && rule.Hash == f.ruleHash() && s.Gen == 0
}

// Hold records that the state's region has lost it.
func (f *Foreign) Hold() {
	if !f.Taken() && !f.Held() {
		f.edit(func(s *slots.Slot) { s.Gen = 0 })
	}
}

// Replace stores an entry that a series has brought, and reports whether memory has room. Its rule is a ForeignRule.
func (f *Foreign) Replace(e slots.Entry, cells []limit.Cell, series uint32, now int64) bool {
	if f.Taken() {
		return true
	}
	e.Name, e.Gen, e.Last, e.Until = f.name(), series, min(e.Last, now), 0
	return (f.Exists() || f.table.Admit(e.Name, e.Rule, now)) && f.table.ReplaceOrEmpty(&e, cells, now)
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

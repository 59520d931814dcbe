// Package record gives a type to each kind of slot that decides nothing: the ledger's counters, names, notices, tenures
// and losses, open reservations, the proofs that something was applied once, and the states of other regions. See docs/adr/0059.
//
// A record holds three numbers until a time. Its rule admits nothing and its Until is its expiry, so code that does not
// know records keeps and copies it as a blocked bucket. The upper half of its rule's hash is its kind, and the lower half
// tells apart the records of one bucket. Only this package knows what the numbers of each kind mean, and the table
// kinds says how each kind merges and expires.
//
// A value such as a [Tenure] names a record in a table, whether or not it exists, and stays valid while slots move. A
// record that does not exist reads as zeros. The caller holds the table's lock. Times are the partition's own, in
// nanoseconds since the Unix epoch.
package record

import (
	"iter"
	"time"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

const (
	// perRecord is how many numbers a record has.
	perRecord = 3
	// NumberBits is the width of a record's numbers. A bucket's first number is a time, and would keep the slot alive if
	// it lay in the future.
	NumberBits = 56
	// milli is the unit of the times in records, in nanoseconds.
	milli = int64(time.Millisecond)
)

// A record is what the types of all kinds share.
type record struct {
	table *slots.Table
	kind  *kind
	// of is the bucket that the record belongs to.
	of rules.Hash
	// index tells apart the records of one bucket and kind.
	index uint64
}

func (r *record) ruleHash() rules.Hash { return rules.Hash{Hi: r.kind.tag, Lo: r.index} }
func (r *record) name() rules.Hash     { return r.of.Xor(r.ruleHash()) }

// Exists reports whether the record has a slot. It may have expired.
func (r *record) Exists() bool { return r.table.Has(r.name()) }

// Holds reports whether the record exists and has not expired at now.
func (r *record) Holds(now int64) bool { return r.read().Until > now }

// Bucket returns the name of the bucket that the record belongs to.
func (r *record) Bucket() rules.Hash { return r.of }

// Domain returns the domain in whose account the record counts. The record exists.
func (r *record) Domain() uint64 {
	_, rule := r.table.Get(r.name())
	return rule.Domain
}

// Slot returns the name of the record's slot.
func (r *record) Slot() rules.Hash { return r.name() }

// Taken reports whether a slot of another rule has the record's name.
func (r *record) Taken() bool { return r.table.HoldsOther(r.name(), r.ruleHash()) }

func (r *record) read() slots.Slot {
	s, _ := r.table.Get(r.name())
	return s
}

// edit changes the record if it exists, and reports whether it does.
func (r *record) edit(change func(s *slots.Slot)) (found bool) {
	return r.table.Change(r.name(), func(s *slots.Slot, _ *rules.Rule) bool {
		change(s)
		return true
	})
}

// expiry returns when a record that is needed until a time may be freed. It returns 0 for a time of 0.
func (r *record) expiry(needed int64) int64 {
	if needed == 0 {
		return 0
	}
	return needed + r.kind.outlasts
}

// open adds the record to a domain's account unless it exists, and reports false if memory has no room.
func (r *record) open(domain uint64, now, needed int64) bool {
	if r.Exists() {
		return true
	}
	t := r.table
	rule := &rules.Rule{
		Limit: limit.Limit{Algorithm: limit.TokenBucket, Period: time.Second}, Hash: r.ruleHash(), Version: 1, Domain: domain,
	}
	if !r.makeRoom(rule, now) {
		return t.Refuse()
	}
	t.Add(r.name(), rule)
	return r.edit(func(s *slots.Slot) {
		s.Until, s.Last = r.expiry(needed), now
		if r.kind.adds && t.AwaitsCopy() {
			s.Gen = slots.StartedCold
		}
	})
}

func (r *record) makeRoom(rule *rules.Rule, now int64) bool {
	if r.kind.vital {
		return r.table.SpareRoom(now)
	}
	return r.table.AdmitKnown(rule, now)
}

// rewrite replaces the numbers of a slot, so that it wins against older copies of itself.
func rewrite(s *slots.Slot, now int64, numbers limit.State) {
	s.State, s.Last = numbers, max(now, s.Last+1)
}

func numbersOf(s *limit.State) [perRecord]*int64 { return [...]*int64{&s.A, &s.B, &s.C} }

// Counts are zigzag-encoded: a day is negative if it has the refund of an earlier one, and a state's numbers are not.
func counted(number int64) int64 { return number>>1 ^ -(number & 1) }

func count(number *int64, more int64) {
	const most = 1<<(NumberBits-1) - 1
	sum := min(max(counted(*number)+more, -most), most)
	*number = sum<<1 ^ sum>>63
}

// Any is a record of any kind. Its methods convert it, and report whether it is of that kind.
type Any struct{ record }

// anyOf returns the record that a slot holds. Its kind is nil if the slot holds a bucket.
func anyOf(t *slots.Table, name rules.Hash, rule *rules.Rule) Any {
	return Any{record{t, kindOf(rule), name.Xor(rule.Hash), rule.Hash.Lo}}
}

// OfAccount reports whether the record is a counter, a late booking or a part of a name.
func (a *Any) OfAccount() bool { return a.kind.tag-firstTag <= nameKind || a.kind == &kinds[lateKind] }

// Delete empties the record, and lets the next sweep free it.
func (a *Any) Delete() {
	a.edit(func(s *slots.Slot) {
		s.State, s.Gen = limit.State{}, 0
		s.Discard()
	})
}

// All yields the records that expire after now. The caller adds no slot meanwhile.
func All(t *slots.Table, now int64) iter.Seq[Any] {
	return func(yield func(Any) bool) {
		for s, rule := range t.All() {
			if s.Until > now && Is(rule) && !yield(anyOf(t, s.Name(), rule)) {
				return
			}
		}
	}
}

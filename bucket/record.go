package bucket

import (
	"iter"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// A record is a slot that holds three numbers until a time, and decides nothing: see docs/adr/0059. Its rule admits
// nothing and its until is its expiry, so code that does not know records keeps and copies it as a blocked bucket.
// The upper half of its rule's hash is its kind, and the lower half tells apart the records of one bucket.
type recordKind uint64

// The kinds are stored. The daily counters come first, and the monthly ones follow in the same order.
const (
	usedRecord recordKind = 0x7765_6972_5f72_6500 + iota
	deniedRecord
	degradedRecord // counts the bookings that were made without the owner
	_
	_
	_
	nameRecord
	appliedRecord
	noticeRecord
	tenureRecord
	lossRecord
	ownRecord
	seenRecord
	foreignRecord // has the limit and the state of another region, and no expiry

	monthly = 3 // is added to the kind of a daily counter
)

// recordBits is the width of a record's numbers. A bucket's first number is a time, and would keep the slot alive
// if it lay in the future.
const recordBits = 56

// kind returns the kind of the records that have the rule, and 0 for the rule of a limit.
func (r *Rule) kind() recordKind {
	if k := recordKind(r.Hash.Hi); k >= usedRecord && k <= foreignRecord {
		return k
	}
	return 0
}

func (k recordKind) counts() bool { return k >= usedRecord && k < nameRecord }

// A recordID names a record within a partition.
type recordID struct {
	of    Hash // is the bucket that it belongs to
	kind  recordKind
	index uint64
}

func (id recordID) ruleHash() Hash { return Hash{uint64(id.kind), id.index} }
func (id recordID) hash() Hash     { return id.of.Xor(id.ruleHash()) }

// record returns the place of a record, which it adds to a domain's account if necessary. It returns -1 if memory has
// no room. Slots move: no place found before is good after it.
func (p *partition) record(id recordID, domain uint64, now, until int64) int {
	if i := p.find(id.hash()); i >= 0 {
		return i
	}
	rule := &Rule{Limit: Limit{Algorithm: TokenBucket, Period: time.Second}, Hash: id.ruleHash(), Version: 1, Domain: domain}
	needed := id.kind == tenureRecord || id.kind == lossRecord
	if needed && !p.spareRoom(now) || !needed && (!p.affords(p.rules.account(rule), claimGrowth, 0) || !p.room(now)) {
		p.commons.refuse()
		p.books.dropped = p.books.dropped || id.kind < ownRecord
		return -1
	}
	i := p.add(id.hash(), p.rules.acquire(rule))
	p.slots[i].until, p.slots[i].last = until, now
	if (id.kind.counts() || id.kind >= ownRecord) && p.replayable() == nil {
		p.slots[i].gen = startedCold // a copy's numbers are to be added to it
	}
	p.changed(i)
	return i
}

// rewrite replaces the numbers of the i-th slot, so that it wins against older copies of itself.
func (p *partition) rewrite(i int, now int64, numbers limit.State) {
	s := &p.slots[i]
	s.state, s.last = numbers, max(now, s.last+1)
	p.changed(i)
}

// records yields the ids and places of the records that have not expired. The caller adds no slot meanwhile.
func (p *partition) records(now int64) iter.Seq2[recordID, int] {
	return func(yield func(recordID, int) bool) {
		for i := range p.slots {
			s := &p.slots[i]
			if s.rule == 0 || s.until <= now {
				continue
			}
			rule := p.rules.get(s.rule).rule
			if kind := rule.kind(); kind != 0 && !yield(recordID{s.bucket.Xor(rule.Hash), kind, rule.Hash.Lo}, i) {
				return
			}
		}
	}
}

// perRecord is how many numbers a record has.
const perRecord = 3

func numbersOf(s *limit.State) [perRecord]*int64 { return [...]*int64{&s.A, &s.B, &s.C} }

// Counters are zigzag-encoded: a day is negative if it has the refund of an earlier one, and a state's numbers are not.
func counted(number int64) int64 { return number>>1 ^ -(number & 1) }

func count(number *int64, more int64) {
	const most = 1<<(recordBits-1) - 1
	sum := min(max(counted(*number)+more, -most), most)
	*number = sum<<1 ^ sum>>63
}

// mergeRecord gives the i-th slot, a record, what another version of it knows. A counter gains the difference between
// other and base, or takes the higher numbers if base is nil.
func (p *partition) mergeRecord(i int, other *slot, base *limit.State) {
	if p.ruleOf(i).kind() == ownRecord {
		p.mergeOwn(i, other, base)
		return
	}
	s := &p.slots[i]
	s.until = max(s.until, other.until)
	switch kind := p.rules.get(s.rule).rule.kind(); {
	case kind.counts():
		for j, own := range numbersOf(&s.state) {
			theirs := counted(*numbersOf(&other.state)[j])
			if base != nil {
				count(own, theirs-counted(*numbersOf(base)[j]))
			} else if theirs != 0 {
				count(own, max(theirs-counted(*own), 0))
			}
		}
	case kind == seenRecord:
		mergeTotal(&s.state, &other.state, base)
	case kind == foreignRecord: // its region sends it again
	case kind == lossRecord:
		s.state.A, s.state.B = min(s.state.A, other.state.A), max(s.state.B, other.state.B)
	case kind == noticeRecord:
		s.state.C |= other.state.C
	case other.last > s.last:
		s.state = other.state
	}
	s.last = max(s.last, other.last)
	p.changed(i)
}

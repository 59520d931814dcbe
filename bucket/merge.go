package bucket

import (
	"fmt"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Merge gives a partition the hits that a copy has and the partition lacks. Copies are read from the same
// partition of other stores, which nobody else may use meanwhile.
type Merge struct {
	From *Store
	// Base is the older copy that the partition's counts rest on. Each bucket gains the difference between From and
	// Base. If Base is nil, a bucket that has counts from before the loss keeps the higher of the two counts.
	// The merge adds the chunks to Base that both From and the partition have counted since.
	Base *Store
	// Provisional is not 0 if a newer copy may follow. A cold partition then stays cold, all its verdicts say so,
	// and the Gap of its header takes this value, by which a later owner finds the base.
	Provisional int64
}

// Merge applies m, and returns the number of buckets in the copy. A cold partition takes the copy as by
// [Store.Replay], or as by [Store.Resume] if the copy was cold itself.
//
// After an error that wraps ErrNoRoom, some buckets are missing, and all others rest on the copy.
func (s *Store) Merge(now int64, partition int, m Merge) (buckets int, err error) {
	now = limit.Clamp(now)
	h := m.From.Header(now, partition)
	if m.Base != nil && m.From.partitions[partition].precedes(&m.Base.partitions[partition]) {
		m.From = m.Base // the difference would undo the calls that only the base has
	}
	cold, err := s.rebase(now, partition, m)
	if err != nil || !cold {
		return m.From.Live(partition), err
	}
	end := replayEnd{provisional: m.Provisional != 0}
	if h.ColdSince == 0 || h.Replayed {
		end.last = !end.provisional
	} else {
		end.base = h.Gap
	}
	return s.add(now, partition, m.From, end)
}

// precedes reports whether a copy is an earlier state of the same counts as another: that one has a record which was written
// after this one's last change. Their stamps cannot tell, because a replica may have calls from after its stamp.
func (p *partition) precedes(other *partition) bool {
	if p.Cold().Lost() != other.Cold().Lost() {
		return false
	}
	var lastChange int64
	for sl := range p.All() {
		lastChange = max(lastChange, sl.Last)
	}
	for sl, rule := range other.All() {
		if record.Is(rule) && sl.Last > lastChange {
			return true
		}
	}
	return false
}

// rebase merges all buckets but those that a replay brings, and reports whether the partition awaits a replay. It
// holds the lock throughout, so the header names the base of every bucket.
func (s *Store) rebase(now int64, partition int, m Merge) (cold bool, err error) {
	p, from := &s.partitions[partition], &m.From.partitions[partition]
	p.Lock()
	defer p.Unlock()
	if p.State() != Serving {
		return false, fmt.Errorf("merge into partition %d: it is %v", partition, p.State())
	}
	p.links.Unlink()
	cold = p.AwaitsCopy()
	if cold && m.Provisional != 0 {
		p.SetCold(rules.Cold{Since: p.Cold().Since, Gap: m.Provisional})
	}
	base, at := p, p.Time(now)
	var baseTable *slots.Table
	var refundedTwice map[Hash]int64
	if m.Base != nil {
		base = &m.Base.partitions[partition]
		baseTable = &base.Table
		s.addResentToBase(at, partition, m)
		refundedTwice = p.books.RefundedTwice(at, baseTable, &from.Table)
	}
	duplicated := p.undoDuplicates(at, baseTable, &from.Table)
	for sl, rule := range from.All() {
		live := p.version(sl.Name())
		if cold && (live.missing() || p.LacksCopy(&live.Slot)) {
			continue
		}
		older, newer := base.version(sl.Name()), version{sl, rule, from}
		var room bool
		if record.Is(rule) {
			room = s.mendRecord(&live, &older, &newer, at)
		} else {
			refunded := min(refundedTwice[sl.Name()], older.hits(at)) // 0 in a later window
			room = s.mend(&live, &older, &newer, duplicated[sl.Name()]-refunded, at)
		}
		if !room {
			err = fmt.Errorf("merge into partition %d: %w", partition, ErrNoRoom)
		}
	}
	if m.Base != nil {
		p.books.CloseSettled(at, &base.Table, &from.Table)
	}
	if m.Base != nil && !cold && err == nil { // a cold partition does this at the end of its replay
		if p.books.MayLackCalls(at) { // otherwise a further copy with the same cancel would give it back again
			p.repeatCancels(at, &from.Table)
		}
		p.refundOwed(at, &from.Table)
		p.refundRests(at, from, base)
	}
	return cold, err
}

// A version is a bucket as one store has it.
type version struct {
	slots.Slot
	// rule is nil if that store lacks the bucket.
	rule *Rule
	in   *partition
}

func (p *partition) version(name Hash) version {
	sl, rule := p.Get(name)
	return version{sl, rule, p}
}

func (v *version) missing() bool { return v.rule == nil }

// hits returns how many hits the bucket counts at a time, without those that a cold start assumed.
func (v *version) hits(at int64) int64 {
	if v.missing() || v.in.Forgettable(&v.Slot, at) {
		return 0
	}
	hits := v.in.Hits(&v.Slot, max(at, v.Last))
	if assumed := v.in.Cold().Assumed(v.rule); v.BeganCold() && rules.Remembers(v.rule, assumed.At, at) {
		hits -= assumed.Hits
	}
	return max(hits, 0)
}

// equals reports whether nothing has happened to a bucket between two versions.
func (v *version) equals(o *version, at int64) bool {
	return !v.missing() && !o.missing() && v.Last == o.Last && v.Gen == o.Gen && v.hits(at) == o.hits(at)
}

// continues reports whether a version of a quota or a balance has all hits of an older one, except those that were given back.
func (v *version) continues(older *version) bool {
	if older.missing() || v.rule.Limit.Algorithm != FixedWindow || v.Last < older.Last {
		return false
	}
	lostSince := v.in.Cold().Lost() > older.in.Cold().Lost()
	return !lostSince && rules.KeepsHits(older.rule, v.rule)
}

// copyInto makes a version the bucket's whole state in a partition, and reports whether memory has room. It does nothing
// if the version says nothing at a time, because a removal would not reach the replica.
func (s *Store) copyInto(p *partition, v *version, at int64) bool {
	var e slots.Entry
	cells := v.in.CopyOut(&e, &v.Slot, at, nil)
	if e.Rule == nil {
		return true
	}
	e.Rule = s.Intern(e.Rule)
	return p.Replace(&e, cells, at)
}

// mend gives the live bucket what has happened between its base and a newer version, and reports whether memory
// has room for that. Permits are left out, because their holders may have released them since. duplicated is what
// the live bucket has gained by calls that the newer version has too.
//
// A newer version that is below its base and does not continue it may have lost hits, so the live bucket keeps those.
func (s *Store) mend(live, base, newer *version, duplicated, at int64) (room bool) {
	p, baseKnown := live.in, base.in != live.in
	untouched := baseKnown && live.equals(base, at) && !live.BeganCold() && !newer.BeganCold()
	continues := baseKnown && newer.continues(base)
	changed := newer.Last > base.Last || (continues && newer.hits(at) < base.hits(at)) // a settlement does not advance Last
	switch {
	case newer.rule.Limit.Algorithm == Concurrency, live.equals(newer, at):
		return true
	case baseKnown && !base.missing() && !changed:
		return true
	case live.missing(), untouched && !newer.in.Forgettable(&newer.Slot, at):
		return s.copyInto(p, newer, at)
	case live.Resets() > newer.Resets() || newer.rule.Version < live.rule.AfreshSince:
		return true // the copy's hits were reset
	}
	missed := newer.hits(at) - duplicated
	if !baseKnown || !newer.BeganCold() || base.BeganCold() { // otherwise newer has none of the base's hits
		missed -= base.hits(at)
	}
	given := record.GivenOf(&p.Table, live.Name())
	if hits, _ := given.Hits(at); hits > 0 && baseKnown {
		missed = min(missed, max(newer.hits(at)-hits, 0))
	}
	p.Change(live.Name(), func(sl *slots.Slot, rule *Rule) bool {
		place := &limit.Place{Heap: p.Heap()}
		sl.Last, sl.Until = max(sl.Last, at), max(sl.Until, newer.Until)
		if reset := baseKnown && newer.Resets() > base.Resets(); reset || continues {
			rule.Limit.GiveBack(&sl.State, place, sl.Last, max(-missed, 0))
		}
		room = rule.Limit.Report(&sl.State, place, sl.Last, max(missed, 0))
		return true
	})
	return room
}

// mendRecord is mend for a record.
func (s *Store) mendRecord(live, base, newer *version, at int64) (room bool) {
	p := live.in
	if base.in != p && record.HasLaterChunk(&newer.Slot, newer.rule, &p.Table) {
		return s.copyInto(p, newer, at) // the merge adds the hits of that chunk, which its sender may yet repeat
	}
	if !record.Merges(newer.rule) {
		return true
	}
	p.books.Merged()
	freed := live.missing() || live.Until <= at // a freed record keeps its slot until the next sweep
	switch {
	case freed && base.in != p && !base.missing() && record.IsReservation(newer.rule):
		return true // it was settled here
	case live.missing():
		return s.copyInto(p, newer, at)
	case base.in == p:
		record.Merge(&p.Table, live.Name(), &newer.Slot, nil)
	case base.missing(), newer.BeganCold() && !base.BeganCold():
		record.Merge(&p.Table, live.Name(), &newer.Slot, new(limit.State))
	case newer.Last >= base.Last:
		record.Merge(&p.Table, live.Name(), &newer.Slot, &base.State)
	}
	return true
}

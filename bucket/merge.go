package bucket

import (
	"fmt"

	"github.com/weir-io/weir/bucket/limit"
)

// A Merge gives a partition the hits that a copy has and the partition lacks. Copies are read from the same
// partition of other stores, which nobody else may use meanwhile.
type Merge struct {
	From *Store
	// Base is the older copy that the partition's counts rest on. Each bucket gains the difference between From and
	// Base. If Base is nil, a bucket that has counts from before the loss keeps the higher of the two counts.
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
	cold, err := s.rebase(now, partition, m)
	if err != nil || !cold {
		return m.From.Live(partition), err
	}
	end := replayEnd{provisional: m.Provisional != 0}
	if h := m.From.Header(now, partition); h.ColdSince == 0 || h.Replayed {
		end.last = !end.provisional
	} else {
		end.base = h.Gap
	}
	return s.add(now, partition, m.From, end)
}

// rebase merges all buckets but those that a replay brings, and reports whether the partition awaits a replay. It
// holds the lock throughout, so the header names the base of every bucket.
func (s *Store) rebase(now int64, partition int, m Merge) (cold bool, err error) {
	p, from := &s.partitions[partition], &m.From.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Serving {
		return false, fmt.Errorf("merge into partition %d: it is %v", partition, p.state)
	}
	p.unlink()
	cold = p.replayable() == nil
	if cold && m.Provisional != 0 {
		p.setGap(m.Provisional)
	}
	base, at := p, p.time(now)
	if m.Base != nil {
		base = &m.Base.partitions[partition]
	}
	for j := range from.slots {
		newer := &from.slots[j]
		if newer.rule == 0 {
			continue
		}
		i := p.find(newer.bucket)
		if cold && (i < 0 || p.awaitsCopy(&p.slots[i])) {
			continue
		}
		mend := s.mend
		if from.version(j).limitRule().kind() != 0 {
			mend, p.books.examined, p.books.notified = s.mendRecord, false, false
		}
		if !mend(p.version(i), base.version(base.find(newer.bucket)), from.version(j), at) {
			err = fmt.Errorf("merge into partition %d: %w", partition, ErrNoRoom)
		}
	}
	return cold, err
}

// A version is a bucket as one store has it. Its slot is nil if that store lacks the bucket.
type version struct {
	*slot
	in    *partition
	place int
}

func (p *partition) version(i int) version {
	if i < 0 {
		return version{in: p}
	}
	return version{&p.slots[i], p, i}
}

func (v version) limitRule() *Rule { return v.in.rules.get(v.rule).rule }
func (v version) beganCold() bool  { return v.slot != nil && v.gen&startedCold != 0 }

// hits returns how many hits the bucket counts at a time, without those that a cold start assumed.
func (v version) hits(at int64) int64 {
	if v.slot == nil || v.in.forgettable(v.slot, at) {
		return 0
	}
	rule := v.limitRule()
	hits := rule.Limit.Used(&v.state, &v.in.heap.Arena, max(at, v.last))
	if assumed := v.in.row.supposed(rule); v.beganCold() && rule.remembers(assumed.at, at) {
		hits -= assumed.hits
	}
	return max(hits, 0)
}

// equals reports whether nothing has happened to a bucket between two versions.
func (v version) equals(o version, at int64) bool {
	return v.slot != nil && o.slot != nil && v.last == o.last && v.gen == o.gen && v.hits(at) == o.hits(at)
}

// mend gives the live bucket what has happened between its base and a newer version, and reports whether memory
// has room for that. Permits are left out, because their holders may have released them since.
func (s *Store) mend(live, base, newer version, at int64) bool {
	p, rule, baseKnown := live.in, newer.limitRule(), base.in != live.in
	switch {
	case rule.Limit.Algorithm == Concurrency, rule.Hash == s.counted.Hash, live.equals(newer, at):
		return true
	case baseKnown && base.slot != nil && newer.last <= base.last:
		return true
	case live.slot == nil, baseKnown && live.equals(base, at) && !live.beganCold() && !newer.beganCold():
		var e entry
		cells := newer.in.copyOut(&e, newer.slot, at, nil)
		if e.rule == nil {
			break // a removal would not reach the replica
		}
		e.rule = s.Intern(e.rule)
		return p.replace(&e, cells, at)
	}
	if live.slot == nil || live.generation() > newer.generation() || rule.Version < live.limitRule().AfreshSince {
		return true // the copy's hits have expired, or were reset
	}
	missed := newer.hits(at)
	if !baseKnown || !newer.beganCold() || base.beganCold() { // otherwise newer has none of the base's hits
		missed -= base.hits(at)
	}
	defer p.reweigh(live.slot, p.weight(live.slot))
	p.changed(live.place)
	l, place := &live.limitRule().Limit, &limit.Place{Heap: &p.heap}
	live.last, live.until = max(live.last, at), max(live.until, newer.until)
	if missed < 0 && baseKnown && newer.generation() > base.generation() {
		l.GiveBack(&live.state, place, live.last, -missed)
	}
	return l.Report(&live.state, place, live.last, max(missed, 0))
}

// mendRecord is mend for a record of the ledger.
func (s *Store) mendRecord(live, base, newer version, at int64) bool {
	switch {
	case live.slot == nil:
		var e entry
		if cells := newer.in.copyOut(&e, newer.slot, at, nil); e.rule != nil {
			e.rule = s.Intern(e.rule)
			return live.in.replace(&e, cells, at)
		}
	case base.in == live.in:
		live.in.mergeRecord(live.place, newer.slot, nil)
	case base.slot == nil, newer.beganCold() && !base.beganCold():
		live.in.mergeRecord(live.place, newer.slot, new(limit.State))
	case newer.last >= base.last:
		live.in.mergeRecord(live.place, newer.slot, &base.state)
	}
	return true
}

// setGap sets the Gap of the partition's header, after its other fields.
func (p *partition) setGap(gap int64) {
	p.row.gap = gap
	p.provisional = gap != 0 && !p.row.replayed
}

package bucket

import (
	"errors"
	"fmt"

	"github.com/weir-io/weir/bucket/limit"
)

// ErrKnown is returned by Replay for a partition that has lost no buckets, or has been
// given them back: a copy never changes what a partition knows.
var ErrKnown = errors.New("the partition knows its buckets")

// Replay gives a partition that lost buckets what a cold copy of them knows, which was
// imported into the same partition of another store. The copy's counts replace those that
// the keys' ColdStart supposed, and the charges since the loss are added to them. Keys that
// were known all along stay as they are. After that the partition counts as replayed:
// unknown keys of a rule with [ColdFresh] or [ColdReplay] begin fresh, and no other copy has any effect.
// If the header of the other store says that the copy itself lacks keys, unknown keys begin
// fresh only once that loss has no effect any more.
//
// The error wraps ErrNoRoom if memory has no room for all buckets. Then the partition has a
// part of them and is cold still; a further copy adds what is missing.
func (s *Store) Replay(now int64, partition int, from *Store) (buckets int, err error) {
	return s.add(now, partition, from, replayEnd{last: true})
}

// Resume is [Store.Replay] for a copy that lacks counts, and leaves the partition cold: a further copy may bring
// the buckets that this one lacks. If the header of the other store names a loss, the partition is cold
// since that one. The caller must then give it no other copy that was made after that loss.
func (s *Store) Resume(now int64, partition int, from *Store) (buckets int, err error) {
	return s.add(now, partition, from, replayEnd{})
}

// A replayEnd says what becomes of a partition's header once it has the buckets of a copy.
type replayEnd struct {
	last        bool  // the partition is cold no more
	provisional bool  // the header stays as it is
	base        int64 // the Gap of a copy that was cold itself
}

// add gives a partition the buckets of a copy, which may be the last one that it takes.
func (s *Store) add(now int64, partition int, from *Store, end replayEnd) (buckets int, err error) {
	now = limit.Clamp(now)
	p, source := &s.partitions[partition], &from.partitions[partition]
	gap := from.Header(now, partition).Lost()
	var entries []entry
	var still []coldBucket
	var cells []limit.Cell
	for next, more := 0, true; more; {
		entries, cells = entries[:0], cells[:0]
		source.mu.Lock()
		for ; next < len(source.slots) && len(entries) < batchEntries && len(cells) < batchCells; next++ {
			if source.slots[next].rule == 0 {
				continue
			}
			var e entry
			if cells = source.copyOut(&e, &source.slots[next], now, cells); e.rule != nil {
				e.rule = s.Intern(e.rule)
				entries = append(entries, e)
			}
		}
		more = next < len(source.slots)
		source.mu.Unlock()
		n, err := s.replay(p, now, entries, cells, &row{cold: gap}, &still)
		buckets += n
		if err != nil {
			return buckets, fmt.Errorf("replay partition %d: %w", partition, err)
		}
	}
	return buckets, s.endReplay(now, p, gap, still, end)
}

// A coldBucket is a bucket that had begun cold when it was copied.
type coldBucket struct {
	bucket Hash
	supposition
}

// replay is Replay for a few buckets of a copy, whose row is of. It appends to still those that
// the copy gave a supposition of an earlier loss.
func (s *Store) replay(p *partition, now int64, entries []entry, cells []limit.Cell, of *row, still *[]coldBucket) (buckets int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.replayable(); err != nil {
		return 0, err
	}
	at := p.time(now)
	for i := range entries {
		e := &entries[i]
		if j := p.find(e.bucket); j < 0 || p.awaitsCopy(&p.slots[j]) {
			if sup := of.supposed(e.rule); e.gen&startedCold != 0 && (e.rule.misses(sup.at, at) || e.rule.kind() != 0 && of.cold != 0) {
				*still = append(*still, coldBucket{e.bucket, sup})
			}
			if !s.recall(p, j, e, cells, at) {
				return buckets, ErrNoRoom
			}
		}
		buckets++
	}
	return buckets, nil
}

func (p *partition) replayable() error {
	if p.state != Serving {
		return fmt.Errorf("it is %v", p.state)
	}
	if p.row.cold == 0 || p.row.replayed {
		return ErrKnown
	}
	return nil
}

// recall gives one bucket what a copy knows of it, and reports whether memory has room. i is the
// place of the bucket, which began cold, or -1.
func (s *Store) recall(p *partition, i int, e *entry, cells []limit.Cell, at int64) bool {
	e.gen &^= startedCold
	if i < 0 || p.forgettable(&p.slots[i], at) {
		return p.replace(e, cells, at)
	}
	if e.rule.kind() != 0 {
		p.slots[i].gen &^= startedCold
		p.mergeRecord(i, &slot{state: e.state, last: e.last, until: e.until}, new(limit.State))
		return true
	}
	if rule := p.rules.get(p.slots[i].rule).rule; e.rule.Version < rule.AfreshSince && rule.Limit.Algorithm != Concurrency {
		s.amend(p, i, &rule.Limit, new(limit.State), at) // the copy's hits were reset
		return true
	}
	was := e.state
	if held := cells[e.first:e.end]; len(held) > 0 && !e.rule.Limit.Hold(&was, held, &p.heap) {
		return false
	}
	if e.until > at {
		p.slots[i].until = max(p.slots[i].until, e.until)
	}
	s.amend(p, i, &e.rule.Limit, &was, at)
	return true
}

// amend puts a state of another limit in the place of what the ColdStart of the i-th slot
// supposed. It frees what the state holds. If memory has no room for both, the supposition
// stays.
func (s *Store) amend(p *partition, i int, of *Limit, was *limit.State, at int64) {
	sl := &p.slots[i]
	defer p.reweigh(sl, p.weight(sl))
	rule := p.rules.get(sl.rule).rule
	l, m := &rule.Limit, limit.Place{Heap: &p.heap}
	at = max(at, sl.last)
	if l.Convert(of, Additive, was, &m, at, s.NewPermit) {
		if l.Count != 0 {
			sup := p.row.supposed(rule)
			l.Suppose(&sl.state, was, &m, at, sup.at, sup.hits)
		}
		of = l
	}
	of.Clear(was, &p.heap.Arena)
	sl.gen &^= startedCold
	p.changed(i)
}

// endReplay makes the partition one that knows its buckets, if the copy is the last. Those that began cold and are
// not in the copy had used nothing, unless their rule distrusts copies or the copy lacks keys that
// were lost at gap. The buckets in still keep the suppositions that they have from the copy.
func (s *Store) endReplay(now int64, p *partition, gap int64, still []coldBucket, end replayEnd) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.replayable(); err != nil {
		return err
	}
	at := p.time(now)
	if end.last {
		p.row.replayed = true
		p.setGap(gap)
	} else if gap != 0 && !end.provisional {
		p.row.cold = min(p.row.cold, gap)
		p.setGap(end.base)
	}
	for i := range p.slots {
		sl := &p.slots[i]
		if sl.rule == 0 || sl.gen&startedCold == 0 {
			continue
		}
		if rule := p.rules.get(sl.rule).rule; rule.trustsCopy() && !p.row.coldAt(rule, at) {
			s.amend(p, i, &rule.Limit, new(limit.State), at)
		} else if rule.kind() != 0 && p.row.replayed {
			sl.gen &^= startedCold
			p.changed(i)
		}
	}
	p.unlink()
	p.books.examined, p.books.notified = false, false
	for _, b := range still {
		if i := p.find(b.bucket); i >= 0 {
			p.slots[i].gen |= startedCold
			p.pin(i, b.supposition)
		}
	}
	return nil
}

// Used returns charges that report what the buckets of a partition count at now. A bucket that
// is charged with them counts those hits besides its own. Permits are left out, since they are
// held by clients; permits is how many buckets hold some.
func (s *Store) Used(now int64, partition int) (charges []Charge, permits int) {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.time(limit.Clamp(now))
	for i := range p.slots {
		sl := &p.slots[i]
		if sl.rule == 0 || p.forgettable(sl, now) {
			continue
		}
		rule := p.rules.get(sl.rule).rule
		l := &rule.Limit
		if rule.Hash == s.counted.Hash || rule.kind() != 0 {
			continue
		}
		if l.Algorithm == Concurrency {
			permits++
			continue
		}
		if hits := l.Used(&sl.state, &p.heap.Arena, now); hits > 0 {
			charges = append(charges, Charge{Hash: sl.bucket.Xor(rule.Hash), Rule: rule, Hits: hits, Intent: Report})
			if rule.Global && l.Drains() {
				p.ownReport(&charges[len(charges)-1], now)
			}
		}
	}
	return charges, permits
}

package bucket

import (
	"errors"
	"fmt"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// ErrKnown is returned by Replay for a partition that has lost no buckets, or has been
// given them back: a copy never changes what a partition knows.
var ErrKnown = errors.New("the partition knows its buckets")

// Replay gives a partition that lost buckets what a cold copy of them knows, which was
// imported into the same partition of another store. The copy's counts replace those that
// the keys' ColdStart assumed, and the charges since the loss are added to them. Keys that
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

// add gives a partition the buckets of a copy, which may be the last one that it takes. The partitions that were restored
// first have grown while memory was plentiful. If there is no room, they give their spare slots back.
func (s *Store) add(now int64, partition int, from *Store, end replayEnd) (buckets int, err error) {
	buckets, err = s.addIfRoom(now, partition, from, end)
	if !errors.Is(err, ErrNoRoom) {
		return buckets, err
	}
	if released := s.releaseSpareSlots(); !released {
		return buckets, err
	}
	return s.addIfRoom(now, partition, from, end)
}

// releaseSpareSlots reports whether a partition had some.
func (s *Store) releaseSpareSlots() (released bool) {
	for partition := range s.partitions {
		p := s.locked(partition)
		released = p.ReleaseSpare() || released
		p.Unlock()
	}
	return released
}

func (s *Store) addIfRoom(now int64, partition int, from *Store, end replayEnd) (buckets int, err error) {
	now = limit.Clamp(now)
	p, source := &s.partitions[partition], &from.partitions[partition]
	gap := from.Header(now, partition).Lost()
	var still []coldBucket
	var batch slots.Cursor
	for more := true; more; {
		more = batch.Read(&source.Table, now)
		if end.provisional {
			p.dropBehindCheckpoints(&batch)
		}
		n, err := s.replay(p, now, &batch, &rules.Cold{Since: gap}, &still)
		buckets += n
		if err != nil {
			return buckets, fmt.Errorf("replay partition %d: %w", partition, err)
		}
	}
	return buckets, s.endReplay(now, p, source, gap, still, end)
}

// A coldBucket is a bucket that had begun cold when it was copied.
type coldBucket struct {
	bucket  Hash
	assumed rules.Assumption
}

// replay is Replay for a few buckets of a copy, which has lost keys as of says. It appends to still those that
// the copy gave an assumption of an earlier loss.
func (s *Store) replay(p *partition, now int64, batch *slots.Cursor, of *rules.Cold, still *[]coldBucket) (buckets int, err error) {
	p.Lock()
	defer p.Unlock()
	if err := p.replayable(); err != nil {
		return 0, err
	}
	at := p.Time(now)
	for i := range batch.Entries {
		e := &batch.Entries[i]
		e.Rule = s.Intern(e.Rule)
		if live := p.version(e.Name); live.missing() || p.LacksCopy(&live.Slot) {
			assumed := of.Assumed(e.Rule)
			stillCold := rules.Misses(e.Rule, assumed.At, at) || ((record.Is(e.Rule) || assumed.Spent > 0) && of.Since != 0)
			if e.Gen&slots.StartedCold != 0 && stillCold {
				*still = append(*still, coldBucket{e.Name, assumed})
			}
			if room := p.recall(&live, e, batch.Cells, at); !room {
				return buckets, ErrNoRoom
			}
			if e.Rule.Limit.Algorithm == Concurrency {
				s.applyEarlyReleases(p, at, e.Name, e.Cells(batch.Cells))
			}
		}
		buckets++
	}
	return buckets, nil
}

func (p *partition) replayable() error {
	if p.State() != Serving {
		return fmt.Errorf("it is %v", p.State())
	}
	if !p.AwaitsCopy() {
		return ErrKnown
	}
	return nil
}

// recall gives one bucket what a copy knows of it, and reports whether memory has room. The live bucket is missing, or
// began cold.
func (p *partition) recall(live *version, e *slots.Entry, cells []limit.Cell, at int64) bool {
	e.Gen &^= slots.StartedCold
	switch {
	case live.missing() || p.Forgettable(&live.Slot, at):
		return p.Replace(e, cells, at)
	case record.Is(e.Rule):
		p.Unmark(e.Name)
		record.Merge(&p.Table, e.Name, &slots.Slot{State: e.State, Last: e.Last, Gen: e.Gen, Until: e.Until}, new(limit.State))
		return true
	case e.Rule.Version < live.rule.AfreshSince && live.rule.Limit.Algorithm != Concurrency:
		p.Amend(e.Name, &live.rule.Limit, new(limit.State), at) // the copy's hits were reset
		return true
	}
	was := e.State
	if held := e.Cells(cells); len(held) > 0 && !p.Hold(&was, e.Rule, held) {
		return false
	}
	if e.Until > at {
		p.Change(e.Name, func(sl *slots.Slot, _ *Rule) bool {
			sl.Until = max(sl.Until, e.Until)
			return true
		})
	}
	p.Amend(e.Name, &e.Rule.Limit, &was, at)
	return true
}

// endReplay makes the partition one that knows its buckets, if the copy is the last. Those that began cold and are
// not in the copy had used nothing, unless their rule distrusts copies or the copy lacks keys that
// were lost at gap. The buckets in still keep the assumptions that they have from the copy.
func (s *Store) endReplay(now int64, p, source *partition, gap int64, still []coldBucket, end replayEnd) error {
	p.Lock()
	defer p.Unlock()
	if err := p.replayable(); err != nil {
		return err
	}
	at := p.Time(now)
	if end.last {
		p.SetCold(rules.Cold{Since: p.Cold().Since, Replayed: true, Gap: gap})
	} else if gap != 0 && !end.provisional {
		p.SetCold(rules.Cold{Since: min(p.Cold().Since, gap), Gap: end.base})
		p.books.Resumed()
	}
	for sl, rule := range p.All() {
		switch {
		case !sl.BeganCold():
		case p.Cold().Lost() != 0 && p.Cold().Assumed(rule).Spent > 0: // its checkpoint holds even if the rule is warm
		case rules.TrustsCopy(rule) && !p.Cold().Affects(rule, at):
			p.Amend(sl.Name(), &rule.Limit, new(limit.State), at)
		case record.Is(rule) && p.Cold().Replayed:
			p.Unmark(sl.Name())
		}
	}
	p.links.Unlink()
	p.books.Merged()
	for _, b := range still {
		p.Assume(b.bucket, b.assumed)
	}
	if !end.provisional {
		p.repeatCancels(at, &source.Table)
		p.refundOwed(at, &source.Table)
		p.refundRests(at, source, nil)
	}
	return nil
}

// Used returns charges that report what the buckets of a partition count at now. A bucket that
// is charged with them counts those hits besides its own. Permits are left out, since they are
// held by clients; permits is how many buckets hold some.
func (s *Store) Used(now int64, partition int) (charges []Charge, permits int) {
	p := s.locked(partition)
	defer p.Unlock()
	now = p.Time(limit.Clamp(now))
	for sl, rule := range p.All() {
		if record.Is(rule) || p.Forgettable(&sl, now) {
			continue
		}
		if rule.Limit.Algorithm == Concurrency {
			permits++
			continue
		}
		hits := p.Hits(&sl, now)
		if hits <= 0 {
			continue
		}
		c := Charge{Hash: sl.Name().Xor(rule.Hash), Rule: rule, Hits: hits, Intent: Report}
		if rule.Global && rule.Limit.Drains() { // the other regions still count these hits, and send their own
			c.Hits, c.Rule = min(hits, p.links.OwnHits(sl.Name(), now)), rule.With(rule.Limit)
			c.Rule.Global = false
		}
		charges = append(charges, c)
	}
	return charges, permits
}

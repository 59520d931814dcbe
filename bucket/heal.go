package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Generation tells the resets of a bucket apart, and rises with each. The zero Generation is that
// of a bucket which the store does not have.
type Generation uint32

func generation(sl *slots.Slot) Generation { return Generation(sl.Resets()) + 1 }

// Stamp turns the receipt of hits that were taken on rights, and healed since, into one of their bucket.
func (g Generation) Stamp(receipt Receipt) Receipt { return stamp(receipt, uint32(max(g, 1)-1)) }

// Base says what the bucket of c would answer to n hits, whatever the state of its partition: a
// node that decides on rights begins with what its copy knows. Base changes no bucket, and does not
// round durations.
func (s *Store) Base(status *Status, now int64, c *Charge, n int64) Generation {
	p, rule := s.of(c), s.adapted(c.Rule)
	p.Lock()
	defer p.Unlock()
	defer rules.RetryScaled(c.Rule, status, n)
	now = p.Time(limit.Clamp(now))
	m := limit.Place{Heap: p.Heap()}
	sl, current := p.Get(c.Bucket())
	st := sl.State
	if current == nil {
		if room := p.Start(&st, c.Bucket(), rule, now); !room { // full memory must not make a cold key look unused
			m.Heap = slots.UnboundedHeap()
			p.StartIn(m.Heap, &st, rule)
		}
		// This node may have no copy of the partition, and a share of all grants would be far more than is left.
		here, elsewhere := p.Checkpoint(c.Bucket(), rule)
		if here > 0 {
			rule.Limit.Report(&st, &m, now, max(here-rule.Limit.Used(&st, &m.Arena, now), 0))
		}
		all := st
		rule.Limit.Report(&all, &m, now, elsewhere)
		rule.Limit.Step(status, &all, &m, now, n, false)
		p.narrow(status, c, &rule.Limit, st, m.Heap, now, n)
		rule.Limit.Clear(&st, &m.Arena)
		return 0
	}
	now = max(now, sl.Last)
	if _, replaces := rule.Replaces(current); replaces {
		st, m.Heap = p.Detach(&sl, now)
		rules.Convert(current, rule, &st, &m, rules.ConvertsAt(current, rule, sl.Last, now), s.NewPermit)
		current = rule
	}
	current.Limit.Step(status, &st, &m, now, n, false)
	p.narrow(status, c, &current.Limit, st, m.Heap, now, n)
	if sl.Until > now {
		status.Block(sl.Until - now)
	}
	return generation(&sl)
}

// A Tally is what another node admitted of one bucket on its rights.
type Tally struct {
	Hash Hash // of the key
	Rule *Rule
	Base Generation // of the sender's copy of the bucket: a later reset makes the tally void
	limit.Tally
	Deferred *Deferred // nil for most
}

// A Chunk is tallies of one partition. A sender's numbers rise, and it sends the next chunk of a
// partition only after the last one was counted.
type Chunk struct {
	Partition int
	Number    int64 // from 1
	Tallies   []Tally
	// Sender, unless it is empty, names an earlier process of the sending node, which saved the chunk when it stopped.
	Sender string
}

// ErrNotServing is returned by Heal for a partition that does not decide, or that is about to get its records back. The
// chunk is to be sent again, to the owner of that time.
var ErrNotServing = errors.New("the partition does not serve")

// ErrCounted is returned by Heal for a chunk that was counted before. It is not to be sent again.
var ErrCounted = errors.New("the chunk was counted before")

// copyWait is for how long a partition that has lost its records refuses the chunks that depend on them. After a restart,
// the copy on a disk comes back within that time.
const copyWait = int64(10 * time.Second)

// expectsCopy reports whether the partition has just lost its records, and may get them back at any moment.
func (p *partition) expectsCopy(now int64) bool {
	return p.AwaitsCopy() && now-p.Cold().Since < copyWait
}

// needsRecords reports whether a tally is booked, or acts on an earlier call. Without the partition's records it could count
// twice, and a cancel would not find its reservation.
func (t Tally) needsRecords() bool { return t.Deferred != nil && t.Deferred.LostSince == 0 }

// Heal adds a chunk to its partition, once. sender names a process, and
// sent is the time of that process when the chunk arrived, as well as the caller knows it. After
// [Store.TakeOverLedger] the store may keep the chunk, so the caller must not change it.
//
// After an error nothing has changed; it wraps ErrCounted, ErrMalformed, ErrNotServing or ErrNoRoom.
// dropped is how many tallies of a chunk that was counted had no room in memory.
func (s *Store) Heal(now int64, sender string, sent int64, c *Chunk) (dropped int, err error) {
	if !c.possible() || sent != limit.Clamp(sent) {
		return 0, fmt.Errorf("%w chunk %d of partition %d", ErrMalformed, c.Number, c.Partition)
	}
	p := s.locked(c.Partition)
	defer p.Unlock()
	if p.State() != Serving {
		return 0, ErrNotServing
	}
	now = p.Time(limit.Clamp(now))
	if p.expectsCopy(now) && slices.ContainsFunc(c.Tallies, Tally.needsRecords) {
		return 0, ErrNotServing
	}
	sender = cmp.Or(c.Sender, sender)
	from := record.SenderOf(&p.Table, sender)
	switch {
	case from.Taken():
		return 0, fmt.Errorf("%w sender: a bucket has its name", ErrMalformed)
	case from.LastChunk() >= c.Number:
		return 0, ErrCounted
	}
	if room := from.SetLastChunk(now, c.Number); !room {
		return 0, ErrNoRoom
	}
	if p.books.MayLackCalls(now) && !p.AwaitsCopy() {
		s.firstChunks.add(now, sender, firstChunk{c, now - sent})
	}
	for i := range c.Tallies {
		if !s.addTally(p, now, now-sent, &c.Tallies[i]) {
			dropped++
		}
	}
	return dropped, nil
}

// possible reports whether an overlay can have made the chunk.
func (c *Chunk) possible() bool {
	for i := range c.Tallies {
		if t := &c.Tallies[i]; t.Hash.Partition() != c.Partition || !t.Rule.Limit.PossibleTally(t.Tally) {
			return false
		}
	}
	return c.Partition >= 0 && c.Partition < Partitions && c.Number > 0 && c.Number <= MaxCount
}

// addTally adds one tally to its bucket, and reports whether memory has room for that.
func (s *Store) addTally(p *partition, now, shift int64, t *Tally) (room bool) {
	if t.Deferred != nil {
		return s.addDeferred(p, now, shift, t)
	}
	return s.addHits(p, now, shift, t)
}

// addHits is addTally for the hits alone.
func (s *Store) addHits(p *partition, now, shift int64, t *Tally) (room bool) {
	name, rule := t.Hash.Xor(t.Rule.Hash), s.adapted(t.Rule)
	if !p.Ensure(name, rule, now) {
		return false
	}
	sl, has := p.Get(name)
	wasReset := t.Base != 0 && t.Base < generation(&sl)
	beganAfresh := rule.Version < has.AfreshSince && rule.Limit.Algorithm != Concurrency
	if wasReset || beganAfresh {
		return true
	}
	p.Adopt(name, rule, now)
	shared := p.changeHits(name, now, func(sl *slots.Slot, l *Limit, at int64) bool {
		sl.Last = at
		room = l.Add(&rule.Limit, &sl.State, &limit.Place{Heap: p.Heap()}, at, shift, t.Tally)
		return true
	})
	if rule.Limit.Algorithm == Concurrency {
		s.applyEarlyReleases(p, now, name, t.Cells)
	}
	p.redeem(now, name, rule)
	return room && shared
}

package bucket

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket/limit"
)

// A Generation tells the resets of a bucket apart, and rises with each. The zero Generation is that
// of a bucket which the store does not have.
type Generation uint32

func (s *slot) generation() Generation { return Generation(s.gen&^startedCold) + 1 }

// Stamp turns the receipt of hits that were taken on rights, and healed since, into one of their bucket.
func (g Generation) Stamp(receipt Receipt) Receipt { return stamp(receipt, uint32(max(g, 1)-1)) }

// Base says what the bucket of c would answer to n hits, whatever the state of its partition: a
// node that decides on rights begins with what its copy knows. Base changes no bucket, and does not
// round durations.
func (s *Store) Base(status *Status, now int64, c *Charge, n int64) Generation {
	p, rule := s.of(c), s.adapted(c.Rule)
	p.mu.Lock()
	defer p.mu.Unlock()
	defer c.Rule.retryScaled(status, n)
	now = p.time(limit.Clamp(now))
	m := limit.Place{Heap: &p.heap}
	i := p.find(c.Bucket())
	if i < 0 {
		var st limit.State
		if !s.start(p, &st, rule, now) { // full memory must not make a cold key look unused
			m = s.memory(p, &rule.Limit, rule.coldHits(), true)
			m.Heap = &limit.Heap{Budget: limit.NewBudget(math.MaxInt64)}
			rule.Limit.Step(status, &st, &m, p.row.cold, rule.coldHits(), true)
		}
		rule.Limit.Step(status, &st, &m, now, n, false)
		s.narrow(status, p, c, ownState{&rule.Limit, st, &m.Arena}, now, n)
		rule.Limit.Clear(&st, &m.Arena)
		return 0
	}
	sl := &p.slots[i]
	now = max(now, sl.last)
	current, st := p.rules.get(sl.rule).rule, sl.state
	if how, replaces := rule.Replaces(current); replaces {
		if m.Heap = (&limit.Heap{Budget: limit.NewBudget(math.MaxInt64)}); current.Limit.Holds() {
			current.Limit.Hold(&st, current.Limit.AppendCells(nil, &sl.state, &p.heap.Arena, now), m.Heap)
		}
		if !rule.rescales(current) {
			rule.Limit.Convert(&current.Limit, how, &st, &m, now, s.NewPermit)
		}
		current = rule
	}
	current.Limit.Step(status, &st, &m, now, n, false)
	s.narrow(status, p, c, ownState{&current.Limit, st, &m.Arena}, now, n)
	if sl.until > now {
		status.Block(sl.until - now)
	}
	return sl.generation()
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
}

// ErrNotServing is returned by Heal for a partition that does not decide. The chunk is to be sent
// again, to the owner of that time.
var ErrNotServing = errors.New("the partition does not serve")

// ErrCounted is returned by Heal for a chunk that was counted before. It is not to be sent again.
var ErrCounted = errors.New("the chunk was counted before")

// The highest number counted of each sender is kept in a bucket of the partition, under this rule.
// So it is replicated, handed over and forgotten after an hour like any count, and reaches the next
// owner together with the hits that it stands for.
func newCountedRule() *Rule {
	return &Rule{Limit: Limit{Algorithm: SlidingWindow, Count: MaxCount, Period: time.Hour}, Hash: Hash{Hi: countedHash, Lo: countedHash}}
}

const countedHash = math.MaxUint64

// Heal adds a chunk to its partition, once. sender names a process, and
// sent is the time of that process when the chunk arrived, as well as the caller knows it.
//
// After an error nothing has changed; it wraps ErrCounted, ErrMalformed, ErrNotServing or ErrNoRoom.
// dropped is how many tallies of a chunk that was counted had no room in memory.
func (s *Store) Heal(now int64, sender string, sent int64, c *Chunk) (dropped int, err error) {
	if !c.possible() || sent != limit.Clamp(sent) {
		return 0, fmt.Errorf("%w chunk %d of partition %d", ErrMalformed, c.Number, c.Partition)
	}
	p := &s.partitions[c.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Serving {
		return 0, ErrNotServing
	}
	now = p.time(limit.Clamp(now))
	name := Hash(xxh3.HashString128(sender))
	i := p.find(name)
	switch {
	case i >= 0 && p.rules.get(p.slots[i].rule).rule.Hash != s.counted.Hash:
		return 0, fmt.Errorf("%w sender: a bucket has its name", ErrMalformed)
	case i >= 0 && p.slots[i].state.B >= c.Number:
		return 0, ErrCounted
	case i < 0 && !p.spareRoom(now):
		return 0, ErrNoRoom
	case i < 0:
		i = p.add(name, s.rules.acquire(s.counted))
	}
	p.slots[i].state, p.slots[i].last = limit.State{A: now, B: c.Number}, now
	p.changed(i)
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
	if t.Deferred != nil && !s.addDeferred(p, now, t) {
		return true
	}
	name, rule := t.Hash.Xor(t.Rule.Hash), s.adapted(t.Rule)
	i := p.find(name)
	if i < 0 {
		if i = s.begin(p, name, now, rule); i < 0 {
			return false
		}
	}
	sl := &p.slots[i]
	if t.Base != 0 && t.Base < sl.generation() || rule.Version < p.rules.get(sl.rule).rule.AfreshSince && rule.Limit.Algorithm != Concurrency {
		return true
	}
	sl.last = max(now, sl.last)
	l := s.limitAt(p, sl, i, rule, sl.last)
	p.changed(i)
	defer func(at, was int64) { room = p.countChange(i, at, was) && room }(sl.last, p.ownBacklog(i, sl.last))
	defer p.reweigh(sl, p.weight(sl))
	return l.Add(&rule.Limit, &sl.state, &limit.Place{Heap: &p.heap}, sl.last, shift, t.Tally)
}

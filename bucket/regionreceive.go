package bucket

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// lackingRetry is after how long a partition asks for all buckets again if some found no memory.
const lackingRetry = int64(30 * time.Second)

// An updateReader reads the updates of one message at a time, so that its memory is used again.
type updateReader struct {
	mu     sync.Mutex
	reader RuleReader
	limits []foreignLimit
	states []foreignState // of one update
	cells  []limit.Cell
}

// A foreignLimit is a limit as its region sent it, and the rule of its slots here. kept is nil if the limit is not global
// in this region.
type foreignLimit struct{ sent, kept *Rule }

// A foreignState is the entry of a window or a log, or the total of a token or leaky bucket.
type foreignState struct {
	entry
	total total
}

// TakeUpdates applies the updates of one message, which name its limits. It returns those that it has refused, because
// their partitions do not serve or have missed an update: their sender must begin a new series. Updates may be lost,
// repeated or overtaken, and no hit counts twice.
//
// The error wraps ErrMalformed. The updates before the malformed one have been applied.
func (s *Store) TakeUpdates(now int64, from RegionID, limits [][]byte, updates []Update) (refused []Update, err error) {
	m := &s.updates
	m.mu.Lock()
	defer m.mu.Unlock()
	r := s.commons.regions.Load()
	m.limits = m.limits[:0]
	for _, numbers := range limits {
		sent, err := m.reader.Read(numbers)
		if err != nil {
			return nil, err
		}
		m.limits = append(m.limits, foreignLimit{sent, s.keptRule(r.rules[sent.Hash], &sent.Limit, from)})
	}
	for i := range updates {
		if err := m.read(&updates[i]); err != nil {
			return nil, err
		}
		if !s.takeUpdate(r, limit.Clamp(now), from, &updates[i]) {
			refused = append(refused, updates[i])
		}
	}
	return refused, nil
}

// keptRule returns the rule for the states of a limit, given its rule in this region. The sender's numbers may be those
// of one client, and its policy versions mean nothing here.
func (s *Store) keptRule(local *Rule, sent *Limit, from RegionID) *Rule {
	switch {
	case local == nil || local.Limit.Drains() != sent.Drains() || sent.Algorithm == Concurrency:
		return nil
	case sent.Drains():
		return s.Intern(local.With(*sent))
	}
	return s.Intern(&Rule{Limit: *sent, Hash: foreignID(Hash{}, from).ruleHash(), Version: 1, Domain: local.Domain})
}

// read decodes the states of an update.
func (m *updateReader) read(u *Update) (err error) {
	m.states, m.cells = m.states[:0], m.cells[:0]
	d := decoder{b: u.States}
	d.bad = uint(u.Partition) >= Partitions || u.Series == 0 || u.Series > MaxSeries || u.Time != limit.Clamp(u.Time)
	for len(d.b) > 0 && !d.bad {
		place := d.uvarint()
		st := foreignState{entry: entry{bucket: Hash{Hi: d.uint64(), Lo: d.uint64()}}}
		if place == 0 || place > uint64(len(m.limits)) {
			m.states, d.bad = append(m.states, st), d.bad || place != 0
			continue
		}
		l := m.limits[place-1]
		st.rule = l.sent
		if l.sent.Limit.Drains() {
			st.total = total{began: d.time(u.Time), hits: d.varint(), last: d.time(u.Time), drained: d.time(u.Time)}
			st.total.hits = min(max(st.total.hits, -1<<recordBits), 1<<recordBits)
		} else if m.cells, err = st.read(&d, m.cells, u.Time); err != nil {
			return err
		}
		d.bad = d.bad || st.bucket.Xor(l.sent.Hash).Partition() != u.Partition
		if l.kept != nil {
			st.rule = l.kept
			m.states = append(m.states, st)
		}
	}
	if d.bad {
		return fmt.Errorf("%w update of partition %d", ErrMalformed, u.Partition)
	}
	return nil
}

// takeUpdate applies the states that were read last, if their update is the one that its partition expects.
func (s *Store) takeUpdate(r *regions, now int64, from RegionID, u *Update) bool {
	p := &s.partitions[u.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.time(now)
	l := r.link(p, from, now)
	if l == nil {
		return false
	}
	if u.Number == 0 && u.Series != l.series {
		l.series, l.next, l.whole, l.lacking = u.Series, 0, false, 0
	}
	if u.Series != l.series || u.Number != l.next || l.lacking != 0 && now-l.lacking > lackingRetry {
		return false
	}
	l.next++
	if !s.takeStates(p, now, from, u) {
		l.lacking = cmp.Or(l.lacking, now)
	}
	if u.Flags&UpdateMore != 0 {
		return true
	}
	if !l.whole && u.Flags&UpdateCold == 0 {
		p.dropForeign(from, u.Series) // these were reset or refunded while no update came
	}
	l.whole = true
	if l.lacking == 0 {
		l.current = min(u.Time, now)
	}
	return true
}

// takeStates reports whether memory has room for all states that were read last.
func (s *Store) takeStates(p *partition, now int64, from RegionID, u *Update) (room bool) {
	states := s.updates.states
	for i := range min(len(states), batchEntries) {
		if st := &states[i]; st.rule != nil && st.rule.Global {
			p.touch(st.bucket)
			p.touch(seenID(st.bucket, from, st.total.began).hash())
		} else {
			p.touch(foreignID(st.bucket, from).hash())
		}
	}
	room = true
	for i := range states {
		st := &states[i]
		switch name := foreignID(st.bucket, from).hash(); {
		case st.rule == nil:
			p.emptyForeign(p.find(name), from)
		case st.rule.Global:
			room = s.takeTotal(p, st.bucket, from, st.rule, st.total, now, u.Flags&UpdateOld != 0) && room
		case !p.holdsOther(name, st.rule.Hash):
			st.bucket, st.gen, st.last, st.until = name, u.Series, min(st.last, now), 0
			room = (p.find(name) >= 0 || p.admit(st.rule, now)) && p.replace(&st.entry, s.updates.cells, now) && room
		}
	}
	return room
}

// holdsOther reports whether a name is that of a slot of another rule. A region must not reach such slots by choosing
// names.
func (p *partition) holdsOther(name, rule Hash) bool {
	i := p.find(name)
	return i >= 0 && p.ruleOf(i).Hash != rule
}

// A RegionState says how well the serving partitions of a store know the hits of a region.
type RegionState struct {
	Age     time.Duration // is that of the oldest knowledge; up to RegionBeat is usual
	Partial bool          // a partition has not received all buckets yet
	NoRoom  bool          // states have found no memory
}

// RegionState returns how well the store knows the hits of a region at now.
func (s *Store) RegionState(now int64, of RegionID) (st RegionState) {
	for i := range s.partitions {
		p := &s.partitions[i]
		p.mu.Lock()
		at := p.time(limit.Clamp(now))
		if l := s.commons.regions.Load().link(p, of, at); l != nil {
			st = RegionState{max(st.Age, time.Duration(at-l.current)), st.Partial || !l.whole, st.NoRoom || l.lacking != 0}
		}
		p.mu.Unlock()
	}
	return st
}

package region

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// lackingRetry is after how long a partition asks for all buckets again if some found no memory.
const lackingRetry = int64(30 * time.Second)

// An updateReader reads the updates of one message at a time, so that its memory is used again.
type updateReader struct {
	mu     sync.Mutex
	reader rules.RuleReader
	limits []foreignLimit
	states []foreignState // of one update
	cells  []limit.Cell
}

// A foreignLimit is a limit as its region sent it, and the rule of its slots here. kept is nil if the limit is not global
// in this region.
type foreignLimit struct {
	sent, kept *rules.Rule
	// twoWindows is set if its states come as [limit.TwoWindows].
	twoWindows bool
}

// A foreignState is the entry of a window or a log, or the total of a token or leaky bucket.
type foreignState struct {
	slots.Entry
	total record.Total
	// back is set for an entry that is sent back to this region, of any algorithm.
	back bool
}

// TakeUpdates applies the updates of one message, which name its limits. It returns those that it has refused.
func (x *Exchange) TakeUpdates(now int64, from RegionID, limits [][]byte, updates []Update) (refused []Update, err error) {
	m := &x.reader
	m.mu.Lock()
	defer m.mu.Unlock()
	r := x.others.Load()
	m.limits = m.limits[:0]
	for _, numbers := range limits {
		sent, err := m.reader.Read(numbers)
		if err != nil {
			return nil, err
		}
		m.limits = append(m.limits, foreignLimit{sent, x.keptRule(r.rules[sent.Hash], sent, from), rules.HasTwoWindows(numbers, sent)})
	}
	for i := range updates {
		if err := m.read(&updates[i]); err != nil {
			return nil, err
		}
		if !x.takeUpdate(r, limit.Clamp(now), from, &updates[i]) {
			refused = append(refused, updates[i])
		}
	}
	return refused, nil
}

// keptRule returns the rule for the states of a limit, given its rule in this region. The sender's numbers may be those
// of one client, and its policy versions mean nothing here.
func (x *Exchange) keptRule(local *rules.Rule, sent *rules.Rule, from RegionID) *rules.Rule {
	switch {
	case local == nil || local.Limit.Drains() != sent.Limit.Drains() || sent.Limit.Algorithm == limit.Concurrency:
		return nil
	case sent.Limit.Drains() || sent.Yields:
		return x.rules.Intern(local.With(sent.Limit))
	}
	return x.rules.Intern(record.ForeignRule(local, &sent.Limit, uint64(from)))
}

// read decodes the states of an update.
func (m *updateReader) read(u *Update) (err error) {
	m.states, m.cells = m.states[:0], m.cells[:0]
	d := slots.Decoder{Rest: u.States}
	d.Bad = uint(u.Partition) >= rules.Partitions || u.Series == 0 || u.Series > MaxSeries || u.Time != limit.Clamp(u.Time)
	for len(d.Rest) > 0 && !d.Bad {
		place := d.Uvarint()
		st := foreignState{Entry: slots.Entry{Name: rules.Hash{Hi: d.Uint64(), Lo: d.Uint64()}}}
		if place == 0 || place > uint64(len(m.limits)) {
			m.states, d.Bad = append(m.states, st), d.Bad || place != 0
			continue
		}
		l := m.limits[place-1]
		st.Rule, st.TwoWindows, st.back = l.sent, l.twoWindows, l.sent.Yields
		if l.sent.Limit.Drains() && !st.back {
			st.total = record.Total{Began: d.Time(u.Time), Hits: d.Varint(), Last: d.Time(u.Time), Drained: d.Time(u.Time)}
			st.total.Hits = min(max(st.total.Hits, -1<<record.NumberBits), 1<<record.NumberBits)
		} else if m.cells, err = st.Read(&d, m.cells, u.Time); err != nil {
			return err
		}
		d.Bad = d.Bad || st.Name.Xor(l.sent.Hash).Partition() != u.Partition
		if l.kept != nil {
			st.Rule = l.kept
			m.states = append(m.states, st)
		}
	}
	if d.Bad {
		return fmt.Errorf("%w update of partition %d", rules.ErrMalformed, u.Partition)
	}
	return nil
}

// takeUpdate applies the states that were read last, if their update is the one that its partition expects.
func (x *Exchange) takeUpdate(r *regions, now int64, from RegionID, u *Update) bool {
	p := x.links[u.Partition]
	p.table.Lock()
	defer p.table.Unlock()
	now = p.table.Time(now)
	l := p.link(r, from, now)
	if l == nil {
		return false
	}
	if u.Number == 0 && u.Series != l.series {
		l.series, l.next, l.whole, l.lacking = u.Series, 0, false, 0
		l.lost, l.takesBack = min(limit.Clamp(u.Lost), now), u.Lost != 0
		if u.Lost == noLoss {
			l.lost = 0
		}
	}
	if u.Series != l.series || u.Number != l.next || l.lacking != 0 && now-l.lacking > lackingRetry {
		return false
	}
	l.next++
	room := p.takeStates(l, &x.reader, now, from, u)
	if !room {
		l.lacking = cmp.Or(l.lacking, now)
	}
	if u.Flags&UpdateMore != 0 {
		return true
	}
	if !l.whole {
		p.dropOmitted(l, from, u, now)
		l.whole, l.wholeSince = true, now
		p.planBacklogs(now)
		p.restoreBalances(l, r, u.Partition, now)
	}
	if l.lacking == 0 {
		l.current = min(u.Time, now)
	}
	return true
}

// takeStates reports whether memory has room for all states that were read last.
func (p *Links) takeStates(l *link, m *updateReader, now int64, from RegionID, u *Update) (room bool) {
	for i := range min(len(m.states), slots.BatchEntries) {
		if st := &m.states[i]; st.Rule != nil && st.Rule.Global {
			seen := record.SeenOf(p.table, st.Name, uint64(from), st.total.Began)
			p.table.Touch(st.Name)
			p.table.Touch(seen.Slot())
		} else {
			foreign := record.ForeignOf(p.table, st.Name, uint64(from))
			p.table.Touch(foreign.Slot())
		}
	}
	room = true
	for i := range m.states {
		st := &m.states[i]
		foreign := record.ForeignOf(p.table, st.Name, uint64(from))
		switch {
		case st.back:
			room = p.takeBack(st.Entry, m.cells, now) && room
		case st.Rule != nil && st.Rule.Global:
			room = p.takeTotal(l, st, from, now, u.Flags&UpdateOld != 0) && room
		default:
			room = p.takeState(l, &foreign, st.Entry, m.cells, now) && room
		}
	}
	return room
}

// takeState stores a region's state of a window or a log, and reports whether memory has room.
func (p *Links) takeState(l *link, foreign *record.Foreign, e slots.Entry, cells []limit.Cell, now int64) bool {
	if l.lost != 0 {
		if held := p.holdOn(l, foreign, e.Hits(cells, now), now); held {
			return true
		}
		e.Last = max(e.Last, l.lost) // so that the state shows that it is newer than the loss
	}
	if e.Rule == nil {
		foreign.Empty()
		return true
	}
	return foreign.Replace(e, cells, l.series, now)
}

// A RegionState says how well the serving partitions of a store know the hits of a region.
type RegionState struct { //nolint:revive // package bucket has an alias of this name
	// Age is how old the oldest knowledge is. Up to a second is usual.
	Age time.Duration
	// Partial is set if a partition has not received all buckets yet.
	Partial bool
	// NoRoom is set if states have found no memory.
	NoRoom bool
}

// State returns how well the store knows the hits of a region at now.
func (x *Exchange) State(now int64, of RegionID) (st RegionState) {
	for _, p := range x.links {
		p.table.Lock()
		at := p.table.Time(limit.Clamp(now))
		l := p.link(x.others.Load(), of, at)
		if l != nil {
			partial := !l.whole || l.awaitsBacklogs(p, at)
			st = RegionState{max(st.Age, time.Duration(at-l.current)), st.Partial || partial, st.NoRoom || l.lacking != 0}
		}
		p.table.Unlock()
	}
	return st
}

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
type foreignLimit struct{ sent, kept *rules.Rule }

// A foreignState is the entry of a window or a log, or the total of a token or leaky bucket.
type foreignState struct {
	slots.Entry
	total record.Total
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
		m.limits = append(m.limits, foreignLimit{sent, x.keptRule(r.rules[sent.Hash], &sent.Limit, from)})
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
func (x *Exchange) keptRule(local *rules.Rule, sent *limit.Limit, from RegionID) *rules.Rule {
	switch {
	case local == nil || local.Limit.Drains() != sent.Drains() || sent.Algorithm == limit.Concurrency:
		return nil
	case sent.Drains():
		return x.rules.Intern(local.With(*sent))
	}
	return x.rules.Intern(record.ForeignRule(sent, uint64(from), local.Domain))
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
		st.Rule = l.sent
		if l.sent.Limit.Drains() {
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
	}
	if u.Series != l.series || u.Number != l.next || l.lacking != 0 && now-l.lacking > lackingRetry {
		return false
	}
	l.next++
	room := p.takeStates(&x.reader, now, from, u)
	if !room {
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
func (p *Links) takeStates(m *updateReader, now int64, from RegionID, u *Update) (room bool) {
	for i := range min(len(m.states), slots.BatchEntries) {
		if st := &m.states[i]; st.Rule != nil && st.Rule.Global {
			seen := record.SeenOf(p.table, st.Name, uint64(from), st.total.Began)
			p.table.Touch(st.Name)
			seen.Touch()
		} else {
			foreign := record.ForeignOf(p.table, st.Name, uint64(from))
			foreign.Touch()
		}
	}
	room = true
	for i := range m.states {
		st := &m.states[i]
		switch foreign := record.ForeignOf(p.table, st.Name, uint64(from)); {
		case st.Rule == nil:
			foreign.Empty()
		case st.Rule.Global:
			room = p.takeTotal(st, from, now, u.Flags&UpdateOld != 0) && room
		default:
			room = foreign.Replace(st.Entry, m.cells, u.Series, now) && room
		}
	}
	return room
}

// A RegionState says how well the serving partitions of a store know the hits of a region.
type RegionState struct { //nolint:revive // package bucket has released the type under this name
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
			st = RegionState{max(st.Age, time.Duration(at-l.current)), st.Partial || !l.whole, st.NoRoom || l.lacking != 0}
		}
		p.table.Unlock()
	}
	return st
}

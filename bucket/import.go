package bucket

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/weir-io/weir/bucket/limit"
)

// ErrNoRoom is returned by Import if memory has no room for a bucket. The partition then
// lacks buckets: it can only be filled anew.
var ErrNoRoom = errors.New("no memory for a bucket")

// An importer reads sections. Only one reads at a time, so that its memory is used again.
type importer struct {
	mu      sync.Mutex
	entries []entry // of one section
	cells   []limit.Cell
	rules   []*Rule // of the section, by place
	reader  RuleReader
}

// Import gives a partition that is a Shadow the buckets that Changes of another store
// appended. Each replaces the bucket's state as a whole. After an error that wraps
// ErrMalformed nothing of that section was applied, after ErrNoRoom a part of it. It
// stops with an error if the partition is not a Shadow any more.
func (s *Store) Import(partition int, changes []byte) error {
	m := &s.importer
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(changes) > 0 {
		d := decoder{b: changes}
		if len(changes) < sectionHead {
			return fmt.Errorf("%w section: %d bytes", ErrMalformed, len(changes))
		}
		body := d.bytes(4 + uint64(binary.LittleEndian.Uint32(changes)))
		changes = d.b
		at, err := m.read(body)
		if err != nil {
			return fmt.Errorf("import into partition %d: %w", partition, err)
		}
		if err := m.apply(&s.partitions[partition], at); err != nil {
			return fmt.Errorf("import into partition %d: %w", partition, err)
		}
	}
	return nil
}

// read reads a section and returns its time.
func (m *importer) read(section []byte) (at int64, err error) {
	m.entries, m.cells, m.rules = m.entries[:0], m.cells[:0], m.rules[:0]
	if len(section) < sectionHead || section[4] != sectionFormat {
		return 0, fmt.Errorf("%w section", ErrMalformed)
	}
	at = int64(binary.LittleEndian.Uint64(section[5:]))
	if at != limit.Clamp(at) {
		return 0, fmt.Errorf("%w section: time %d", ErrMalformed, at)
	}
	d := decoder{b: section[sectionHead:]}
	for len(d.b) > 0 {
		m.entries = append(m.entries, entry{}) // filled in place: to copy it would cost as much as to read it
		e := &m.entries[len(m.entries)-1]
		named := d.uvarint()
		switch {
		case named == ruleNone:
		case named == ruleNew:
			if e.rule, err = m.reader.Read(d.bytes(d.uvarint())); err != nil {
				return 0, err
			}
			m.rules = append(m.rules, e.rule)
		case named-ruleKnown < uint64(len(m.rules)):
			e.rule = m.rules[named-ruleKnown]
		default:
			return 0, fmt.Errorf("%w bucket: rule %d of %d", ErrMalformed, named, len(m.rules))
		}
		e.bucket = Hash{Hi: d.uint64(), Lo: d.uint64()}
		if d.bad {
			return 0, fmt.Errorf("%w section: it ends within a bucket", ErrMalformed)
		}
		if e.rule != nil {
			if m.cells, err = e.read(&d, m.cells, at); err != nil {
				return 0, err
			}
		}
	}
	return at, nil
}

// apply puts the buckets of a section into a partition, few under each hold of its lock.
func (m *importer) apply(p *partition, at int64) error {
	for first := 0; first < len(m.entries); first += batchEntries {
		if err := m.applyBatch(p, m.entries[first:min(first+batchEntries, len(m.entries))], at); err != nil {
			return err
		}
	}
	return nil
}

func (m *importer) applyBatch(p *partition, entries []entry, at int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Shadow {
		return fmt.Errorf("it is %v, not a replica", p.state)
	}
	for i := range entries {
		p.touch(entries[i].bucket) // so that the cache misses overlap
	}
	for i := range entries {
		if !p.replace(&entries[i], m.cells, at) {
			return ErrNoRoom
		}
	}
	return nil
}

// replace makes an entry the whole state of its bucket, and reports whether memory has
// room for it.
func (p *partition) replace(e *entry, cells []limit.Cell, at int64) bool {
	i := p.find(e.bucket)
	if i >= 0 && e.rule == nil {
		p.remove(i)
	}
	if e.rule == nil {
		return true
	}
	if i >= 0 && e.rule.known.Load() == p.rules.get(p.slots[i].rule) && !e.rule.Limit.Holds() {
		s := &p.slots[i] // by far the most common case, which needs no atomic write
		s.state, s.last, s.gen, s.until = e.state, e.last, e.gen, e.until
		p.changed(i)
		return true
	}
	next := slot{bucket: e.bucket, state: e.state, last: e.last, gen: e.gen, until: e.until}
	fresh := i < 0
	if fresh {
		p.sweep(at, looks)
	}
	if !p.admitsCopy(i, e) {
		return false
	}
	if fresh {
		if !p.spareRoom(at) {
			return p.commons.refuse()
		}
		i = p.vacant(e.bucket)
		p.live++
	} else {
		s := &p.slots[i]
		was := p.rules.get(s.rule)
		p.bill(s, -p.weight(s))
		was.rule.Limit.Clear(&s.state, &p.heap.Arena)
		if e.rule.known.Load() == was {
			next.rule = s.rule // all partitions share the count of its slots, which is slow to change
		} else {
			p.rules.release(s.rule)
		}
	}
	if next.rule == 0 {
		next.rule = p.rules.acquire(e.rule)
	}
	held := cells[e.first:e.end]
	room := len(held) == 0 || e.rule.Limit.Hold(&next.state, held, &p.heap)
	p.bill(&next, p.weight(&next))
	if fresh {
		p.try(&next)
	}
	p.slots[i].put(&next)
	p.changed(i)
	if !room && e.rule.kind() != foreignRecord { // that one stays empty, because a removal would not reach the replica
		p.remove(i)
	}
	return room
}

// changed notes that a slot changed, if anyone wants to know.
func (p *partition) changed(slot int) {
	if p.catches || p.shares {
		p.markChanged(slot)
	}
}

func (p *partition) markChanged(slot int) {
	if p.catches {
		p.capture.mark(slot)
	}
	if p.shares {
		p.share(slot)
	}
}

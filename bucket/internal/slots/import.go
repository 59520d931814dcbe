package slots

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// ErrNoRoom is returned if memory has no room for a bucket.
var ErrNoRoom = errors.New("no memory for a bucket")

// An Importer reads sections, one at a time, so that its memory is used again. It is safe for concurrent use.
type Importer struct {
	mu      sync.Mutex
	entries []Entry // of one section
	cells   []limit.Cell
	rules   []sectionRule // by place
	reader  rules.RuleReader
}

// A sectionRule is a rule that a section names, and the form of its states.
type sectionRule struct {
	rule       *rules.Rule
	twoWindows bool
}

// NewImporter returns an importer for the tables of a store.
func NewImporter(c *Commons) *Importer {
	return &Importer{reader: rules.RuleReader{Intern: c.Rules.Intern, Stored: true}}
}

// Import gives a table that is a Shadow the buckets of some sections. It takes the table's lock.
func (m *Importer) Import(t *Table, changes []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(changes) > 0 {
		d := Decoder{Rest: changes}
		if len(changes) < sectionHead {
			return fmt.Errorf("%w section: %d bytes", rules.ErrMalformed, len(changes))
		}
		body := d.bytes(4 + uint64(binary.LittleEndian.Uint32(changes)))
		changes = d.Rest
		at, err := m.read(body)
		if err != nil {
			return err
		}
		if err := m.apply(t, at); err != nil {
			return err
		}
	}
	return nil
}

// read reads a section and returns its time.
func (m *Importer) read(section []byte) (at int64, err error) {
	m.entries, m.cells, m.rules = m.entries[:0], m.cells[:0], m.rules[:0]
	if len(section) < sectionHead || section[4] != sectionFormat {
		return 0, fmt.Errorf("%w section", rules.ErrMalformed)
	}
	at = int64(binary.LittleEndian.Uint64(section[5:]))
	if at != limit.Clamp(at) {
		return 0, fmt.Errorf("%w section: time %d", rules.ErrMalformed, at)
	}
	d := Decoder{Rest: section[sectionHead:]}
	for len(d.Rest) > 0 {
		m.entries = append(m.entries, Entry{}) // filled in place: to copy it would cost as much as to read it
		e := &m.entries[len(m.entries)-1]
		named := d.Uvarint()
		switch {
		case named == ruleNone:
		case named == ruleNew:
			stored := d.bytes(d.Uvarint())
			if e.Rule, err = m.reader.Read(stored); err != nil {
				return 0, err
			}
			e.TwoWindows = rules.HasTwoWindows(stored, e.Rule)
			m.rules = append(m.rules, sectionRule{e.Rule, e.TwoWindows})
		case named-ruleKnown < uint64(len(m.rules)):
			known := &m.rules[named-ruleKnown]
			e.Rule, e.TwoWindows = known.rule, known.twoWindows
		default:
			return 0, fmt.Errorf("%w bucket: rule %d of %d", rules.ErrMalformed, named, len(m.rules))
		}
		e.Name = rules.Hash{Hi: d.Uint64(), Lo: d.Uint64()}
		if d.Bad {
			return 0, fmt.Errorf("%w section: it ends within a bucket", rules.ErrMalformed)
		}
		if e.Rule != nil {
			if m.cells, err = e.Read(&d, m.cells, at); err != nil {
				return 0, err
			}
		}
	}
	return at, nil
}

// apply puts the buckets of a section into a partition, few under each hold of its lock.
func (m *Importer) apply(t *Table, at int64) error {
	for first := 0; first < len(m.entries); first += BatchEntries {
		if err := m.applyBatch(t, m.entries[first:min(first+BatchEntries, len(m.entries))], at); err != nil {
			return err
		}
	}
	return nil
}

func (m *Importer) applyBatch(t *Table, entries []Entry, at int64) error {
	t.Lock()
	defer t.Unlock()
	if t.state != Shadow {
		return fmt.Errorf("it is %v, not a replica", t.state)
	}
	for i := range entries {
		t.Touch(entries[i].Name) // so that the cache misses overlap
	}
	for i := range entries {
		if entries[i].TwoWindows {
			t.admitConverted(&entries[i], m.cells)
		}
		if !t.Replace(&entries[i], m.cells, at) {
			return ErrNoRoom
		}
	}
	return nil
}

// Replace makes an entry the whole state of its bucket, and reports whether memory has room for it. A bucket whose
// cells find no room is removed.
func (t *Table) Replace(e *Entry, cells []limit.Cell, at int64) bool {
	i, room := t.replace(e, cells, at)
	if i >= 0 && !room {
		t.remove(i)
	}
	return room
}

// ReplaceOrEmpty is Replace, except that such a bucket stays and is empty. A removal would not reach the replica.
func (t *Table) ReplaceOrEmpty(e *Entry, cells []limit.Cell, at int64) bool {
	_, room := t.replace(e, cells, at)
	return room
}

// replace returns the place of the slot that it has changed, or -1.
func (t *Table) replace(e *Entry, cells []limit.Cell, at int64) (i int, room bool) {
	i = t.find(e.Name)
	fresh := i < 0
	switch {
	case e.Rule == nil && fresh:
		return -1, true
	case e.Rule == nil && t.capture.on != 0 && t.slots[i].Until > at: // this store's own copies must hear of it
		t.change(i, func(s *Slot, had *rules.Rule) bool {
			had.Limit.Clear(&s.State, &t.heap.Arena)
			s.State, s.Gen = limit.State{}, 0
			s.Discard()
			return true
		})
		return -1, true
	case e.Rule == nil:
		t.remove(i)
		return -1, true
	case fresh:
		t.Tidy(at)
	}
	if !t.admitsCopy(i, e) || fresh && !t.SpareRoom(at) {
		return -1, t.Refuse()
	}
	if fresh {
		i = t.add(e.Name, e.Rule)
	}
	t.change(i, func(s *Slot, had *rules.Rule) bool {
		had.Limit.Clear(&s.State, &t.heap.Arena)
		if !t.rules.Get(s.rule).Known(e.Rule) { // all partitions share the count of its slots, which is slow to change
			t.setRule(s, e.Rule)
		}
		s.State, s.Last, s.Gen, s.Until = e.State, e.Last, e.Gen, e.Until
		held := e.Cells(cells)
		room = len(held) == 0 || t.Hold(&s.State, e.Rule, held)
		return true
	})
	if fresh {
		t.try(i)
	}
	return i, room
}

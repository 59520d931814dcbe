package slots

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// An Entry is the whole state of one bucket, apart from the slot that holds it. Its fields are those of a [Slot].
type Entry struct {
	Name rules.Hash
	// Rule is nil if the bucket says nothing that a fresh one would not.
	Rule *rules.Rule
	Gen  uint32
	// TwoWindows is set before Read if the state that follows is [limit.TwoWindows]. Read turns it into a log.
	TwoWindows bool
	// first and end delimit the cells of a log or of permits, which are in order of time.
	first, end  int32
	Last, Until int64
	// State is not used by logs and permits.
	State limit.State
}

// Cells returns the entry's part of the cells that were read with it.
func (e *Entry) Cells(all []limit.Cell) []limit.Cell { return all[e.first:e.end] }

// Most bytes that an entry and a cell take, and those of a rule but for long zone names.
const (
	entryMost = 100
	cellMost  = 20
	ruleMost  = 300
)

// CopyOut makes a zero entry that of a slot as of a time, and appends its cells to cells. The table's permits then count as copied.
func (t *Table) CopyOut(e *Entry, s *Slot, at int64, cells []limit.Cell) []limit.Cell {
	e.Name = s.name
	t.markCopied(s)
	if t.Forgettable(s, at) {
		return cells
	}
	e.Rule, e.Gen, e.Last, e.Until, e.State = t.ruleOf(s), s.Gen, s.Last, max(s.Until, 0), s.State
	return e.copyCells(cells, &t.heap.Arena, at)
}

// copyCells replaces the state of a log or of permits by its cells, which it appends.
func (e *Entry) copyCells(cells []limit.Cell, arena *limit.Arena, at int64) []limit.Cell {
	l := &e.Rule.Limit
	if !l.Holds() {
		return cells
	}
	e.first = int32(len(cells))
	cells = l.AppendCells(cells, &e.State, arena, at)
	e.end, e.State = int32(len(cells)), limit.State{}
	return cells
}

// CopyReal is CopyOut without the hits that a cold start has assumed. Those of a checkpoint were spent, and stay.
func (t *Table) CopyReal(e *Entry, s *Slot, at int64, cells []limit.Cell) []limit.Cell {
	rule := t.ruleOf(s)
	l, assumed := &rule.Limit, t.cold.Assumed(rule)
	if !s.BeganCold() || assumed.Hits == 0 || (l.Count == 0 && !l.IsBalance()) {
		return t.CopyOut(e, s, at, cells)
	}
	now := max(at, s.Last)
	st, heap := t.Detach(s, now)
	l.Suppose(&st, new(limit.State), &limit.Place{Heap: heap}, now, assumed.At, assumed.Hits-assumed.Spent)
	e.Name = s.name
	if l.Neutral(&st, &heap.Arena, now) {
		return cells
	}
	t.markCopied(s)
	e.Rule, e.Gen, e.Last, e.State = rule, s.Resets(), s.Last, st
	return e.copyCells(cells, &heap.Arena, at)
}

// Hits returns how many hits an entry counts at now, or 0 if it has no rule.
func (e *Entry) Hits(cells []limit.Cell, now int64) int64 {
	if e.Rule == nil {
		return 0
	}
	l, st, heap := &e.Rule.Limit, e.State, UnboundedHeap()
	if l.Holds() {
		l.Hold(&st, e.Cells(cells), heap)
	}
	return l.Used(&st, &heap.Arena, max(now, e.Last))
}

// Append appends what an entry says besides its bucket and rule. Times are written as ages
// at a time. Whole numbers are varints, signed where they may be.
func (e *Entry) Append(b []byte, cells []limit.Cell, at int64) []byte {
	marked := uint64(e.Gen) << 1
	if e.Until != 0 {
		marked |= 1
	}
	b = binary.AppendVarint(binary.AppendUvarint(b, marked), at-e.Last)
	if e.Until != 0 {
		b = binary.AppendVarint(b, at-e.Until)
	}
	l := &e.Rule.Limit
	if !l.Holds() {
		b = binary.AppendVarint(b, at-e.State.A)
		b = binary.AppendVarint(b, e.State.B)
		return binary.AppendVarint(b, e.State.C-e.Rule.EndOf(e.State.A))
	}
	b = binary.AppendUvarint(b, uint64(e.end-e.first))
	for _, c := range cells[e.first:e.end] {
		b = binary.AppendVarint(b, at-c.At)
		at = c.At
		if l.Algorithm == limit.Concurrency {
			b = binary.LittleEndian.AppendUint64(b, c.Val) // random: a varint would be longer
		} else {
			b = binary.AppendUvarint(b, c.Val)
		}
	}
	return b
}

// A Decoder reads the numbers of entries. After the first that is malformed all are 0.
type Decoder struct {
	// Rest is what has not been read.
	Rest []byte
	// Bad is set if something was malformed.
	Bad bool
}

func (d *Decoder) skip(n int) {
	if n <= 0 {
		d.Rest, d.Bad = nil, true
		return
	}
	d.Rest = d.Rest[n:]
}

// Uvarint reads an unsigned number.
func (d *Decoder) Uvarint() uint64 {
	v, n := binary.Uvarint(d.Rest)
	d.skip(n)
	return v
}

// Varint reads a signed number.
func (d *Decoder) Varint() int64 {
	v, n := binary.Varint(d.Rest)
	d.skip(n)
	return v
}

// Uint64 reads eight bytes.
func (d *Decoder) Uint64() uint64 {
	if len(d.Rest) < 8 {
		d.skip(0)
		return 0
	}
	v := binary.LittleEndian.Uint64(d.Rest)
	d.skip(8)
	return v
}

// bytes returns the next n bytes, which are those of the input.
func (d *Decoder) bytes(n uint64) []byte {
	if n > uint64(len(d.Rest)) {
		d.skip(0)
		return nil
	}
	v := d.Rest[:n]
	d.Rest = d.Rest[n:]
	return v
}

// Time reads an age at a time and returns when that was.
func (d *Decoder) Time(at int64) int64 {
	t := at - d.Varint()
	if t < 0 || t > limit.Clamp(math.MaxInt64)+2*int64(limit.MaxFull) {
		d.skip(0)
		return 0
	}
	return t
}

// Read reads what Append wrote into an entry whose rule is known, and appends its cells.
func (e *Entry) Read(d *Decoder, cells []limit.Cell, at int64) ([]limit.Cell, error) {
	marked := d.Uvarint()
	e.Gen, e.Last = uint32(marked>>1), d.Time(at)
	if marked&1 != 0 {
		e.Until = d.Time(at)
	}
	l := &e.Rule.Limit
	switch {
	case e.TwoWindows:
		cells = e.readTwoWindows(d, cells, at)
	case l.Holds():
		cells = e.readCells(d, cells, at)
	default:
		e.State.A, e.State.B = d.Time(at), d.Varint()
		e.State.C = d.Varint() + e.Rule.EndOf(e.State.A)
		d.Bad = d.Bad || !l.Possible(&e.State)
	}
	if d.Bad || marked>>1 > math.MaxUint32 {
		return cells, fmt.Errorf("%w bucket of a %v", rules.ErrMalformed, l.Algorithm)
	}
	return cells, nil
}

func (e *Entry) readCells(d *Decoder, cells []limit.Cell, at int64) []limit.Cell {
	n, sum := d.Uvarint(), uint64(0)
	if n > limit.MaxHeld || n > uint64(len(d.Rest))/2 {
		d.skip(0)
		return cells
	}
	e.first = int32(len(cells))
	for i := range n {
		c := limit.Cell{At: d.Time(at)}
		if e.Rule.Limit.Algorithm == limit.Concurrency {
			c.Val = d.Uint64()
		} else {
			c.Val = d.Uvarint()
		}
		hits := e.Rule.Limit.Hits(&c)
		if sum += uint64(hits); hits <= 0 || sum > math.MaxInt64 || i > 0 && c.At < at {
			d.skip(0)
			return cells
		}
		at = c.At
		cells = append(cells, c)
	}
	e.end = int32(len(cells))
	return cells
}

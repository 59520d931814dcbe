package bucket

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weir-io/weir/bucket/limit"
)

// An entry is the whole state of one bucket, apart from the slot that holds it.
type entry struct {
	bucket     Hash
	rule       *Rule // nil: the bucket says nothing that a fresh one would not
	gen        uint32
	first, end int32 // its cells, of a log or permits; in order of time
	last       int64
	until      int64
	state      limit.State // unused by logs and permits
}

// Most bytes that an entry and a cell take, and those of a rule but for long zone names.
const (
	entryMost = 100
	cellMost  = 20
	ruleMost  = 240
)

// copyOut makes a zero entry that of a slot as of a time, and appends its cells to cells.
func (p *partition) copyOut(e *entry, s *slot, at int64, cells []limit.Cell) []limit.Cell {
	e.bucket = s.bucket
	if p.forgettable(s, at) {
		return cells
	}
	e.rule, e.gen, e.last, e.until, e.state = p.rules.get(s.rule).rule, s.gen, s.last, max(s.until, 0), s.state
	l := &e.rule.Limit
	if !l.Holds() {
		return cells
	}
	e.first = int32(len(cells))
	cells = l.AppendCells(cells, &s.state, &p.heap.Arena, at)
	e.end, e.state = int32(len(cells)), limit.State{}
	return cells
}

// append appends what an entry says besides its bucket and rule. Times are written as ages
// at a time. Whole numbers are varints, signed where they may be.
func (e *entry) append(b []byte, cells []limit.Cell, at int64) []byte {
	marked := uint64(e.gen) << 1
	if e.until != 0 {
		marked |= 1
	}
	b = binary.AppendVarint(binary.AppendUvarint(b, marked), at-e.last)
	if e.until != 0 {
		b = binary.AppendVarint(b, at-e.until)
	}
	l := &e.rule.Limit
	if !l.Holds() {
		b = binary.AppendVarint(b, at-e.state.A)
		b = binary.AppendVarint(b, e.state.B)
		return binary.AppendVarint(b, e.state.C-l.EndOf(e.state.A))
	}
	b = binary.AppendUvarint(b, uint64(e.end-e.first))
	for _, c := range cells[e.first:e.end] {
		b = binary.AppendVarint(b, at-c.At)
		at = c.At
		if l.Algorithm == Concurrency {
			b = binary.LittleEndian.AppendUint64(b, c.Val) // random: a varint would be longer
		} else {
			b = binary.AppendUvarint(b, c.Val)
		}
	}
	return b
}

// A decoder reads the numbers of entries. After the first that is malformed all are 0.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) skip(n int) {
	if n <= 0 {
		d.b, d.bad = nil, true
		return
	}
	d.b = d.b[n:]
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	d.skip(n)
	return v
}

func (d *decoder) varint() int64 {
	v, n := binary.Varint(d.b)
	d.skip(n)
	return v
}

func (d *decoder) uint64() uint64 {
	if len(d.b) < 8 {
		d.skip(0)
		return 0
	}
	v := binary.LittleEndian.Uint64(d.b)
	d.skip(8)
	return v
}

// bytes returns the next n bytes, which are those of the input.
func (d *decoder) bytes(n uint64) []byte {
	if n > uint64(len(d.b)) {
		d.skip(0)
		return nil
	}
	v := d.b[:n]
	d.b = d.b[n:]
	return v
}

// time reads an age at a time and returns when that was.
func (d *decoder) time(at int64) int64 {
	t := at - d.varint()
	if t < 0 || t > limit.Clamp(math.MaxInt64)+2*int64(limit.MaxFull) {
		d.skip(0)
		return 0
	}
	return t
}

// read reads what append wrote into an entry whose rule is known, and appends its cells.
func (e *entry) read(d *decoder, cells []limit.Cell, at int64) ([]limit.Cell, error) {
	marked := d.uvarint()
	e.gen, e.last = uint32(marked>>1), d.time(at)
	if marked&1 != 0 {
		e.until = d.time(at)
	}
	l := &e.rule.Limit
	if l.Holds() {
		cells = e.readCells(d, cells, at)
	} else {
		e.state.A, e.state.B = d.time(at), d.varint()
		e.state.C = d.varint() + l.EndOf(e.state.A)
		d.bad = d.bad || !l.Possible(&e.state)
	}
	if d.bad || marked>>1 > math.MaxUint32 {
		return cells, fmt.Errorf("%w bucket of a %v", ErrMalformed, l.Algorithm)
	}
	return cells, nil
}

func (e *entry) readCells(d *decoder, cells []limit.Cell, at int64) []limit.Cell {
	n, sum := d.uvarint(), uint64(0)
	if n > MaxHeld || n > uint64(len(d.b))/2 {
		d.skip(0)
		return cells
	}
	e.first = int32(len(cells))
	for i := range n {
		c := limit.Cell{At: d.time(at)}
		if e.rule.Limit.Algorithm == Concurrency {
			c.Val = d.uint64()
		} else {
			c.Val = d.uvarint()
		}
		hits := e.rule.Limit.Hits(&c)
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

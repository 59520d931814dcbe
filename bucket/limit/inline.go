package limit

import "math/bits"

// A log without a chunk keeps its cells in its state. A is the complement of the newest cell's time. With one cell, B is 0
// and C has its hits. This is the usual form of a key with a single request.
//
// When memory is short, B and C hold up to eight cells as one number of 128 bits. From its lowest bits on, it has
//
//	4 bits  the number of cells
//	6 bits  the unit of their ages, as a power of two of nanoseconds
//	6 bits  the width of their hits
//
// and then the hits of each cell, the newest first. Each cell but the newest has its age behind its hits. Times are
// rounded up to a multiple of the unit, so a state that is written again does not drift.
const (
	inlineClass = 3 // 8 cells
	ageBits     = 7
	// cellsBits is how many bits the cells have together.
	cellsBits = 128 - 4 - 6 - 6
)

// inlineCapacity returns how many cells a state holds if they have so many hits together.
func inlineCapacity(sum int64) int {
	return min((cellsBits+ageBits)/(bits.Len64(uint64(sum))+ageBits), 1<<inlineClass)
}

// moveInline frees the chunk of a log that has few enough cells to do without.
func (h *held) moveInline(a *Arena) {
	small := held{class: inlineClass, size: h.size, sum: h.sum}
	for i := range h.size {
		small.inline[i] = *h.at(a, i)
	}
	h.drop(a)
	*h = small
}

// readInline is read for a state without a chunk.
func (h *held) readInline(st *State) {
	h.class = inlineClass
	switch {
	case st.A == 0:
	case st.B == 0:
		h.size, h.sum, h.inline[0] = 1, st.C, Cell{^st.A, uint64(st.C)}
	default:
		h.unpack(^st.A, wide{hi: uint64(st.C), lo: uint64(st.B)})
	}
}

func (h *held) unpack(newest int64, packed wide) {
	h.size = int(packed.pop(4))
	unit := packed.pop(6)
	width := int(packed.pop(6))
	for i := h.size - 1; i >= 0; i-- {
		c := Cell{At: newest, Val: packed.pop(width)}
		if i < h.size-1 {
			c.At = (newest>>unit - int64(packed.pop(ageBits))) << unit
		}
		h.inline[i] = c
		h.sum += int64(c.Val)
	}
}

// writeInline is write for a state without a chunk. It merges cells and rounds their times as far as that is needed.
func (h *held) writeInline(st *State) {
	if h.size > 1 {
		h.pack(st)
		return
	}
	*st = State{}
	if h.size == 1 {
		st.A, st.C = ^h.at(nil, 0).At, h.sum
	}
}

func (h *held) pack(st *State) {
	for h.size > inlineCapacity(h.sum) {
		if !h.mergeClosest(nil) {
			h.mergeIntoNext(nil, 0)
		}
	}
	newest, unit := h.at(nil, h.size-1).At, 0
	age := func(i int) int64 { return newest>>unit - (h.at(nil, i).At+1<<unit-1)>>unit }
	for age(0) >= 1<<ageBits {
		unit++
	}
	for h.size > 1 && age(h.size-2) < 0 { // its time would be rounded beyond the newest
		h.mergeIntoNext(nil, h.size-2)
	}
	if h.size == 1 {
		h.writeInline(st)
		return
	}
	var packed wide
	width := bits.Len64(uint64(h.sum))
	for i := range h.size {
		if i < h.size-1 {
			packed.push(uint64(age(i)), ageBits)
		}
		packed.push(h.at(nil, i).Val, width)
	}
	packed.push(uint64(width), 6)
	packed.push(uint64(unit), 6)
	packed.push(uint64(h.size), 4)
	*st = State{A: ^newest, B: int64(packed.lo), C: int64(packed.hi)}
}

// InlineState returns the state without a chunk that comes closest to some cells of a log.
func InlineState(cells []Cell) (st State) {
	h := held{class: inlineClass}
	for _, c := range cells {
		if h.size == len(h.inline) {
			h.mergeClosest(nil)
		}
		h.insert(nil, c, int64(c.Val))
	}
	h.writeInline(&st)
	return st
}

// Shrink frees the chunk of a log, and merges the cells that count at now until they fit into its state.
func (l *Limit) Shrink(st *State, a *Arena, now int64) {
	var buf [maxWindowCells]Cell
	small := InlineState(l.AppendCells(buf[:0], st, a, now))
	l.Clear(st, a)
	*st = small
}

package limit

import "slices"

// Cells returns how many entries a state holds beside itself, 0 unless l is a log or counts
// permits.
func (l *Limit) Cells(st *State) int {
	if !l.Holds() {
		return 0
	}
	return readHeld(st).size
}

// AppendCells appends the entries that a state holds and that count at now, in order of time.
func (l *Limit) AppendCells(cells []Cell, st *State, a *Arena, now int64) []Cell {
	h := readHeld(st)
	l.expire(&h, a, now)
	for i := range h.size {
		cells = append(cells, *h.at(a, i))
	}
	return cells
}

// Hold makes st a state that holds exactly these entries, in order of time, and reports whether memory has
// room for them.
func (l *Limit) Hold(st *State, cells []Cell, heap *Heap) bool {
	if len(cells) == 0 || (l.Algorithm != Concurrency && len(cells) <= 1<<inlineClass) {
		small := InlineState(cells)
		if h := readHeld(&small); slices.Equal(h.inline[:h.size], cells) {
			*st = small
			return true
		}
	}
	h := held{class: classFor(len(cells)), size: len(cells)}
	if h.place = heap.Arena.alloc(h.class, heap.Budget); h.place == 0 {
		return false
	}
	copy(h.cells(&heap.Arena), cells)
	for i := range cells {
		h.sum += l.Hits(&cells[i])
	}
	h.write(st)
	return true
}

// EndOf returns what c of a state is written relative to: of a fixed window, whose end it
// is, the start.
func (l *Limit) EndOf(start int64) int64 {
	if l.Algorithm == FixedWindow && !l.shut() {
		return start
	}
	return 0
}

// Possible reports whether st is a state that charges of l can lead to, but for the time.
func (l *Limit) Possible(st *State) bool {
	if st.B < 0 || st.C < 0 {
		return false
	}
	switch {
	case l.shut():
		return true
	case l.drains():
		return st.Queue().Ticks < l.Count && st.Queue().Unsent == 0
	case l.Algorithm == FixedWindow:
		return st.Window().End >= st.Window().Start && (st.Window().End-st.Window().Start <= 2*int64(MaxPeriod) || l.Calendar == Prepaid)
	default:
		return true
	}
}

// OuterCells returns the oldest and the newest cell in the chunk of a state, which a charge reads. They are nil if it has no
// chunk. It does not read them.
func (l *Limit) OuterCells(st *State, a *Arena) (oldest, newest *Cell) {
	if !l.Holds() || st.ring().place <= 0 {
		return nil, nil
	}
	class, first, size := ringOf(st)
	chunk, mask := a.cells[st.ring().place-1:], 1<<class-1
	return &chunk[first], &chunk[(first+size-1)&mask]
}

// Rehome gives a plain copy of a state a chunk of its own in another heap, which must have room for it.
func (l *Limit) Rehome(st *State, from *Arena, to *Heap) {
	if !l.Holds() || st.ring().place <= 0 {
		return
	}
	h := readHeld(st)
	cells := h.cells(from)
	h.place = to.Arena.alloc(h.class, to.Budget)
	copy(h.cells(&to.Arena), cells)
	h.write(st)
}

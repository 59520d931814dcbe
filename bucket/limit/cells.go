package limit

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

// Hold makes st a state that holds entries, in order of time, and reports whether memory has
// room for them.
func (l *Limit) Hold(st *State, cells []Cell, heap *Heap) bool {
	h := held{class: minClass, size: len(cells)}
	for 1<<h.class < len(cells) {
		h.class++
	}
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
		return st.B < l.Count && st.C == 0
	case l.Algorithm == FixedWindow:
		return st.C >= st.A && (st.C-st.A <= 2*int64(MaxPeriod) || l.Calendar == Prepaid)
	default:
		return true
	}
}

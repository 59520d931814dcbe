package limit

// Sliding windows and sliding logs are logs of cells. A cell counts its hits for one period from the latest of them, so
// a hit may count for too long, but never for too short a time. No period therefore holds more than the count.
//
// A sliding log has a cell for each moment. A sliding window lets hits share a cell up to a hundredth of its count. Cells
// do not overlap in time, so only the oldest one can count hits that have expired, and the error stays below 1 %.

const (
	// cellsPerCount is by what a sliding window divides its count. The result is the most hits that share a cell.
	cellsPerCount = 100
	// maxWindowCells bounds the cells of a sliding window. If no two of so many may share a cell, the key is far
	// beyond its limit.
	maxWindowCells = 256
)

// record adds n hits to a log whose cells are not later than at.
func (l *Limit) record(h *held, m *Place, at, n int64) {
	if h.size > 0 && l.mayShare(h.at(&m.Arena, h.size-1), Cell{at, uint64(n)}) {
		h.addToNewest(&m.Arena, at, n)
		return
	}
	l.appendCell(h, m, at, n)
}

// mayShare reports whether a cell of a sliding window and the next one may become one. A cell ends with each third of
// the period. Otherwise that of a rarely used key would hold its hits for many periods.
func (l *Limit) mayShare(c *Cell, next Cell) bool {
	if l.Algorithm != SlidingWindow || int64(c.Val+next.Val) > l.Count/cellsPerCount {
		return false
	}
	third := int64(l.Period) / 3
	return c.At >= next.At-next.At%third
}

// appendCell is record for hits that get a cell of their own, if the log may have another. It needs no memory: a log
// that cannot grow merges two cells.
func (l *Limit) appendCell(h *held, m *Place, at, n int64) {
	a, room := &m.Arena, true
	switch {
	case h.size == 0:
	case h.at(a, h.size-1).At >= at, int64(h.size) >= l.Count: // only reports beyond the limit make so many cells
		room = false
	case l.Algorithm == SlidingWindow && h.size >= maxWindowCells:
		room = l.mergeSmall(h, a) || h.mergeClosest(a)
	case !h.room(m):
		m.Short = true
		if h.size < inlineCapacity(h.sum+n) {
			h.moveInline(a)
		}
		room = h.size < 1<<h.class || l.mergeSmall(h, a) || h.mergeClosest(a)
	}
	if room {
		h.insert(a, Cell{at, uint64(n)}, n)
	} else {
		h.addToNewest(a, at, n)
	}
}

func (h *held) addToNewest(a *Arena, at, n int64) {
	c := h.at(a, h.size-1)
	c.At, c.Val, h.sum = max(c.At, at), c.Val+uint64(n), h.sum+n
}

// mergeSmall merges two neighbours that may share a cell, and reports whether there were any. They come from the tallies
// of other nodes, from refunds, or from a lower count.
func (l *Limit) mergeSmall(h *held, a *Arena) bool {
	for i := h.size - 2; i >= 0 && l.Algorithm == SlidingWindow; i-- {
		if l.mayShare(h.at(a, i), *h.at(a, i+1)) {
			h.mergeIntoNext(a, i)
			return true
		}
	}
	return false
}

// mergeClosest moves the hits of one cell into the next, such that the merged cell covers the shortest time. It looks
// at the newest maxWindowCells cells, and reports false if there are fewer than three.
//
// It leaves the oldest cell alone. That cell therefore ends, and a steady caller is never locked out.
func (h *held) mergeClosest(a *Arena) bool {
	best, shortest := 0, int64(0)
	for i := max(1, h.size-maxWindowCells); i < h.size-1; i++ {
		if span := h.at(a, i+1).At - h.at(a, i-1).At; best == 0 || span <= shortest {
			best, shortest = i, span
		}
	}
	if best != 0 {
		h.mergeIntoNext(a, best)
	}
	return best != 0
}

// mergeIntoNext moves the hits of the i-th cell into the one after it.
func (h *held) mergeIntoNext(a *Arena, i int) {
	h.at(a, i+1).Val += h.at(a, i).Val
	h.remove(a, i, 0)
}

// replaceCells makes st hold cells, in order of time, in place of its own. It reports false, and changes nothing, if
// memory has no room for permits.
func (l *Limit) replaceCells(st *State, m *Place, cells []Cell) (ok bool) {
	if l.Algorithm == Concurrency || len(cells) == 0 {
		var next State
		if ok = l.Hold(&next, cells, m.Heap); ok {
			l.Clear(st, &m.Arena)
			*st = next
		}
		return ok
	}
	h := readHeld(st)
	h.first, h.size, h.sum = 0, 0, 0 // the chunk is used again
	for _, c := range cells {
		l.appendCell(&h, m, c.At, int64(c.Val))
	}
	h.write(st)
	return true
}

// refundLog gives back n hits that were taken at a time. They lie in the first cell at or after that time, unless they
// have expired. A refund without a receipt may have removed them in place of earlier hits, so those make up for what
// their cell lacks.
func (l *Limit) refundLog(st *State, a *Arena, now, n, taken int64) bool {
	h, left := readHeld(st), n
	i := h.lastUpTo(a, taken)
	hasOwnCell := i >= 0 && h.at(a, i).At == taken
	mayBeMerged := l.Algorithm == SlidingWindow || h.place == 0
	if !hasOwnCell && mayBeMerged && i+1 < h.size && now < taken+int64(l.Period) {
		i++
	}
	for ; i >= 0 && left > 0; i-- {
		left -= h.takeOut(a, i, left)
	}
	h.write(st)
	return left < n
}

// lastUpTo returns the place of the last cell that is not later than a time, or -1.
func (h *held) lastUpTo(a *Arena, at int64) int {
	i := h.size - 1
	for i >= 0 && h.at(a, i).At > at {
		i--
	}
	return i
}

// takeOut removes up to n hits from the i-th cell of a log, and the cell if it is empty then. It returns how many.
func (h *held) takeOut(a *Arena, i int, n int64) int64 {
	c := h.at(a, i)
	back := min(n, int64(c.Val))
	c.Val -= uint64(back)
	if c.Val == 0 {
		h.remove(a, i, back)
	} else {
		h.sum -= back
	}
	return back
}

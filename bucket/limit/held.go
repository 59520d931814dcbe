package limit

import "time"

// held reads the state of a log or a concurrency limit: a ring of cells, sorted by time, and the sum of their hits.
// The ring lies in a chunk:
//
//	place  of the chunk, 0 for none
//	shape  class of the chunk (8 bits), first cell (20 bits), number of cells (20 bits)
//	sum    of the hits
//
// A log without a chunk keeps its cells in the state itself, and its place is negative: see inline.go.
type held struct {
	place       int64
	class       int
	first, size int
	sum         int64
	// inline is the ring while place is 0.
	inline [1 << inlineClass]Cell
}

// classShift is where the class of a chunk lies in its shape.
const classShift = 40

func readHeld(st *State) (h held) {
	h.read(st)
	return h
}

// read fills in a zero held.
func (h *held) read(st *State) {
	if st.ring().place <= 0 {
		h.readInline(st)
		return
	}
	h.place, h.sum = st.ring().place, st.ring().sum
	h.class, h.first, h.size = ringOf(st)
}

// ringOf returns the numbers in the shape of a state with a chunk.
func ringOf(st *State) (class, first, size int) {
	b := uint64(st.ring().shape)
	return int(b >> classShift), int(b >> 20 & 0xfffff), int(b & 0xfffff)
}

func (h *held) write(st *State) {
	if h.place == 0 {
		h.writeInline(st)
		return
	}
	st.ring().place, st.ring().shape, st.ring().sum = h.place, int64(h.class)<<classShift|int64(h.first)<<20|int64(h.size), h.sum
}

// cells returns the cells of the ring.
func (h *held) cells(a *Arena) []Cell {
	if h.place == 0 {
		return h.inline[:]
	}
	return a.cells[h.place-1 : h.place-1+1<<h.class]
}

// at returns the i-th cell in order of time.
func (h *held) at(a *Arena, i int) *Cell {
	i = (h.first + i) & (1<<h.class - 1)
	if h.place == 0 {
		return &h.inline[i]
	}
	return &a.cells[int(h.place)-1+i]
}

// Hits returns what a cell counts.
func (l *Limit) Hits(c *Cell) int64 {
	if l.Algorithm == Concurrency {
		return int64(c.Val & permitMask)
	}
	return int64(c.Val)
}

// ends returns when a cell stops counting.
func (l *Limit) ends(c *Cell) int64 {
	if l.Algorithm == Concurrency {
		return c.At
	}
	return c.At + int64(l.Period)
}

// expire drops the cells that count no longer at now.
func (l *Limit) expire(h *held, a *Arena, now int64) {
	for h.size > 0 {
		c := h.at(a, 0)
		if l.ends(c) > now {
			return
		}
		h.dropOldest(l.Hits(c))
	}
}

// dropOldest drops the first cell, which has so many hits, and does not change the chunk.
func (h *held) dropOldest(hits int64) {
	h.sum -= hits
	h.first = (h.first + 1) & (1<<h.class - 1)
	h.size--
}

// drop frees the chunk.
func (h *held) drop(a *Arena) {
	if h.place != 0 {
		a.release(h.place, h.class)
	}
	h.place, h.class, h.first, h.size, h.sum = 0, inlineClass, 0, 0, 0
}

// room makes place for one more cell in a chunk; it reports false where memory has none.
func (h *held) room(m *Place) bool {
	if h.place != 0 && h.size < 1<<h.class {
		return true
	}
	a, class := &m.Arena, classFor(h.size+1)
	if class > maxClass || (h.size > 0 && m.Stunted) {
		return false
	}
	place := a.alloc(class, m.Budget)
	if place == 0 {
		return false
	}
	for i := range h.size {
		a.cells[place-1+int64(i)] = *h.at(a, i)
	}
	if h.place != 0 {
		a.release(h.place, h.class)
	}
	h.place, h.class, h.first = place, class, 0
	return true
}

// insert puts a cell where its time belongs; room was made before.
func (h *held) insert(a *Arena, c Cell, hits int64) {
	i := h.size
	h.size++
	for ; i > 0 && h.at(a, i-1).At > c.At; i-- {
		*h.at(a, i) = *h.at(a, i-1)
	}
	*h.at(a, i) = c
	h.sum += hits
}

// remove takes the i-th cell out, moving the fewer of those before and behind it.
func (h *held) remove(a *Arena, i int, hits int64) {
	cells, mask := h.cells(a), 1<<h.class-1
	if i < h.size/2 {
		for ; i > 0; i-- {
			cells[(h.first+i)&mask] = cells[(h.first+i-1)&mask]
		}
		h.first = (h.first + 1) & mask
	} else {
		for ; i < h.size-1; i++ {
			cells[(h.first+i)&mask] = cells[(h.first+i+1)&mask]
		}
	}
	h.size--
	h.sum -= hits
	if h.size == 0 {
		h.drop(a)
	}
}

// stepHeld takes n hits of a log, or n permits. ok is false if permits fit but
// memory has no room to remember them. Durations are not rounded yet.
func (l *Limit) stepHeld(s *Status, st *State, m *Place, now, n int64, take bool) bool {
	var h held
	h.read(st)
	l.expire(&h, &m.Arena, now)
	room := l.Count - h.sum // negative in debt
	*s = Status{Limit: l.Count, Allowed: n <= room}
	switch {
	case !s.Allowed:
		s.RetryAfter = l.retryHeld(&h, &m.Arena, now, n)
	case take && n > 0:
		receipt, ok := l.hold(&h, m, now, n)
		if !ok {
			return false
		}
		s.Receipt = receipt
		if m.Short {
			s.Degraded = Memory
		}
		h.write(st)
		room -= n
	}
	s.Remaining, s.Debt = max(room, 0), max(-room, 0)
	if h.size > 0 {
		s.Reset = time.Duration(l.ends(h.at(&m.Arena, h.size-1)) - now)
	}
	return true
}

// hold remembers n hits or permits and returns their receipt. ok is false if memory has no room for permits.
func (l *Limit) hold(h *held, m *Place, now, n int64) (receipt Receipt, ok bool) {
	if l.Algorithm != Concurrency {
		if h.size == 0 {
			h.drop(&m.Arena) // one cell needs no chunk
		}
		l.record(h, m, now, n)
		return Receipt(now), true
	}
	if !h.room(m) {
		return 0, false
	}
	h.insert(&m.Arena, Cell{now + int64(l.TTL), uint64(m.Permit)}, n)
	return m.Permit, true
}

// retryHeld returns when enough of the cells have ended for n hits to fit.
func (l *Limit) retryHeld(h *held, a *Arena, now, n int64) time.Duration {
	if n > l.Count {
		return Never
	}
	sum := h.sum
	for i := range h.size {
		c := h.at(a, i)
		if sum -= l.Hits(c); sum <= l.Count-n {
			return time.Duration(l.ends(c) - now)
		}
	}
	return 0
}

// HoldsPermits reports whether the permits of a receipt are still held at now.
func HoldsPermits(st *State, a *Arena, now int64, receipt Receipt) bool {
	h := readHeld(st)
	for i := range h.size {
		if c := h.at(a, i); Receipt(c.Val) == receipt {
			return c.At > now
		}
	}
	return false
}

// ReleasePermits frees the permits of a receipt and returns how many were still held at
// now.
func ReleasePermits(st *State, a *Arena, now int64, receipt Receipt) int64 {
	h := readHeld(st)
	for i := range h.size {
		c := h.at(a, i)
		if Receipt(c.Val) != receipt {
			continue
		}
		n := int64(c.Val & permitMask)
		live := c.At > now
		h.remove(a, i, n)
		h.write(st)
		if !live {
			return 0
		}
		return n
	}
	return 0
}

package limit

import "time"

// held reads the state of a log or a concurrency limit: a ring of cells in a chunk,
// sorted by time, and the sum of their hits.
//
//	a  place of the chunk, 0 for none
//	b  class of the chunk (8 bits), first cell (20 bits), number of cells (20 bits)
//	c  sum of hits
type held struct {
	place       int64
	class       int
	first, size int
	sum         int64
}

func readHeld(st *State) held {
	b := uint64(st.B)
	return held{place: st.A, class: int(b >> 40), first: int(b >> 20 & 0xfffff), size: int(b & 0xfffff), sum: st.C}
}

func (h *held) write(st *State) {
	st.A, st.B, st.C = h.place, int64(h.class)<<40|int64(h.first)<<20|int64(h.size), h.sum
}

// cells returns the cells of the chunk.
func (h *held) cells(a *Arena) []Cell {
	if h.place == 0 {
		return nil
	}
	return a.cells[h.place-1 : h.place-1+1<<h.class]
}

// at returns the i-th cell in order of time.
func (h *held) at(a *Arena, i int) *Cell {
	return &h.cells(a)[(h.first+i)&(1<<h.class-1)]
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
		h.sum -= l.Hits(c)
		h.first = (h.first + 1) & (1<<h.class - 1)
		h.size--
	}
}

// drop frees the chunk.
func (h *held) drop(a *Arena) {
	if h.place != 0 {
		a.release(h.place, h.class)
	}
	*h = held{}
}

// room makes place for one more cell; it reports false where memory has none.
func (h *held) room(m *Place) bool {
	a, class := &m.Arena, minClass
	if h.place != 0 {
		if h.size < 1<<h.class {
			return true
		}
		class = h.class + 1
	}
	if class > maxClass || class > minClass && m.Stunted {
		return false
	}
	place := a.alloc(class, m.Budget)
	if place == 0 {
		return false
	}
	for i := range h.size {
		a.cells[place-1+int64(i)] = *h.at(a, i)
	}
	size, sum := h.size, h.sum
	h.drop(a)
	*h = held{place: place, class: class, size: size, sum: sum}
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

// stepHeld takes n hits of a sliding log, or n permits. ok is false if they fit but
// memory has no room to remember them. Durations are not rounded yet.
func (l *Limit) stepHeld(s *Status, st *State, m *Place, now, n int64, take bool) bool {
	h := readHeld(st)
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
	s.Remaining = max(room, 0)
	if h.size > 0 {
		s.Reset = time.Duration(l.ends(h.at(&m.Arena, h.size-1)) - now)
	}
	return true
}

// hold remembers n hits and returns their receipt. A log that has Count entries, or no
// memory to grow, adds them to its newest, whose time becomes theirs: those are counted
// too long, but never forgotten.
func (l *Limit) hold(h *held, m *Place, now, n int64) (receipt Receipt, ok bool) {
	c := Cell{now, uint64(n)}
	if l.Algorithm == Concurrency {
		c = Cell{now + int64(l.TTL), uint64(m.Permit)}
	} else if h.size > 0 {
		last := h.at(&m.Arena, h.size-1)
		full := last.At != now && int64(h.size) >= l.Count // of reports beyond the limit
		if m.Short = last.At != now && !full && !h.room(m); m.Short || full || last.At == now {
			last.At = now
			last.Val += uint64(n)
			h.sum += n
			return Receipt(now), true
		}
	}
	if !h.room(m) {
		return 0, false
	}
	h.insert(&m.Arena, c, n)
	if l.Algorithm == Concurrency {
		return m.Permit, true
	}
	return Receipt(now), true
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

// refundLog gives back hits taken at a time. A refund without a receipt may have removed them in place of
// earlier hits, so those make up for what their entry lacks.
func refundLog(st *State, a *Arena, n, taken int64) bool {
	h, left := readHeld(st), n
	for i := h.size - 1; i >= 0 && left > 0; i-- {
		c := h.at(a, i)
		if c.At > taken {
			continue
		}
		back := min(left, int64(c.Val))
		left -= back
		c.Val -= uint64(back)
		if c.Val == 0 {
			h.remove(a, i, back)
		} else {
			h.sum -= back
		}
	}
	h.write(st)
	return left < n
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

package limit

import "iter"

// spareShare is the part of a budget's free bytes that one table may take ahead of its need. All tables of
// a store together then leave some, so the first to grow do not take what the last will need.
const spareShare = 2048

// Spare returns by how many items a table of n items of a size grows: by half, and by at least `least`, while
// the budget has plenty; by as little as a thirty-second, or one, as it runs out.
func (b *Budget) Spare(n, least int, size int64) int {
	return int(min(int64(max(n/2, least)), max(int64(n/32), 1, b.Free()/spareShare/size)))
}

// ChunkBytes returns the bytes of the arena that a state of l needs. An empty list of permits needs those
// of the smallest chunk, which its next permit takes.
func (l *Limit) ChunkBytes(st *State) int64 {
	switch {
	case l.Holds() && st.ring().place > 0:
		return cellBytes << (st.ring().shape >> classShift)
	case l.Algorithm == Concurrency:
		return cellBytes << minClass
	}
	return 0
}

// Growth returns the bytes of the larger chunk that a state of l needs for one more entry, 0 if it needs none.
func (l *Limit) Growth(st *State) int64 {
	if !l.Holds() || st.ring().place == 0 {
		return 0
	}
	var h held
	h.read(st)
	if h.place != 0 && h.size < 1<<h.class {
		return 0
	}
	return cellBytes << classFor(h.size+1)
}

// Compact moves the chunks to a smaller arena if this one has much more than they need, and gives the rest back
// to the budget. states yields every state that has a chunk, with its limit, and may yield others.
func (h *Heap) Compact(states iter.Seq2[*Limit, *State]) {
	old := &h.Arena
	if cap(old.cells) == 0 {
		return
	}
	need := 0
	for l, st := range states {
		need += int(l.ChunkBytes(st) / cellBytes)
	}
	if cap(old.cells) <= need+2*h.Budget.Spare(need, 0, cellBytes) {
		return
	}
	packed := Arena{cells: make([]Cell, 0, need)}
	for l, st := range states {
		if l.Holds() && st.ring().place > 0 {
			chunk := readHeld(st)
			st.ring().place = int64(len(packed.cells)) + 1
			packed.cells = append(packed.cells, chunk.cells(old)...)
			packed.live++
		}
	}
	h.Budget.Release(old.Bytes() - packed.Bytes())
	h.Arena = packed
}

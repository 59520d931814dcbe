package slots

import "github.com/weir-io/weir/bucket/limit"

// Two windows fit into their slot, and a log may need a chunk of 4 KB. So that every bucket of a stored copy still finds
// room, the logs that were two windows get chunks of at most one convertedShare of a store's memory in all, and only while
// one convertedFree of it is free.
const (
	convertedShare = 16
	convertedFree  = 4
)

// readTwoWindows reads a state of two windows, and appends the cells of the log that counts the same at a time.
func (e *Entry) readTwoWindows(d *Decoder, cells []limit.Cell, at int64) []limit.Cell {
	w := limit.TwoWindows{Latest: d.Time(at), Current: d.Varint(), Before: d.Varint()}
	if d.Bad = d.Bad || w.Current < 0 || w.Before < 0; d.Bad {
		return cells
	}
	e.first = int32(len(cells))
	cells = e.Rule.Limit.Spread(cells, w, at)
	e.end = int32(len(cells))
	return cells
}

// admitConverted prepares a shadow for an entry that was read as two windows. If the entry may have no chunk, its cells are
// merged into its state, which counts the hits for longer.
func (t *Table) admitConverted(e *Entry, cells []limit.Cell) {
	t.converted = true
	budget := t.heap.Budget
	memory, most := budget.Used()+budget.Free(), 2*cellWeight*int64(e.end-e.first) // a chunk is a power of two
	if budget.Free() < memory/convertedFree+most || t.commons.convertedBytes.Add(most) > memory/convertedShare {
		e.State = limit.InlineState(e.Cells(cells))
		e.first, e.end = 0, 0
	}
}

// Converted reports whether a shadow has got two windows, and has turned them into logs. Its digest then differs from its
// owner's. The table's lock is held.
func (t *Table) Converted() bool { return t.converted }

package limit

// Releases up to v0.10.0 estimate a sliding window of more than fewHits hits from two windows of a grid, and assume that
// the hits of the earlier one were evenly spread. Stored counts have that form, and so have those that a node of v0.11.0
// has not charged since its upgrade. This file turns them into logs.

// fewHits is the largest count that those releases decide by a log.
const fewHits = 64

// HasTwoForms reports whether l is a sliding window whose stored states may be [TwoWindows].
func (l *Limit) HasTwoForms() bool { return l.Algorithm == SlidingWindow && l.Count > fewHits }

// TwoWindows is the state of a sliding window in those releases. No number is negative.
type TwoWindows struct {
	// Latest is the time of the latest hit.
	Latest int64
	// Current is the hits in the window of that time, and Before those in the window before it.
	Current, Before int64
}

// roll brings a state to now and returns when the window that holds now began. A period without a hit forgets all hits
// before it.
func (l *Limit) roll(w *TwoWindows, now int64) (start int64) {
	start, _ = gridWindow(l.Period, now)
	switch {
	case w.Latest >= start:
	case now-w.Latest >= int64(l.Period):
		w.Current, w.Before = 0, 0
	default:
		w.Current, w.Before = 0, w.Current
	}
	return start
}

// share returns the hits that still count at now of the window before the one from start on, rounded up.
func (l *Limit) share(w *TwoWindows, start, now int64) int64 {
	left := min(start+int64(l.Period)-now, int64(l.Period))
	return int64(mul(uint64(w.Before), uint64(left)).divUp(uint64(l.Period)))
}

// Spread appends the cells of a log that counts at now what two windows do. The hits of each window are spread evenly
// over the part of it that still counts, up to the latest hit.
func (l *Limit) Spread(cells []Cell, w TwoWindows, now int64) []Cell {
	first, perCell := len(cells), max(l.Count/cellsPerCount, 1)
	add := func(hits, from, to int64) {
		parts := min((hits+perCell-1)/perCell, cellsPerCount)
		part := func(whole, i int64) int64 { return int64(mul(uint64(whole), uint64(i)).divUp(uint64(parts))) }
		for i := range parts {
			c := Cell{At: from + part(to-from, i+1), Val: uint64(part(hits, i+1) - part(hits, i))}
			if last := len(cells) - 1; last >= first && cells[last].At == c.At {
				cells[last].Val += c.Val
			} else {
				cells = append(cells, c)
			}
		}
	}
	now = max(now, w.Latest)
	w.Current, w.Before = min(w.Current, maxDebt), min(w.Before, maxDebt)
	start := l.roll(&w, now)
	add(l.share(&w, start, now), max(now-int64(l.Period), 0), min(start, w.Latest))
	add(w.Current, start, w.Latest)
	return cells
}

// NamesWindow reports whether l is a sliding window, and a receipt for hits of a time is one that two windows gave. It
// then names the start of their window, and no cell.
func (l *Limit) NamesWindow(receipt Receipt, taken int64) bool {
	if l.Algorithm != SlidingWindow {
		return false
	}
	start, _ := gridWindow(l.Period, Clamp(taken))
	return start < taken && sameTime(start, receipt)
}

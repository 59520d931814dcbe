package limit

import "time"

// Release v0.10.0 and earlier ones estimate a sliding window of more than fewHits hits from two windows of a grid,
// and assume that the hits of the earlier one were evenly spread. [pair] is their state.
//
// Stored counts have this form until their next charge. A node also keeps it while a peer reads no other. This file has
// its arithmetic, and the conversions between it and a log.

// fewHits is the largest count that those releases decide by a log.
const fewHits = 64

// HasTwoForms reports whether l is a sliding window that may have [Limit.TwoWindows].
func (l *Limit) HasTwoForms() bool { return l.Algorithm == SlidingWindow && l.Count > fewHits }

// roll brings a state to now and returns when the window that holds now
// began. A period without a hit forgets all hits before it. The time of the latest hit
// stays, so a state that was rolled is not to be stored without a new hit.
func (l *Limit) roll(st *pair, now int64) (start int64) {
	start, _ = gridWindow(l.Period, now)
	switch {
	case st.latest >= start:
	case now-st.latest >= int64(l.Period):
		st.current, st.before = 0, 0
	default:
		st.current, st.before = 0, st.current
	}
	return start
}

// share returns what of the last Period lies in the window before the one from start on,
// in nanoseconds, and the hits that this part counts, rounded up: a sum of whole numbers
// is at most a whole number exactly if the unrounded sum is.
func (l *Limit) share(w *pair, start, now int64) (left, before int64) {
	left = min(start+int64(l.Period)-now, int64(l.Period))
	return left, int64(mul(uint64(w.before), uint64(left)).divUp(uint64(l.Period)))
}

// usedTwoWindows returns the hits that a state counts at now, and when the last of them ends.
func (l *Limit) usedTwoWindows(w pair, now int64) (hits, until int64) {
	_, before := l.share(&w, l.roll(&w, now), now)
	return w.current + before, w.latest + int64(l.Period)
}

// stepTwoWindows takes n hits: the window before counts with the
// share of it that the last Period still covers. Durations are not rounded yet.
func (l *Limit) stepTwoWindows(s *Status, st *pair, now, n int64, take bool) {
	w := *st
	start := l.roll(&w, now)
	left, before := l.share(&w, start, now)
	room := l.Count - w.current - before // negative in debt
	*s = Status{Limit: l.Count, Allowed: n <= room}
	switch {
	case s.Allowed && take && n > 0:
		w.latest = now
		w.current += n
		room -= n
		*st = w
		s.Receipt = Receipt(start)
	case !s.Allowed && n > l.Count:
		s.RetryAfter = Never
	case !s.Allowed:
		s.RetryAfter = min(l.retryTwoWindows(&w, uint64(left), n), time.Duration(w.latest-now)+l.Period)
	}
	s.Remaining, s.Debt = max(room, 0), max(-room, 0)
	if w.current > 0 {
		s.Reset = time.Duration(w.latest-now) + l.Period
	} else if w.before > 0 {
		s.Reset = min(time.Duration(left), time.Duration(w.latest-now)+l.Period)
	}
}

// retryTwoWindows returns the time until n hits fit, as far as the two windows tell: in this
// one, as less of the one before counts, or in the next, in which this is the one before.
func (l *Limit) retryTwoWindows(w *pair, left uint64, n int64) time.Duration {
	period := uint64(l.Period)
	if room := l.Count - w.current - n; room >= 0 && w.before > 0 {
		if fits, _ := mul(uint64(room), period).div(uint64(w.before)); fits > 0 {
			return time.Duration(left - min(fits, left))
		}
	}
	if w.current == 0 {
		return time.Duration(left)
	}
	fits, _ := mul(uint64(l.Count-n), period).div(uint64(w.current))
	return time.Duration(left + period - min(fits, period))
}

func (l *Limit) reportTwoWindows(st *pair, now, n int64) {
	l.roll(st, now)
	st.latest, st.current = now, min(st.current+min(n, maxDebt), maxDebt)
}

// refundTwoWindows gives n hits back to the window in which they were taken, while it counts.
func (l *Limit) refundTwoWindows(st *pair, now, n, taken int64) bool {
	start, end := gridWindow(l.Period, st.latest) // of the latest hit
	switch {
	case now-st.latest >= int64(l.Period) || taken >= end:
		return false
	case taken >= start && st.current > 0:
		st.current = max(st.current-n, 0)
	case taken < start && taken >= start-int64(l.Period) && st.before > 0 && now < end:
		st.before = max(st.before-n, 0)
	default:
		return false
	}
	return true
}

func (l *Limit) giveBackTwoWindows(st *pair, now, n int64) {
	_, end := gridWindow(l.Period, st.latest)
	more := max(n-st.current, 0) // than the window of the latest hit has
	st.current = max(st.current-n, 0)
	if now < end {
		st.before = max(st.before-more, 0)
	}
}

// addTwoWindows adds hits to their windows, if those are the two newest of the state.
func (l *Limit) addTwoWindows(st *pair, now int64, cells []Cell) {
	period := int64(l.Period)
	newest := min(cells[len(cells)-1].At, now)
	if now-newest >= period {
		return
	}
	if now-st.latest >= period {
		*st = pair{latest: newest}
	} else if newest > st.latest {
		l.roll(st, newest)
		st.latest = newest
	}
	start, _ := gridWindow(l.Period, st.latest)
	for _, c := range cells {
		if c.At >= start {
			st.current = min(st.current+int64(c.Val), maxDebt)
		} else if c.At >= start-period {
			st.before = min(st.before+int64(c.Val), maxDebt)
		}
	}
}

// windowCells returns a cell for each of the two windows of a state.
func (l *Limit) windowCells(st *pair) []Cell {
	start, _ := gridWindow(l.Period, st.latest)
	return []Cell{{start - 1, uint64(min(st.before, maxDebt))}, {st.latest, uint64(min(st.current, maxDebt))}}
}

func (l *Limit) supposeTwoWindows(st, was *pair, now, taken, n int64) {
	l.refundTwoWindows(st, now, n, taken)
	if was.latest > st.latest {
		l.roll(st, was.latest)
		st.latest = was.latest
	}
	l.roll(was, st.latest)
	st.current, st.before = min(st.current+was.current, maxDebt), min(st.before+was.before, maxDebt)
}

// NamesWindow reports whether l is a log, and a receipt for hits of a time is one that two windows gave. It then names
// the start of their window, and no cell.
func (l *Limit) NamesWindow(receipt Receipt, taken int64) bool {
	if l.Algorithm != SlidingWindow || l.TwoWindows {
		return false
	}
	start, _ := gridWindow(l.Period, Clamp(taken))
	return start < taken && sameTime(start, receipt)
}

// spread returns the cells of a log that counts at now what two windows do. The hits of each window are spread evenly
// over the part of it that still counts, up to the latest hit.
func (l *Limit) spread(w pair, now int64) (cells []Cell) {
	add := func(hits, from, to int64) {
		parts := min(hits, cellsPerCount)
		for i := range parts {
			part := func(whole, i int64) int64 { return int64(mul(uint64(whole), uint64(i)).divUp(uint64(parts))) }
			cells = append(cells, Cell{from + part(to-from, i+1), uint64(part(hits, i+1) - part(hits, i))})
		}
	}
	w.current, w.before = min(w.current, maxDebt), min(w.before, maxDebt)
	start := l.roll(&w, max(now, w.latest))
	_, before := l.share(&w, start, max(now, w.latest))
	add(before, max(max(now, w.latest)-int64(l.Period), 0), min(start, w.latest))
	add(w.current, start, w.latest)
	return cells
}

// TwoWindowsOf returns the two windows that count at now what the cells of a log do. The cells are in order of time,
// and have not expired.
func (l *Limit) TwoWindowsOf(cells []Cell, now int64) State {
	if len(cells) == 0 {
		return State{}
	}
	latest := cells[len(cells)-1].At
	now = max(now, latest)
	start, end := gridWindow(l.Period, now)
	var current, before int64
	for _, c := range cells {
		if c.At >= start {
			current = min(current+int64(c.Val), maxDebt)
		} else {
			before = min(before+int64(c.Val), maxDebt)
		}
	}
	// Only a share of the window before counts, so it gets more hits than the log has left of it.
	whole, _ := mul(uint64(before), uint64(l.Period)).div(uint64(end - now))
	before = int64(min(whole, uint64(max(before, l.Count))))
	var st State
	*st.pair() = pair{latest, current, before}
	if current == 0 {
		*st.pair() = pair{latest: latest, current: before}
	}
	return st
}

// ChangeForm turns a state of a sliding window from two windows into a log, or back. It returns the limit of that state.
func (l *Limit) ChangeForm(st *State, m *Place, now int64) *Limit {
	other := *l
	other.TwoWindows = !l.TwoWindows
	if l.TwoWindows {
		cells := l.spread(*st.pair(), now)
		*st = State{}
		other.replaceCells(st, m, cells)
	} else {
		cells := l.AppendCells(nil, st, &m.Arena, now)
		l.Clear(st, &m.Arena)
		*st = l.TwoWindowsOf(cells, now)
	}
	return &other
}

// InTwoWindows returns a tally of a sliding window with one cell for each window, as peers that keep two windows need it.
func (l *Limit) InTwoWindows(t Tally) Tally {
	if !l.HasTwoForms() || len(t.Cells) <= 2 {
		return t
	}
	var w pair
	l.addTwoWindows(&w, t.Cells[len(t.Cells)-1].At, t.Cells)
	t.Cells = l.windowCells(&w)
	if w.before == 0 {
		t.Cells = t.Cells[1:]
	}
	return t
}

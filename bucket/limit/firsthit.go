package limit

import "time"

// A window that begins with a key's first hit is a fixed window whose state is [Start, Start+Period). Nodes that
// count apart, in a split or before a replay, each begin a window of their own. Two windows that both
// last are joined into the one that began first, as a single counter would have it.

// over reports whether the next hit of a fixed window's state begins another window. A window of the
// first hit ends when all its hits are given back, since the state may be freed then.
func (l *Limit) over(st *State, now int64) bool {
	return now >= st.Window().End || (l.FirstHit && st.Window().Hits == 0)
}

// holdsHitsOf reports whether hits of a window that began at start count in a fixed window's state.
func (l *Limit) holdsHitsOf(st *State, start int64) bool {
	w := st.Window()
	return w.Start == start || l.Calendar == Prepaid || (l.FirstHit && w.Start < start && start < w.End)
}

// join adds n hits of a window that began at start, unless that window has ended.
func (l *Limit) join(st *State, now, start, n int64) {
	if n == 0 || now >= start+int64(l.Period) {
		return
	}
	if l.over(st, now) {
		*st.Window() = Window{Start: start}
	}
	st.Window().Start, st.Window().Hits = min(st.Window().Start, start), min(st.Window().Hits+n, maxDebt)
	st.Window().End = st.Window().Start + int64(l.Period)
}

// align ends the window of a share no later than that of the owner's bucket, which has reset to go.
func (l *Limit) align(st *State, now int64, reset time.Duration) {
	if end := now + int64(reset); l.FirstHit && reset > 0 && end < st.Window().End {
		st.Window().Start, st.Window().End = max(end-int64(l.Period), 0), end
	}
}

// began returns the start of the window of l in which hits go on that old counts until a time. A window
// keeps its start, or requests that change its period in turns would keep it from ending.
func (l *Limit) began(old *Limit, now, until int64) int64 {
	if old.Algorithm != FixedWindow || old.Calendar != 0 {
		return now
	}
	return min(max(until-int64(old.Period), 0), now)
}

package limit

// A Span is a window of a month that the anchor and the zone alone may not give, because one of them has changed or a
// subscription has begun. Its times are in nanoseconds since the Unix epoch. The usual windows follow it.
type Span struct {
	From, To int64
	// Inherits is set if hits of the span may have been counted in a window that began before it.
	Inherits bool
}

func (s Span) valid() bool { return s.From > 0 && s.From <= s.To && s.To-s.From <= int64(MaxPeriod) }

// prolongs reports whether the window of st, which old has kept, has ended at now, but belongs to the span of l.
func (l *Limit) prolongs(old *Limit, st *State, now int64) bool {
	months := l.Calendar == Month && old.Calendar == Month && !old.shut()
	return months && st.Window().Hits > 0 && st.Window().End <= now && l.Span.From <= st.Window().Start && now < l.Span.To
}

// startAcross returns when the window begins in which l goes on counting the hits of st, or -1 if they belong to a
// period that has ended. It reports false unless both limits are months and one of them has a span.
//
// The start never goes back. Otherwise a node that has not yet heard of a new period would make its hits look older.
func (l *Limit) startAcross(old *Limit, st *State, now int64) (start int64, spans bool) {
	months := l.Calendar == Month && old.Calendar == Month
	if !months || (l.Span == Span{} && old.Span == Span{}) {
		return 0, false
	}
	start, _ = l.window(now)
	counted := st.Window().Start
	if old.shut() { // its state has the end of the window
		counted, _ = old.window(st.kept().until - 1)
	}
	if counted < start && now < l.Span.To && !l.Span.Inherits {
		return -1, true
	}
	return max(start, counted), true
}

package limit

import "time"

// gridWindow returns the window of a grid of periods from the Unix epoch on. now is not
// negative.
func gridWindow(period time.Duration, now int64) (start, end int64) {
	start = now - now%int64(period)
	return start, start + int64(period)
}

// window returns start and end of the fixed window that holds now, or that a first hit at now begins.
func (l *Limit) window(now int64) (start, end int64) {
	if l.FirstHit {
		return now, now + int64(l.Period)
	}
	if now < l.Span.To {
		return l.Span.From, l.Span.To
	}
	if l.Calendar != 0 {
		return l.Calendar.window(l.Zone, l.Anchor, now)
	}
	return gridWindow(l.Period, now)
}

// stepFixed takes n hits of a fixed window. A window once entered is never left for
// an earlier one. Durations are not rounded yet.
func (l *Limit) stepFixed(s *Status, st *State, now, n int64, take bool) {
	next := *st
	w := next.Window()
	if l.over(&next, now) {
		w.Start, w.End = l.window(now)
		w.Hits = 0
	}
	room := l.Count - w.Hits // negative in debt
	*s = Status{Limit: l.Count, Allowed: n <= room}
	switch {
	case s.Allowed && take && n > 0:
		w.Hits += n
		room -= n
		*st = next
		s.Receipt = Receipt(w.Start)
	case !s.Allowed && (n > l.Count || l.Calendar == Prepaid):
		s.RetryAfter = Never
	case !s.Allowed:
		s.RetryAfter = time.Duration(w.End - now)
	}
	s.Remaining, s.Debt = max(room, 0), max(-room, 0)
	if w.Hits > 0 && l.Calendar != Prepaid {
		s.Reset = time.Duration(w.End - now)
	}
}

// refundFixed gives n hits back to the window of a receipt, while it lasts.
func (l *Limit) refundFixed(st *State, now, n int64, receipt Receipt) bool {
	if !l.holdsHitsOf(st, timeNear(now, receipt)) || now >= st.Window().End || st.Window().Hits == 0 {
		return false
	}
	st.Window().Hits = max(st.Window().Hits-n, 0)
	return true
}

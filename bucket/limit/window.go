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
	w := *st
	if l.over(&w, now) {
		w.A, w.C = l.window(now)
		w.B = 0
	}
	room := l.Count - w.B // negative in debt
	*s = Status{Limit: l.Count, Allowed: n <= room}
	switch {
	case s.Allowed && take && n > 0:
		w.B += n
		room -= n
		*st = w
		s.Receipt = Receipt(w.A)
	case !s.Allowed && (n > l.Count || l.Calendar == Prepaid):
		s.RetryAfter = Never
	case !s.Allowed:
		s.RetryAfter = time.Duration(w.C - now)
	}
	s.Remaining = max(room, 0)
	if w.B > 0 && l.Calendar != Prepaid {
		s.Reset = time.Duration(w.C - now)
	}
}

// refundFixed gives n hits back to the window of a receipt, while it lasts.
func (l *Limit) refundFixed(st *State, now, n int64, receipt Receipt) bool {
	if !l.holdsHitsOf(st, timeNear(now, receipt)) || now >= st.C || st.B == 0 {
		return false
	}
	st.B = max(st.B-n, 0)
	return true
}

// fewHits is the largest count that a sliding window decides by the log of its hits. The
// estimate by two windows is wrong by up to one hit, which of a small count is too much.
const fewHits = 64

// counter returns the algorithm whose arithmetic decides l.
func (l *Limit) counter() Algorithm {
	if l.Algorithm == SlidingWindow && l.Count <= fewHits {
		return SlidingLog
	}
	return l.Algorithm
}

// roll brings a sliding window's state to now and returns when the window that holds now
// began. A period without a hit forgets all hits before it. The time of the latest hit
// stays, so a state that was rolled is not to be stored without a new hit.
func (l *Limit) roll(st *State, now int64) (start int64) {
	start, _ = gridWindow(l.Period, now)
	switch {
	case st.A >= start:
	case now-st.A >= int64(l.Period):
		st.B, st.C = 0, 0
	default:
		st.B, st.C = 0, st.B
	}
	return start
}

// share returns what of the last Period lies in the window before the one from start on,
// in nanoseconds, and the hits that this part counts, rounded up: a sum of whole numbers
// is at most a whole number exactly if the unrounded sum is.
func (l *Limit) share(w *State, start, now int64) (left, before int64) {
	left = min(start+int64(l.Period)-now, int64(l.Period))
	return left, int64(mul(uint64(w.C), uint64(left)).divUp(uint64(l.Period)))
}

// stepSliding takes n hits of a sliding window: the window before counts with the
// share of it that the last Period still covers. The sum is compared in whole
// numbers, hits × nanoseconds. Durations are not rounded yet.
func (l *Limit) stepSliding(s *Status, st *State, now, n int64, take bool) {
	w := *st
	start := l.roll(&w, now)
	left, before := l.share(&w, start, now)
	room := l.Count - w.B - before // negative in debt
	*s = Status{Limit: l.Count, Allowed: n <= room}
	switch {
	case s.Allowed && take && n > 0:
		w.A = now
		w.B += n
		room -= n
		*st = w
		s.Receipt = Receipt(start)
	case !s.Allowed && n > l.Count:
		s.RetryAfter = Never
	case !s.Allowed:
		s.RetryAfter = min(l.retrySliding(&w, uint64(left), n), time.Duration(w.A-now)+l.Period)
	}
	s.Remaining = max(room, 0)
	if w.B > 0 {
		s.Reset = time.Duration(w.A-now) + l.Period
	} else if w.C > 0 {
		s.Reset = min(time.Duration(left), time.Duration(w.A-now)+l.Period)
	}
}

// retrySliding returns the time until n hits fit, as far as the two windows tell: in this
// one, as less of the one before counts, or in the next, in which this is the one before.
func (l *Limit) retrySliding(w *State, left uint64, n int64) time.Duration {
	period := uint64(l.Period)
	if room := l.Count - w.B - n; room >= 0 && w.C > 0 {
		if fits, _ := mul(uint64(room), period).div(uint64(w.C)); fits > 0 {
			return time.Duration(left - min(fits, left))
		}
	}
	if w.B == 0 {
		return time.Duration(left)
	}
	fits, _ := mul(uint64(l.Count-n), period).div(uint64(w.B))
	return time.Duration(left + period - min(fits, period))
}

// refundSliding gives n hits back to the window of a receipt, while it counts.
func (l *Limit) refundSliding(st *State, now, n int64, receipt Receipt) bool {
	start, end := gridWindow(l.Period, st.A) // of the latest hit
	if now-st.A >= int64(l.Period) {
		return false
	}
	switch {
	case sameTime(start, receipt) && st.B > 0:
		st.B = max(st.B-n, 0)
	case sameTime(start-int64(l.Period), receipt) && st.C > 0 && now < end:
		st.C = max(st.C-n, 0)
	default:
		return false
	}
	return true
}

package limit

// maxDebt bounds the hits that a window or a log counts, far beyond any limit. The debt of
// a token or leaky bucket ends after MaxFull at the latest.
const maxDebt = 1 << 50

// Report counts n hits at now without asking whether they fit. It reports false if memory
// has no room to remember them.
func (l *Limit) Report(st *State, m *Place, now, n int64) bool {
	if n == 0 || l.countsNothing() {
		return true
	}
	if l.IsBalance() {
		l.addSpent(st, now, n)
		return true
	}
	switch l.counter() {
	case TokenBucket, LeakyBucket:
		v, _ := l.backlog(st, now)
		v = v.add(mul(uint64(n), uint64(l.Period)))
		if most := mul(uint64(MaxFull), uint64(l.Count)); v.cmp(most) > 0 {
			v = most
		}
		l.setBacklog(st, now, v)
	case FixedWindow:
		if l.over(st, now) {
			st.Window().Start, st.Window().End = l.window(now)
			st.Window().Hits = 0
		}
		st.Window().Hits = min(st.Window().Hits+min(n, maxDebt), maxDebt)
	case SlidingLog:
		h := readHeld(st)
		l.expire(&h, &m.Arena, now)
		if h.sum >= maxDebt { // an entry without hits could not be copied
			return true
		}
		l.hold(&h, m, now, min(n, maxDebt-h.sum))
		h.write(st)
	}
	return true
}

// GiveBackFrom is GiveBack for hits that were taken at an earlier time, and still count. It frees nothing in a later window.
func (l *Limit) GiveBackFrom(st *State, m *Place, now, taken, n int64) {
	switch counter := l.counter(); {
	case l.countsNothing():
	case l.IsBalance(), l.Drains(), counter == FixedWindow && st.Window().Start <= taken:
		l.GiveBack(st, m, now, n)
	case counter == SlidingLog: // the time is too coarse to name a cell, and earlier cells free less than later ones
		h := readHeld(st)
		l.expire(&h, &m.Arena, now)
		for i := h.lastUpTo(&m.Arena, taken); i >= 0 && n > 0; i-- {
			n -= h.takeOut(&m.Arena, i, n)
		}
		for n > 0 && h.size > 0 {
			n -= h.takeOut(&m.Arena, 0, n)
		}
		h.write(st)
	}
}

// GiveBack takes n hits out of what a state counts at now, the latest first.
func (l *Limit) GiveBack(st *State, m *Place, now, n int64) {
	if l.countsNothing() || n == 0 {
		return
	}
	if l.IsBalance() {
		l.addSpent(st, now, -n)
		return
	}
	switch l.counter() {
	case TokenBucket, LeakyBucket:
		v, _ := l.backlog(st, now)
		back := mul(uint64(n), uint64(l.Period))
		if back.cmp(v) > 0 {
			back = v
		}
		l.setBacklog(st, now, v.sub(back))
	case FixedWindow:
		if now < st.Window().End {
			st.Window().Hits = max(st.Window().Hits-n, 0)
		}
	case SlidingLog:
		h := readHeld(st)
		l.expire(&h, &m.Arena, now)
		for n > 0 && h.size > 0 {
			n -= h.takeOut(&m.Arena, h.size-1, n)
		}
		h.write(st)
	}
}

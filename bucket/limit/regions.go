package limit

import (
	"cmp"
	"slices"
	"time"
)

// A Sum adds up the states that several regions have of one window or log. Its memory is used again.
type Sum struct {
	limit *Limit
	now   int64
	state State
	cells []Cell
}

// Begin empties s, which then counts as l does at now.
func (s *Sum) Begin(l *Limit, now int64) { *s = Sum{limit: l, now: now, cells: s.cells[:0]} }

// Add adds a state that the limit of has kept, and last charged at a time. If that limit has other windows, all its hits
// count for as long as the last one would.
func (s *Sum) Add(of *Limit, st *State, a *Arena, last int64) {
	l := s.limit
	switch {
	case l.Count == 0 || of.Neutral(st, a, s.now):
	case of.Holds() && l.Holds():
		s.cells = of.AppendCells(s.cells, st, a, s.now)
	case !sameShape(of, l) && l.Forgets(last) <= s.now:
	case of.Holds():
		h := readHeld(st)
		of.expire(&h, a, s.now)
		s.addNow(h.sum)
	case !sameShape(of, l):
		s.addNow(roundUp(least(of.used(st, a, s.now).hits, maxDebt)).Int64())
	case l.Algorithm == SlidingWindow:
		start, _ := gridWindow(l.Period, st.A)
		windows := []Cell{{start - 1, uint64(min(st.C, maxDebt))}, {st.A, uint64(min(st.B, maxDebt))}}
		l.addSliding(&s.state, s.now, windows)
	case st.A <= s.now: // a region whose clock is ahead may be in the next window
		s.state = State{A: st.A, B: s.state.B + min(st.B, maxDebt), C: st.C}
	}
}

func (s *Sum) addNow(hits int64) {
	if s.limit.Holds() {
		s.cells = append(s.cells, Cell{s.now, uint64(hits)})
	} else {
		s.limit.Report(&s.state, nil, s.now, hits)
	}
}

// Step is [Limit.Step] for the sum. It is called once after Begin, and changes none of the states that were added.
func (s *Sum) Step(status *Status, n int64, take bool) {
	l := s.limit
	if l.Count == 0 || !l.Holds() {
		l.Step(status, &s.state, nil, s.now, n, take)
		return
	}
	s.cells = slices.DeleteFunc(s.cells, func(c Cell) bool { return l.ends(&c) <= s.now })
	*status = Status{Limit: l.Count, Remaining: l.Count}
	for i := range s.cells {
		status.Remaining = max(status.Remaining-l.Hits(&s.cells[i]), -1)
		status.Reset = max(status.Reset, time.Duration(l.ends(&s.cells[i])-s.now))
		if status.Remaining < 0 {
			break
		}
	}
	status.Allowed = n <= status.Remaining
	switch {
	case !status.Allowed:
		s.refuse(status, n)
	case take:
		status.Remaining -= n
	}
}

// refuse completes the status of a log that has no room for n hits.
func (s *Sum) refuse(status *Status, n int64) {
	l := s.limit
	slices.SortFunc(s.cells, func(a, b Cell) int { return cmp.Compare(b.At, a.At) })
	status.Remaining, status.RetryAfter = max(status.Remaining, 0), Never
	for i, room := 0, l.Count-n; room >= 0; i++ { // the newest entry that leaves no room must end
		room -= l.Hits(&s.cells[i])
		status.RetryAfter = time.Duration(l.ends(&s.cells[i]) - s.now)
	}
	if len(s.cells) > 0 {
		status.Reset = time.Duration(l.ends(&s.cells[0]) - s.now)
	}
}

// Narrow makes s say no more than another status of the same charge allows.
func (s *Status) Narrow(by *Status) {
	s.Allowed, s.Remaining, s.Reset = s.Allowed && by.Allowed, min(s.Remaining, by.Remaining), max(s.Reset, by.Reset)
	if s.RetryAfter != Never {
		s.RetryAfter = max(s.RetryAfter, by.RetryAfter)
	}
}

// Drains reports whether l is a token or leaky bucket.
func (l *Limit) Drains() bool { return l.drains() }

// Backlog returns the hits of a token or leaky bucket that have not drained at now, rounded up.
func (l *Limit) Backlog(st *State, now int64) int64 {
	v, _ := l.backlog(st, now)
	return int64(min(v.divUp(uint64(l.Period)), maxDebt))
}

// AddLate adds n hits to a token or leaky bucket, less what has drained from since to now. Their sender's bucket drains at
// until: they count in full up to that backlog, and beyond it they cause debt only if debt is set.
func (l *Limit) AddLate(st *State, now, n, since, until int64, debt bool) {
	if l.Count == 0 {
		return
	}
	v, _ := l.backlog(st, now)
	hits, most := mul(uint64(n), uint64(l.Period)), l.tolerance()
	if debt {
		most = mul(uint64(MaxFull), uint64(l.Count))
	}
	theirs := mul(uint64(min(max(until-now, 0), int64(MaxFull))), uint64(l.Count))
	left := slices.MinFunc([]wide{v.add(l.drained(hits, max(now-since, 0))), most}, wide.cmp)
	certain := slices.MinFunc([]wide{v.add(hits), theirs}, wide.cmp)
	l.setBacklog(st, now, slices.MaxFunc([]wide{v, left, certain}, wide.cmp))
}

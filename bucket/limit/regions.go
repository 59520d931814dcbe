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

// Add adds a state that the limit of has kept. If that limit has other windows, its hits count as taken now.
func (s *Sum) Add(of *Limit, st *State, a *Arena) {
	l := s.limit
	switch {
	case l.Count == 0 || of.Neutral(st, a, s.now):
	case of.Holds() && l.Holds():
		s.cells = of.AppendCells(s.cells, st, a, s.now)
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

// AddLate adds n hits to a token or leaky bucket, less what has drained from since to now. The hits cause no debt that
// lasts beyond until.
func (l *Limit) AddLate(st *State, now, n, since, until int64) {
	v, _ := l.backlog(st, now)
	most := mul(uint64(min(max(until-now, 0), int64(MaxFull))), uint64(l.Count))
	if most.cmp(l.tolerance()) < 0 {
		most = l.tolerance()
	}
	if l.Count == 0 || v.cmp(most) >= 0 {
		return
	}
	v = v.add(l.drained(mul(uint64(n), uint64(l.Period)), max(now-since, 0)))
	if v.cmp(most) > 0 {
		v = most
	}
	l.setBacklog(st, now, v)
}

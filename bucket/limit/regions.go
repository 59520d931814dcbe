package limit

import (
	"slices"
	"time"
)

// A Sum adds up the states that several regions have of one window or log. Its memory is used again.
type Sum struct {
	limit *Limit
	now   int64
	state State     // of a limit without cells
	logs  []sumPart // of a log
}

// A sumPart is the cells of one region that count. Its chunk is only read.
type sumPart struct {
	held
	arena *Arena
}

// Begin empties s, which then counts as l does at now.
func (s *Sum) Begin(l *Limit, now int64) { *s = Sum{limit: l, now: now, logs: s.logs[:0]} }

// Add adds a state that the limit of has kept, and last charged at a time. If that limit has other windows, all its hits
// count for as long as the last one would. The state must not change until Step has returned.
func (s *Sum) Add(of *Limit, st *State, a *Arena, last int64) {
	l := s.limit
	switch {
	case l.Count == 0 || of.Neutral(st, a, s.now):
	case of.Holds() && l.Holds():
		s.addLog(of, st, a)
	case !sameShape(of, l) && l.Forgets(last) <= s.now:
	case of.Holds():
		h := readHeld(st)
		of.expire(&h, a, s.now)
		s.addNow(h.sum)
	case !sameShape(of, l):
		s.addNow(roundUp(least(of.used(st, a, s.now).hits, maxDebt)).Int64())
	case st.Window().Start <= s.now: // a region whose clock is ahead may be in the next window
		sum, w := s.state.Window(), st.Window()
		*sum = Window{Start: w.Start, Hits: sum.Hits + min(w.Hits, maxDebt), End: w.End}
	}
}

func (s *Sum) addLog(of *Limit, st *State, a *Arena) {
	s.logs = append(s.logs, sumPart{arena: a})
	h := &s.logs[len(s.logs)-1].held
	h.read(st)
	of.expire(h, a, s.now)
	s.limit.expire(h, a, s.now)
}

func (s *Sum) addNow(hits int64) {
	if s.limit.Holds() {
		s.addLog(s.limit, new(InlineState([]Cell{{s.now, uint64(hits)}})), nil)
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
	room := l.Count - s.hits()
	*status = Status{Limit: l.Count, Allowed: n <= room, Remaining: max(room, 0), Debt: max(-room, 0)}
	for i := range s.logs {
		if p := &s.logs[i]; p.size > 0 {
			status.Reset = max(status.Reset, time.Duration(l.ends(p.at(p.arena, p.size-1))-s.now))
		}
	}
	switch {
	case n > l.Count:
		status.RetryAfter = Never
	case !status.Allowed:
		for n > l.Count-s.hits() {
			status.RetryAfter = time.Duration(s.dropOldest() - s.now)
		}
	case take:
		status.Remaining -= n
	}
}

// hits returns the hits of all logs.
func (s *Sum) hits() (sum int64) {
	for i := range s.logs {
		sum += min(s.logs[i].sum, maxDebt)
	}
	return sum
}

// dropOldest leaves out the oldest cell of all logs, and returns when it ends.
func (s *Sum) dropOldest() (ends int64) {
	var oldest *sumPart
	for i := range s.logs {
		if p := &s.logs[i]; p.size > 0 && (oldest == nil || p.at(p.arena, 0).At < oldest.at(oldest.arena, 0).At) {
			oldest = p
		}
	}
	c := oldest.at(oldest.arena, 0)
	oldest.dropOldest(s.limit.Hits(c))
	return s.limit.ends(c)
}

// Narrow makes s say no more than another status of the same charge allows.
func (s *Status) Narrow(by *Status) {
	s.Allowed, s.Remaining, s.Reset = s.Allowed && by.Allowed, min(s.Remaining, by.Remaining), max(s.Reset, by.Reset)
	s.Debt = max(s.Debt, by.Debt)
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

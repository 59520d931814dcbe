package limit

import (
	"cmp"
	"slices"
)

// A Tally is hits of one key that were admitted away from its owner, for the owner to add.
type Tally struct {
	// Cells are in order of time. A log has one for each entry, permits have one for each receipt,
	// a fixed window has one for each window, and a token or leaky bucket has one.
	Cells []Cell
	// Debt is how many hits were reported to a token or leaky bucket beyond its burst.
	Debt int64
}

// PossibleTally reports whether [Limit.Close] can have returned t.
func (l *Limit) PossibleTally(t Tally) bool {
	most, at, sum := 2, int64(0), int64(0)
	if l.Holds() {
		most = MaxHeld
	}
	for i := range t.Cells {
		c := &t.Cells[i]
		hits := l.Hits(c)
		if sum += hits; hits <= 0 || hits > maxDebt || sum > 2*maxDebt || c.At < at || c.At != Clamp(c.At) {
			return false
		}
		at = c.At
	}
	return len(t.Cells) <= most && t.Debt >= 0 && t.Debt <= maxDebt
}

// Add adds a tally, which was kept by the limit of, to a state of l. shift is the owner's time less
// that of the tally's sender, in nanoseconds. Windows of a grid or a calendar are told by the
// sender's time, so that a delay never moves hits into the next window. All else keeps its age.
//
// Tallies that are added at one time give the same state in any order. Add reports false, and
// changes nothing, if memory has no room.
func (l *Limit) Add(of *Limit, st *State, m *Place, now, shift int64, t Tally) (ok bool) {
	if l.countsNothing() || len(t.Cells) == 0 || (of.Algorithm == Concurrency) != (l.Algorithm == Concurrency) {
		return true
	}
	switch l.counter() {
	case TokenBucket, LeakyBucket:
		l.addGCRA(st, now, shift, t)
		l.Report(st, m, now, t.Debt)
	case FixedWindow:
		start, _ := l.window(now)
		for _, c := range t.Cells {
			if l.FirstHit {
				l.join(st, now, shifted(c.At, shift, now), int64(c.Val))
			} else if c.At >= start {
				l.Report(st, m, now, int64(c.Val))
			}
		}
	default:
		return l.addHeld(st, m, now, shift, t.Cells)
	}
	return true
}

// addGCRA makes the backlog V' = min(τ, V + max(0, T·n - age)), where age is that of the last of the n hits.
// Adding two backlogs instead would drain the hits twice for the whole cut, once on each side. Without the
// age, hits that come late would be counted although they have drained. The bound keeps a key that was
// busy on both sides out of lasting debt.
func (l *Limit) addGCRA(st *State, now, shift int64, t Tally) {
	v, _ := l.backlog(st, now)
	full := l.tolerance()
	if v.cmp(full) >= 0 {
		return
	}
	var left wide // of the tally, which has several cells if another algorithm kept it
	var last int64
	for _, c := range t.Cells {
		if at := shifted(c.At, shift, now); now < l.Forgets(at) {
			left, last = l.drained(left, at-last).add(mul(c.Val, uint64(l.Period))), at
		}
	}
	if v = v.add(l.drained(left, now-last)); v.cmp(full) > 0 {
		v = full
	}
	l.setBacklog(st, now, v)
}

// drained returns what is left of a backlog after ns nanoseconds.
func (l *Limit) drained(v wide, ns int64) wide {
	if gone := mul(uint64(ns), uint64(l.Count)); v.cmp(gone) > 0 {
		return v.sub(gone)
	}
	return wide{}
}

// addHeld merges entries into a log or a list of permits, and keeps the newest that it can hold.
func (l *Limit) addHeld(st *State, m *Place, now, shift int64, cells []Cell) (ok bool) {
	all := l.AppendCells(nil, st, &m.Arena, now)
	for _, c := range cells {
		if c.At = shifted(c.At, shift, now+int64(l.TTL)); l.ends(&c) > now {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b Cell) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Val, b.Val)) })
	most := int(l.Count)
	if l.Algorithm == Concurrency {
		most = MaxHeld // a permit beyond the limit is in use all the same
	}
	first := len(all)
	for sum := int64(0); first > max(len(all)-most, 0) && sum < maxDebt; first-- {
		sum += l.Hits(&all[first-1])
	}
	return l.replaceCells(st, m, all[first:])
}

// shifted returns at + shift, but no time before 1970 or after most.
func shifted(at, shift, most int64) int64 { return max(at+min(shift, most-at), 0) }

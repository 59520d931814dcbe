package limit

import (
	"cmp"
	"slices"
)

// Suppose replaces, in what st counts at now, n hits that were supposed to be taken at a
// time by what was counts.
func (l *Limit) Suppose(st, was *State, m *Place, now, taken, n int64) {
	if l.IsBalance() {
		l.addSpent(st, now, was.Window().Hits-n)
		return
	}
	switch l.counter() {
	case TokenBucket, LeakyBucket:
		l.supposeGCRA(st, was, now, taken, n)
	case FixedWindow:
		if start, _ := l.window(taken); l.holdsHitsOf(st, start) {
			st.Window().Hits = max(st.Window().Hits-n, 0)
		}
		if l.FirstHit {
			l.join(st, now, was.Window().Start, was.Window().Hits)
		} else if was.Window().Start == st.Window().Start {
			st.Window().Hits = min(st.Window().Hits+was.Window().Hits, maxDebt)
		}
	default:
		l.supposeHeld(st, was, m, now, taken, n)
	}
}

// supposeGCRA adds the difference between the backlog that was supposed at a time and the
// real one of then. A bucket that drained what was supposed may have stood empty since: no
// more is taken off than would be left of it now, so the backlog is never too small.
func (l *Limit) supposeGCRA(st, was *State, now, taken, n int64) {
	v, _ := l.backlog(st, now)
	real, _ := l.backlog(was, taken)
	supposed := mul(uint64(n), uint64(l.Period))
	if real.cmp(supposed) >= 0 {
		v = v.add(real.sub(supposed))
	} else {
		off, left := supposed.sub(real), wide{}
		if drained := mul(uint64(max(now-taken, 0)), uint64(l.Count)); drained.cmp(supposed) < 0 {
			left = supposed.sub(drained)
		}
		for _, most := range [...]wide{left, v} {
			if off.cmp(most) > 0 {
				off = most
			}
		}
		v = v.sub(off)
	}
	if most := mul(uint64(MaxFull), uint64(l.Count)); v.cmp(most) > 0 {
		v = most
	}
	l.setBacklog(st, now, v)
}

// supposeHeld is suppose for a log or permits. If memory has no room for the permits of both, st stays as it is.
func (l *Limit) supposeHeld(st, was *State, m *Place, now, taken, n int64) {
	all := l.AppendCells(nil, was, &m.Arena, now)
	l.Clear(was, &m.Arena)
	for _, c := range l.AppendCells(nil, st, &m.Arena, now) {
		if l.supposed(&c, taken, n) {
			if c.Val -= uint64(n); l.Algorithm == Concurrency || c.Val == 0 {
				continue
			}
		}
		all = append(all, c)
	}
	slices.SortStableFunc(all, func(a, b Cell) int { return cmp.Compare(a.At, b.At) })
	first := len(all)
	for sum := int64(0); first > 0 && (l.Algorithm == Concurrency || sum < max(l.Count, 1)); first-- {
		sum += l.Hits(&all[first-1]) // older cells end before there is room
	}
	l.replaceCells(st, m, all[first:])
}

// supposed reports whether a cell has the n hits that were supposed to be taken at a time.
func (l *Limit) supposed(c *Cell, taken, n int64) bool {
	if l.Algorithm == Concurrency {
		return c.At == taken+int64(l.TTL) && l.Hits(c) == n
	}
	return c.At == taken && l.Hits(c) >= n
}

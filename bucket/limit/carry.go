package limit

import "math/big"

// A Carry says what becomes of what keys have used when the numbers of their limit change.
type Carry uint8

// The ways to carry usage over. If 40 of 100 are left, a limit of 200 leaves 140, 80, 40 or
// 200, and one of 20 leaves 0, 8, 20 or 20. The numbers are those of the wire protocol.
const (
	Additive     Carry = iota // what was used stays used
	Proportional              // the part of the limit that was used stays used
	AsIs                      // what is left stays left
	Afresh                    // nothing is used
)

// keep returns how many hits of most are used, if u was.
func (how Carry) keep(u usage, most int64) *big.Rat {
	hits := new(big.Rat).Set(u.hits)
	switch {
	case most == 0 || u.most == 0: // a rate of nothing remembers what was used before it
	case how == AsIs:
		left := hits.Sub(new(big.Rat).SetInt64(u.most), hits)
		if left.Sign() < 0 {
			left.SetInt64(0)
		}
		if hits = left.Sub(new(big.Rat).SetInt64(most), left); hits.Sign() < 0 {
			hits.SetInt64(0)
		}
	case how == Proportional:
		hits.Mul(hits, big.NewRat(most, u.most))
	}
	return hits
}

// scale makes a state of l, which counts from hits, count to hits. All its times stay.
func (l *Limit) scale(st *State, m *Place, from, to *big.Rat) {
	factor := new(big.Rat).Quo(to, from)
	times := func(n int64) int64 {
		scaled := new(big.Rat).SetInt64(n)
		return roundUp(least(scaled.Mul(scaled, factor), maxDebt)).Int64()
	}
	switch l.counter() {
	case FixedWindow:
		st.Window().Hits = times(st.Window().Hits)
	case SlidingLog:
		h := readHeld(st)
		var before, counted int64 // hits of the cells so far, and what they count now
		for i := range h.size {
			c := h.at(&m.Arena, i)
			before += int64(c.Val)
			c.Val = uint64(times(before) - counted)
			counted += int64(c.Val)
		}
		h.sum = counted
		for i := h.size - 1; i >= 0; i-- {
			if h.at(&m.Arena, i).Val == 0 {
				h.remove(&m.Arena, i, 0)
			}
		}
		h.write(st)
	}
}

// Used returns how many hits a state counts at now, rounded up.
func (l *Limit) Used(st *State, a *Arena, now int64) int64 {
	l.Settle(st, a, now)
	if l.countsNothing() || l.Neutral(st, a, now) {
		return 0
	}
	return roundUp(least(l.used(st, a, now).hits, maxDebt)).Int64()
}

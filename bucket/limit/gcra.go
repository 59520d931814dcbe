package limit

import (
	"math"
	"time"
)

// The generic cell rate algorithm (ITU-T I.371, virtual scheduling) keeps one number:
// the theoretical arrival time TAT at which the bucket would be full again. With
// emission interval T = Period/Count, tolerance τ = Burst·T and backlog
// V = max(TAT-now, 0), n hits conform when V + n·T <= τ. Everything is computed in
// ticks of 1/Count of a nanosecond, in which T is Period, a whole number: a state is
// TAT in whole nanoseconds (a) and the ticks beyond (b, less than Count).

// backlog returns V in ticks, and in nanoseconds rounded up. A bucket whose burst was
// lowered, or whose clock was ahead, may hold more than τ: it is not cut here, or
// RetryAfter would be a promise that the next look breaks.
func (l *Limit) backlog(st *State, now int64) (v wide, ns int64) {
	if st.Queue().Arrival < now || (st.Queue().Arrival == now && st.Queue().Ticks == 0) {
		return wide{}, 0
	}
	ns = st.Queue().Arrival - now
	v = mul(uint64(ns), uint64(l.Count)).add(wide{lo: uint64(st.Queue().Ticks)})
	if st.Queue().Ticks > 0 {
		ns++
	}
	return v, ns
}

// tolerance returns τ in ticks.
func (l *Limit) tolerance() wide { return mul(uint64(l.Burst), uint64(l.Period)) }

// setBacklog makes the state that has backlog v at now, and returns v in nanoseconds
// rounded up.
func (l *Limit) setBacklog(st *State, now int64, v wide) int64 {
	whole, ticks := v.div(uint64(l.Count))
	st.Queue().Arrival, st.Queue().Ticks = now+int64(whole), int64(ticks)
	if ticks > 0 {
		whole++
	}
	return int64(whole)
}

// arrival returns the arrival time rounded up, as receipts name it.
func (l *Limit) arrival(st *State) int64 {
	if st.Queue().Ticks > 0 {
		return st.Queue().Arrival + 1
	}
	return st.Queue().Arrival
}

// late reports whether a request that joins a queue of ns nanoseconds would wait too long.
func (l *Limit) late(ns int64) bool {
	return l.Algorithm == LeakyBucket && l.MaxWait >= 0 && ns > int64(l.MaxWait)
}

// InTime returns how many single hits can join the queue of a leaky bucket before one would wait longer than MaxWait. The
// queue lasts for reset, which is rounded up to the microsecond. Other limits have no such bound.
func (l *Limit) InTime(reset time.Duration) int64 {
	if l.Algorithm != LeakyBucket || l.MaxWait < 0 {
		return math.MaxInt64
	}
	spare := l.MaxWait - max(reset-time.Microsecond+1, 0)
	if spare < 0 {
		return 0
	}
	further, _ := mul(uint64(spare), uint64(l.Count)).div(uint64(l.Period))
	return int64(min(further, MaxCount)) + 1
}

// stepGCRA takes n hits of a token or leaky bucket if they conform. Its durations
// are not rounded yet. A leaky bucket is the same arithmetic seen from the other side:
// V is the queue, which drains at the rate, and a request's turn comes when what stood
// before it has drained.
func (l *Limit) stepGCRA(s *Status, st *State, now, n int64, take bool) {
	v, ns := l.backlog(st, now)
	full, after := l.tolerance(), v.add(mul(uint64(n), uint64(l.Period)))
	*s = Status{Limit: l.Burst, Allowed: after.cmp(full) <= 0 && (n == 0 || !l.late(ns))}
	if !s.Allowed {
		s.RetryAfter = l.retryGCRA(after, full, n, ns)
	} else {
		if l.Algorithm == LeakyBucket {
			s.Wait = time.Duration(ns)
		}
		if take && n > 0 {
			v, ns = after, l.setBacklog(st, now, after)
			s.Receipt = Receipt(now + ns)
		}
	}
	if v.cmp(full) < 0 && !l.late(ns) {
		room, _ := full.sub(v).div(uint64(l.Period))
		s.Remaining = int64(room)
	}
	s.Reset = time.Duration(ns)
}

// retryGCRA returns the time until n hits conform: until τ has room for after, and
// until the queue of ns nanoseconds is short enough.
func (l *Limit) retryGCRA(after, full wide, n, ns int64) time.Duration {
	if n > l.Burst {
		return Never
	}
	var d time.Duration
	if after.cmp(full) > 0 {
		d = time.Duration(after.sub(full).divUp(uint64(l.Count)))
	}
	if n > 0 && l.late(ns) {
		d = max(d, time.Duration(ns)-l.MaxWait)
	}
	return d
}

// refundGCRA gives back n hits whose take left the arrival time at tat. Hits that have
// drained by themselves are not given back once more: had they never been taken, the
// bucket could have stood full meanwhile and gained nothing. If other hits were taken later,
// most recently at last, the part that has not drained is not known exactly. It is at
// least tat-last, which the bucket would have held then without the others. If the receipt
// is from before the refund of another take, that is too much by what has drained in
// between: at most the rate times the time for which a charge is held.
func (l *Limit) refundGCRA(st *State, now, last, n, tat int64) bool {
	v, _ := l.backlog(st, now)
	back := mul(uint64(n), uint64(l.Period))
	for _, bound := range [...]wide{v, mul(uint64(max(tat-last, 0)), uint64(l.Count))} {
		if back.cmp(bound) > 0 {
			back = bound
		}
	}
	if back == (wide{}) {
		return false
	}
	l.setBacklog(st, now, v.sub(back))
	return true
}

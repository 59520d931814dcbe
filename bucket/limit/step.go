package limit

import (
	"math"
	"time"
)

// latest is the last moment that is told apart: behind it every sum of a time and a
// duration of a valid limit still fits. Time stands still at it, and before 1970.
const latest = math.MaxInt64 - 3*int64(MaxFull)

// Clamp returns the time that now counts as.
func Clamp(now int64) int64 { return min(max(now, 0), latest) }

// A Place is where the logs and permits of a charge are remembered.
type Place struct {
	*Heap
	Permit Receipt // the receipt that names the permits, unused by other limits
	Short  bool    // set if hits had to be remembered too long for want of room
	// Stunted keeps a log or a list of permits from moving to a larger chunk, as if memory had none.
	Stunted bool
}

// Step asks one bucket's state for n hits at now, by its limit's algorithm, and takes
// them if they fit and take is set; s is what it says. A refusal leaves the state as it
// was. 0 hits fit exactly if no more counts than the limit allows; a Count of 0 denies
// them too. ok is false if permits fit but memory has no room to remember them.
// Durations are not rounded yet.
func (l *Limit) Step(s *Status, st *State, m *Place, now, n int64, take bool) (ok bool) {
	if l.Count == 0 {
		*s = Status{RetryAfter: Never}
		if l.IsBalance() {
			s.Debt = st.kept().hits
		}
		return true
	}
	switch {
	case l.Algorithm <= LeakyBucket:
		l.stepGCRA(s, st, now, n, take)
	case l.Algorithm == FixedWindow:
		l.stepFixed(s, st, now, n, take)
	default:
		return l.stepHeld(s, st, m, now, n, take)
	}
	return true
}

// Round rounds the durations of s up to the microsecond. behind is how far the clock
// that asks stands behind the bucket's: a caller on that clock must wait that much longer.
func (s *Status) Round(behind int64) {
	s.Reset = micros(s.Reset, behind)
	s.RetryAfter = micros(s.RetryAfter, behind)
	s.Wait = micros(s.Wait, behind)
}

// micros rounds d and what is added to it up to whole microseconds. Nothing, and Never,
// stay what they are.
func micros(d time.Duration, more int64) time.Duration {
	if d <= 0 {
		return d
	}
	return time.Duration((uint64(d) + uint64(more) + 999) / 1000 * 1000)
}

// Neutral reports whether a state says at now what a fresh key's would say.
func (l *Limit) Neutral(st *State, a *Arena, now int64) bool {
	if l.shut() {
		return st.kept().until <= now
	}
	switch l.counter() {
	case TokenBucket, LeakyBucket:
		return st.Queue().Arrival < now || (st.Queue().Arrival == now && st.Queue().Ticks == 0)
	case FixedWindow:
		return st.Window().Hits == 0 || now >= st.Window().End
	default:
		h := readHeld(st)
		return h.size == 0 || l.ends(h.at(a, h.size-1)) <= now
	}
}

// shut reports whether l denies everything by a rate of nothing. Its states only keep
// what was used before, for the day when there is a rate again; those of logs and
// permits need no other shape for that.
func (l *Limit) shut() bool { return l.Count == 0 && !l.Holds() }

// drains reports whether the states of l are arrival times, unless it is shut.
func (l *Limit) drains() bool { return l.Algorithm == TokenBucket || l.Algorithm == LeakyBucket }

// Holds reports whether the states of l are cells, which may lie in a chunk of an arena.
func (l *Limit) Holds() bool { return l.Algorithm >= SlidingWindow }

// counter returns the algorithm whose arithmetic decides l.
func (l *Limit) counter() Algorithm {
	if l.Algorithm == SlidingWindow {
		return SlidingLog
	}
	return l.Algorithm
}

// Settle drops what a log or a list of permits need not remember at now.
func (l *Limit) Settle(st *State, a *Arena, now int64) {
	if !l.Holds() || st.ring().place == 0 {
		return
	}
	h := readHeld(st)
	l.expire(&h, a, now)
	if h.size == 0 {
		h.drop(a)
	}
	h.write(st)
}

// Clear frees what a state holds in the arena and makes it a fresh key's.
func (l *Limit) Clear(st *State, a *Arena) {
	if l.Holds() && st.ring().place > 0 {
		h := readHeld(st)
		h.drop(a)
	}
	*st = State{}
}

// Forgets returns when nothing that was taken from a full bucket at a time counts any
// more.
func (l *Limit) Forgets(at int64) int64 {
	switch l.Algorithm {
	case TokenBucket, LeakyBucket:
		return at + int64(l.tolerance().divUp(uint64(l.Count)))
	case FixedWindow:
		_, end := l.window(at)
		return end
	case SlidingWindow, SlidingLog:
		return at + int64(l.Period)
	default:
		return at + int64(l.TTL)
	}
}

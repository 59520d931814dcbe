package limit

import "time"

// A Factor scales a limit. It counts in thousandths, from 1 to MaxFactor.
type Factor uint16

// Unscaled is the factor that changes nothing, and MaxFactor the largest.
const (
	Unscaled  Factor = 1000
	MaxFactor        = 10 * Unscaled
)

// Times returns l, which is valid, with rate, burst and permits scaled by f. Whole numbers
// are rounded down, but not to 0, and stay within the bounds that Validate sets.
//
// A token or leaky bucket keeps its count and gets another period if it can: that is exact
// for slow rates too, and its states need no conversion (see [Limit.SharesTicks]).
func (l *Limit) Times(f Factor) Limit {
	scaled := *l
	if l.Count == 0 {
		return scaled
	}
	times := func(n, most int64) int64 { return min(max(int64(uint64(n)*uint64(f)/uint64(Unscaled)), 1), most) }
	switch l.Algorithm {
	case SlidingLog, Concurrency:
		scaled.Count = times(l.Count, MaxHeld)
	case FixedWindow, SlidingWindow:
		scaled.Count = times(l.Count, l.MaxCount())
	default:
		micros := int64(mul(uint64(l.Period.Microseconds()), uint64(Unscaled)).divUp(uint64(f)))
		if micros >= MinPeriod.Microseconds() && micros <= MaxPeriod.Microseconds() {
			scaled.Period = time.Duration(micros) * time.Microsecond
		} else {
			scaled.Count = times(l.Count, MaxCount)
		}
		// The rate was rounded down, so the burst might take longer than MaxFull to fill.
		fills, _ := mul(uint64(scaled.Count), uint64(MaxFull-1)).div(uint64(scaled.Period))
		scaled.Burst = times(l.Burst, int64(min(fills, MaxCount)))
	}
	return scaled
}

// SharesTicks reports whether l and other are buckets of one algorithm that divide a
// nanosecond alike. A state of one is then a state of the other that is full at the same time.
func (l *Limit) SharesTicks(other *Limit) bool {
	return l.drains() && l.Algorithm == other.Algorithm && l.Count == other.Count
}

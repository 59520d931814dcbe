package clock

import "time"

// Beat returns a channel that receives at the next whole multiple of a period. Loops whose periods are
// multiples of each other then wake the process together, and waking is most of what an idle node costs.
// It never waits longer than the period, whatever happens to the wall clock.
func Beat(period time.Duration) <-chan time.Time {
	now := time.Now()
	return time.After(period - now.Sub(now.Truncate(period)))
}

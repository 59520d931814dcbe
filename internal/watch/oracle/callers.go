package oracle

import "time"

// A Caller sends bursts by a schedule that random traffic hardly ever has. Its times are parts of a limit's period.
type Caller struct {
	Key string
	// cycle is after how long the bursts repeat, counted from the Unix epoch.
	cycle  float64
	bursts []burst // in order of time
}

// A burst is one request for a share of the count, and at least one hit.
type burst struct{ at, share float64 }

// Callers find the errors of a limiter that estimates a sliding window from two fixed ones. It admits too much of the first,
// which comes at the end of one window and before the end of the next. It denies the second, a job that sends 90 % of its limit once in each period.
var Callers = []Caller{
	{Key: "edges", cycle: 2, bursts: []burst{{0.9, 0.5}, {0.95, 0.5}, {1.6, 0.5}, {1.8, 0.5}}},
	{Key: "job", cycle: 1.1, bursts: []burst{{0, 0.9}, {0.55, 0}}},
}

// Next returns for how long the caller waits after now, and for how many hits of a limit it asks then.
func (c *Caller) Next(l Limit, now int64) (wait time.Duration, hits int64) {
	period := float64(l.Period)
	cycle := int64(c.cycle * period)
	for start := now - now%cycle; ; start += cycle {
		for _, b := range c.bursts {
			if at := start + int64(b.at*period); at > now {
				return time.Duration(at - now), max(int64(b.share*float64(l.Count)), 1)
			}
		}
	}
}

// Package missrate measures the share of checks that a peer does not answer.
//
// The package is pure. A [Window] is handed the time, and is not safe for concurrent use.
package missrate

import "time"

const (
	// windowSeconds is how far back checks are counted.
	windowSeconds = 15
	// A peer fails if it has missed at least minMissed checks, and at least one in oneIn. An owner of a third of the
	// keys that misses fewer degrades less than 1 % of all checks.
	minMissed = 5
	oneIn     = 50
	// minSpanSeconds is the least time from the first miss to the last. A single pause that is shorter than a lease is no
	// lasting fault.
	minSpanSeconds = 5
	// recoverySeconds is the time without a miss after which a peer no longer fails.
	recoverySeconds = 5
)

// A Window counts the checks of the last 15 s that were meant for one peer. The zero Window is empty.
type Window struct {
	seconds [windowSeconds]second
}

// A second holds the counts of one second.
type second struct {
	number           int64
	answered, missed int
}

// Add counts checks at a time that is not negative and never goes back.
func (w *Window) Add(now time.Duration, answered, missed int) {
	number := int64(now / time.Second)
	s := &w.seconds[number%windowSeconds]
	if s.number != number {
		*s = second{number: number}
	}
	s.answered += answered
	s.missed += missed
}

// Failing reports whether the peer has kept missing checks for several seconds, and has not recovered since.
func (w *Window) Failing(now time.Duration) bool {
	current := int64(now / time.Second)
	total, missed, firstMiss, lastMiss := 0, 0, current, int64(0)
	for _, s := range w.seconds {
		if current-s.number >= windowSeconds {
			continue
		}
		total += s.answered + s.missed
		missed += s.missed
		if s.missed > 0 {
			firstMiss, lastMiss = min(firstMiss, s.number), max(lastMiss, s.number)
		}
	}
	frequent := missed >= minMissed && missed*oneIn >= total
	return frequent && lastMiss-firstMiss >= minSpanSeconds && current-lastMiss <= recoverySeconds
}

package rules

// This file has the differences between a rule that goes with states, and the same rule in a charge.

import (
	"math"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// windowLog is the algorithm of a stored rule whose sliding window has two forms, and whose states are logs. With the
// algorithm SlidingWindow, its states are [limit.TwoWindows].
const windowLog = limit.Concurrency + 1

// SenderHash names the rule of the records that hold the number of a process's last chunk.
var SenderHash = Hash{Hi: math.MaxUint64, Lo: math.MaxUint64}

// Such a record has that number as the hits of an hour. All releases store its rule as that of two windows, but its
// state is no count, and must not become a log. A fixed window from the first hit ends at the same
// time, and is written with the same bytes.
var (
	// SenderLimit is the limit of that rule.
	SenderLimit  = limit.Limit{Algorithm: limit.FixedWindow, FirstHit: true, Count: limit.MaxCount, Period: time.Hour}
	storedSender = limit.Limit{Algorithm: limit.SlidingWindow, Count: limit.MaxCount, Period: time.Hour}
)

// EndOf is [limit.Limit.EndOf] for the states of r. That of a sender is stored without its end.
func (r *Rule) EndOf(start int64) int64 {
	if r.Hash == SenderHash {
		return start + int64(SenderLimit.Period)
	}
	return r.Limit.EndOf(start)
}

// storedLimit returns the limit of r as it is written with states.
func storedLimit(r *Rule) *limit.Limit {
	switch {
	case r.Hash == SenderHash:
		return &storedSender
	case r.Limit.HasTwoForms():
		stored := r.Limit
		stored.Algorithm = windowLog
		return &stored
	}
	return &r.Limit
}

// readStoredLimit undoes storedLimit.
func (r *Rule) readStoredLimit() {
	switch {
	case r.Hash == SenderHash:
		r.Limit = SenderLimit
	case r.Limit.Algorithm == windowLog:
		r.Limit.Algorithm = limit.SlidingWindow
	}
}

// HasTwoWindows reports whether the states of a stored rule are [limit.TwoWindows]. r was read from the bytes in stored.
func HasTwoWindows(stored []byte, r *Rule) bool {
	field, algorithm, _, _ := nextField(stored) // every release writes the algorithm first
	return r.Limit.HasTwoForms() && field == fieldAlgorithm && algorithm == uint64(limit.SlidingWindow)
}

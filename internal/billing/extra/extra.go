// Package extra tells the owner of a bucket about extra allowances, which are the grants and overrides of a quota that have
// an end of their own. It is pure.
//
// When one ends, the limit falls. The use that it has covered must leave the count too, or it would take the credit that
// the client buys afterwards. The owner sees that by comparing the bucket's rule with that of a new charge.
package extra

import (
	"maps"
	"slices"
	"time"
)

// clockSkew is how far the clocks of nodes may differ.
const clockSkew = int64(time.Minute)

// An Allowance is what a rule carries of a client's extra allowances. Times are in nanoseconds since the Unix epoch.
type Allowance struct {
	// Until is when the next one ends, or 0. Amount is the part of the limit that ends then.
	Until, Amount int64
	// Ended is the sum of those that have ended. It falls when they are dropped from the record.
	Ended int64
}

// Amounts has the sum of the extra allowances that end at each time.
type Amounts map[int64]int64

// At returns the Allowance of a rule that is made at now.
func (amounts Amounts) At(now int64) (a Allowance) {
	for _, until := range slices.Sorted(maps.Keys(amounts)) {
		switch amount := amounts[until]; {
		case amount <= 0:
		case until <= now:
			a.Ended += amount
		case a.Until == 0:
			a.Until, a.Amount = until, amount
		}
	}
	return a
}

// EndedBy returns how much has ended when a bucket that has a gets the next Allowance at now. It returns 0 if a was to last
// until the end of the bucket's window.
func (a Allowance) EndedBy(next Allowance, now, windowEnd int64) int64 {
	rise := next.Ended - a.Ended
	over := a.Until <= now || (rise > 0 && a.Until <= now+clockSkew)
	if a.Until == 0 || a.Until >= windowEnd || !over {
		return 0
	}
	return max(a.Amount, rise)
}

// Outdated reports whether a still counts on an allowance that has ended, as in a late settlement or at a node whose clock
// is behind. A bucket that has current must keep that, or it would lower its count a second time.
func (a Allowance) Outdated(current Allowance, now int64) bool {
	if a.Until == 0 {
		return false
	}
	return a.Until <= now || (a.Ended < current.Ended && a.Until <= now+clockSkew)
}

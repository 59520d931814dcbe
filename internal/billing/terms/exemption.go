package terms

import (
	"slices"
	"time"
)

// MaxAge is how long after their use hits can be reported or refunded with their age.
const MaxAge = 7 * 24 * time.Hour

// An Exemption says whether a client was exempt from all policies, from the end of the one before it.
type Exemption struct {
	Until  time.Time `json:"until"`
	Exempt bool      `json:"exempt,omitempty"`
}

// Exemptions are in the order of time, and are never changed in place. They are no part of a [History], because they
// change no period.
type Exemptions []Exemption

// Append returns the exemptions with a further one, unless that ends no later than they do.
func (x Exemptions) Append(until time.Time, exempt bool) Exemptions {
	n := len(x)
	if n > 0 && !until.After(x[n-1].Until) {
		return x
	}
	if n > 0 && x[n-1].Exempt == exempt {
		x = x[:n-1]
	}
	return append(slices.Clip(x), Exemption{until.UTC(), exempt})
}

// Recent returns the exemptions that ended at most [MaxAge] before now, and at most [MaxHistory] of them.
func (x Exemptions) Recent(now time.Time) Exemptions {
	for i := max(len(x)-MaxHistory, 0); i < len(x); i++ {
		if now.Sub(x[i].Until) <= MaxAge {
			return x[i:]
		}
	}
	return nil
}

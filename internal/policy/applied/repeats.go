package applied

import (
	"maps"
	"slices"
)

// Repeats finds the descriptions of a batch that equal an earlier one. It remembers the first eight distinct ones.
// The zero Repeats is ready.
type Repeats struct {
	distinct [8]*Description
	places   [8]int
}

// Earlier returns the place of an earlier description that equals d. Otherwise it remembers d at its place, and returns 0.
// d may be nil. Places count from 1.
func (r *Repeats) Earlier(d *Description, place int) int {
	if d == nil {
		return 0
	}
	for i, other := range r.distinct {
		if other == nil {
			r.distinct[i], r.places[i] = d, place
			break
		}
		if other.Rules == d.Rules && same(other.Tier, d.Tier) && slices.EqualFunc(other.Policies, d.Policies, samePolicy) {
			return r.places[i]
		}
	}
	return 0
}

// samePolicy compares scopes by identity, so it misses equal ones that were made apart.
func samePolicy(a, b Policy) bool {
	return a.Shared == b.Shared && slices.EqualFunc(a.Limits, b.Limits, sameLimit)
}

func sameLimit(a, b Limit) bool {
	return a.Place == b.Place && a.Limit == b.Limit && a.Window == b.Window && a.Prepaid == b.Prepaid &&
		a.Metered == b.Metered && same(a.FixedCost, b.FixedCost) && maps.Equal(a.Weights, b.Weights) &&
		a.Name == b.Name && a.Algorithm == b.Algorithm && a.TTL == b.TTL
}

// same reports whether two optional values are equal.
func same[T comparable](a, b *T) bool { return a == b || (a != nil && b != nil && *a == *b) }

package simulate

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/borrow"
	"github.com/weir-io/weir/internal/policy"
)

// limitOf returns the policy and the name of the limit of the i-th charge.
func (s *Simulation) limitOf(i int) (*policy.CompiledPolicy, string) {
	w := &s.choice.Winners[s.from[i]]
	return w.Policy, w.Limits[i-slices.Index(s.from, s.from[i])].Name
}

// decide takes the charges as a node does, in the rounds of package borrow.
func (t *timeline) decide(now int64, charges []bucket.Charge, source borrow.Source) (allowed bool) {
	n := len(charges)
	t.charges, t.parts = append(t.charges[:0], charges...), slices.Grow(t.parts[:0], n)[:n]
	r := borrow.Request{Charges: t.charges, Statuses: t.statuses[:n], Parts: t.parts}
	r.Prepare(source)
	allowed, _ = t.store.Take(now, r.Charges, r.Statuses)
	if allowed {
		return true
	}
	second, again := r.Again(nil)
	if again {
		statuses := make([]bucket.Status, n)
		allowed, _ = t.store.Take(now, second, statuses)
		r.Finish(allowed, statuses)
	}
	return allowed
}

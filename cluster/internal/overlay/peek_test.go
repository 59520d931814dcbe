package overlay_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/internal/test/testenv"
)

// Two overlays get the same checks, and one of them also gets peeks under any numbers.
func TestPeeksChangeNoLaterVerdict(t *testing.T) {
	r := testenv.Rand(t)
	peeked, plain, now := overlay.New(newStore(), 1<<20), overlay.New(newStore(), 1<<20), noon
	for round := range 120 {
		draw := func(version bucket.PolicyVersion) *bucket.Charge {
			a := algorithms[round%len(algorithms)]
			if r.IntN(5) == 0 {
				a = algorithms[r.IntN(len(algorithms))]
			}
			c := hits(ruleOf(a, []int64{20, 60}[r.IntN(2)], []time.Duration{time.Minute, time.Hour}[r.IntN(2)]), 1+r.Int64N(4))
			c.Hash.Lo, c.Rule.Version, c.Rule.Carry = uint64(round), version, bucket.Carry(r.IntN(3))
			return c
		}
		for step := range 30 {
			version := bucket.PolicyVersion(1 + step/10)
			var got bucket.Status
			for range r.IntN(3) {
				now += r.Int64N(int64(5 * time.Second))
				c := draw(version + bucket.PolicyVersion(r.IntN(2)))
				peeked.Peek(&got, now, c, c.Rule.Limit.Most()/2)
			}
			c := draw(version)
			right := c.Rule.Limit.Most() / 2
			peeked.Peek(&got, now, c, right)
			predicted := got.Allowed
			got, want := onRight(peeked, now, c, right), onRight(plain, now, c, right)
			got.Receipt, want.Receipt = min(got.Receipt, 1), min(want.Receipt, 1) // permits are numbered, also those of a copy
			if got != want || predicted != want.Allowed {
				t.Fatalf("round %d, step %d: got %+v after a peek that says allowed: %v, want %+v", round, step, got, predicted, want)
			}
		}
	}
}

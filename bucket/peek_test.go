package bucket_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/testenv"
)

// drawRule returns other numbers for one limit, as a plan, an override, a grant or an edit gives them.
func drawRule(r *rand.Rand, id uint64, a bucket.Algorithm, version bucket.PolicyVersion, global bool) *bucket.Rule {
	if r.IntN(4) == 0 {
		a = everyAlgorithm[r.IntN(len(everyAlgorithm))]
	}
	l := sized(hundred(a), []int64{5, 20, 60}[r.IntN(3)])
	if a != bucket.Concurrency {
		l.Period = []time.Duration{time.Minute, time.Hour}[r.IntN(2)]
		l.Block = []time.Duration{0, 0, time.Minute}[r.IntN(3)]
	}
	drawn := rule(id, l, version, bucket.FailLocal)
	drawn.Carry, drawn.Global = bucket.Carry(r.IntN(3)), global && a != bucket.Concurrency
	drawn.AfreshSince = version - version%4
	drawn.Terms.Plan, drawn.Terms.Own = r.Uint32N(3), r.IntN(4) == 0
	if a == bucket.FixedWindow {
		drawn.Terms.Granted = r.Int64N(3)
		drawn.Meter.Days = uint16(r.IntN(2))
	}
	return drawn
}

// Two stores get the same checks, and one of them also gets peeks under any numbers. Both must say the same to each check.
// A peek must also say what a check would.
func TestPeeksChangeNoLaterVerdict(t *testing.T) {
	r := testenv.Rand(t)
	peeked, plain := newStore(), newStore()
	now := at
	for round := range 240 {
		a, version := everyAlgorithm[round%len(everyAlgorithm)], bucket.PolicyVersion(1)
		draw := func(version bucket.PolicyVersion) (charges []bucket.Charge) {
			for id := range 1 + r.Uint64N(2) {
				c := bucket.Charge{Hash: key(uint64(round)), Rule: drawRule(r, 1+id, a, version, round%5 == 0), Hits: 1 + r.Int64N(8)}
				if c.Rule.Meter.Days != 0 {
					c.Day = int32(now / int64(24*time.Hour))
				}
				if c.Rule.Limit.Drains() && r.IntN(3) == 0 {
					c.Extra = &bucket.Extra{MaxWait: time.Hour}
				}
				charges = append(charges, c)
			}
			return charges
		}
		for step := range 30 {
			version += bucket.PolicyVersion(r.IntN(8) / 7)
			for range r.IntN(3) {
				now += r.Int64N(int64(5 * time.Second))
				charges := draw(version + bucket.PolicyVersion(r.IntN(2)))
				peeked.Peek(now, charges, make([]bucket.Status, len(charges)))
			}
			charges := draw(version)
			got, want := make([]bucket.Status, len(charges)), make([]bucket.Status, len(charges))
			predicted, _ := peeked.Peek(now, charges, got)
			allowed, _ := peeked.Take(now, charges, got)
			plain.Take(now, charges, want)
			for i := range got { // permits are numbered, also those of a copy
				got[i].Receipt, want[i].Receipt = min(got[i].Receipt, 1), min(want[i].Receipt, 1)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("round %d, step %d: got %+v after peeks, want %+v", round, step, got, want)
			}
			waits := slices.ContainsFunc(charges, func(c bucket.Charge) bool { return c.Extra != nil })
			if predicted != allowed && !waits {
				t.Fatalf("round %d, step %d: a peek says allowed: %v, but the check gets %+v", round, step, predicted, got)
			}
		}
	}
	if err := peeked.Audit(); err != nil {
		t.Error(err)
	}
}

func TestAWarmPeekAllocatesNothing(t *testing.T) {
	for _, a := range everyAlgorithm {
		s, r := newStore(), rule(1, hundred(a), 1, bucket.FailLocal)
		take(s, at, key(1), r, 60)
		charges, statuses := []bucket.Charge{{Hash: key(1), Rule: r, Hits: 1}}, make([]bucket.Status, 1)
		if got := testing.AllocsPerRun(10, func() { s.Peek(at, charges, statuses) }); got != 0 {
			t.Errorf("%v: %v allocations, want 0", a, got)
		}
	}
}

package fallback

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/denial"
)

// A check looks at sweepSlots slots for expired buckets if none has done so for sweepEvery.
const (
	sweepEvery = 50 * time.Millisecond
	sweepSlots = 1 << 12
)

// A store decides all charges in this process. The Limiter's mu guards it.
type store struct {
	buckets *bucket.Store
	clock   clock.Clock
	denials *denial.Table
	sweepAt int64
}

func newStore(memory int64, c clock.Clock, d *denial.Table) *store {
	return &store{buckets: bucket.NewStore(bucket.Config{Memory: memory, Seed: rand.Uint64()}), clock: c, denials: d}
}

// Decide decides the items of b.
func (s *store) Decide(_ context.Context, b *charge.Batch) {
	now := s.clock.Now()
	if now >= s.sweepAt {
		s.sweepAt = now + int64(sweepEvery)
		s.buckets.Sweep(now, sweepSlots)
	}
	for i := range b.Items {
		item := &b.Items[i]
		item.Allowed = s.decide(now, b.Charges[item.First:item.End], b.Statuses[item.First:item.End], item.Peek)
	}
}

// decide decides the charges of one item, which takes nothing if it meets a denial of the node or a limit that fails closed.
// A limit that fails open is counted like a shadow, and so denies nothing.
func (s *store) decide(now int64, charges []bucket.Charge, statuses []bucket.Status, peek bool) (allowed bool) {
	var open []int
	for i := range charges {
		if failsBy(&charges[i], bucket.FailOpen) {
			charges[i].Shadow, open = true, append(open, i)
		}
	}
	allowed, _ = s.buckets.Peek(now, charges, statuses)
	denied := s.repeatDenials(now, charges, statuses, peek)
	for i := range charges {
		if c := &charges[i]; failsBy(c, bucket.FailClosed) {
			statuses[i], denied = bucket.Status{Degraded: bucket.Closed, Limit: c.Rule.Limit.Most(), RetryAfter: limit.NoRightRetry}, true
		}
	}
	if !denied && !peek {
		allowed, _ = s.buckets.Take(now, charges, statuses)
		s.denials.ForgetRefunded(charges)
	}
	for _, i := range open {
		charges[i].Shadow, statuses[i].Allowed, statuses[i].RetryAfter = false, true, 0
	}
	return allowed && !denied
}

// repeatDenials writes the node's denials that still hold for some charges to their statuses, and reports whether there is one.
func (s *store) repeatDenials(now int64, charges []bucket.Charge, statuses []bucket.Status, peek bool) (denied bool) {
	for i := range charges {
		known, status := s.denials.Find(now, &charges[i], peek), &statuses[i]
		if known == nil {
			continue
		}
		remaining := min(status.Remaining, known.Remaining)
		status.Block(known.Until - now)
		status.Remaining, status.Reset, denied = remaining, max(status.Reset, time.Duration(known.Reset-now)), true
	}
	return denied
}

// failsBy reports whether a charge asks an enforcing limit that has a fail mode.
func failsBy(c *bucket.Charge, mode bucket.FailMode) bool {
	return c.Rule.FailMode == mode && c.Intent == bucket.Ask && !c.Shadow
}

// Reset empties buckets.
func (s *store) Reset(_ context.Context, charges []bucket.Charge) error {
	for i := range charges {
		s.buckets.Reset(s.clock.Now(), &charges[i])
	}
	return nil
}

// Refund gives hits back.
func (s *store) Refund(_ context.Context, charges []bucket.Charge, receipts []bucket.Receipt) error {
	for i := range charges {
		s.buckets.Refund(s.clock.Now(), &charges[i], receipts[i])
	}
	return nil
}

// Release gives permits back, and returns how many were held.
func (s *store) Release(_ context.Context, permits []charge.Permit) (released int, _ error) {
	for _, p := range permits {
		n, _ := s.buckets.Release(s.clock.Now(), &bucket.Charge{Hash: p.Hash, Rule: &bucket.Rule{Hash: p.Limit}}, p.Receipt)
		released += int(n)
	}
	return released, nil
}

// Renew lets a permit last for another ttl.
func (s *store) Renew(_ context.Context, p charge.Permit) (time.Duration, error) {
	renewal := &bucket.Charge{Hash: p.Hash, Rule: &bucket.Rule{Hash: p.Limit}, Intent: bucket.Renew}
	micros, _ := s.buckets.Release(s.clock.Now(), renewal, p.Receipt)
	return time.Duration(micros) * time.Microsecond, nil
}

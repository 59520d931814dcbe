package fallback

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/limiter/charge"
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
	denials *denials
	sweepAt int64
}

func newStore(memory int64, c clock.Clock, d *denials) *store {
	return &store{buckets: bucket.NewStore(bucket.Config{Memory: memory, Seed: rand.Uint64()}), clock: c, denials: d}
}

// Decide decides the items of b. An item that meets a denial of the node takes nothing.
func (s *store) Decide(_ context.Context, b *charge.Batch) {
	now := s.clock.Now()
	if now >= s.sweepAt {
		s.sweepAt = now + int64(sweepEvery)
		s.buckets.Sweep(now, sweepSlots)
	}
	for i := range b.Items {
		item := &b.Items[i]
		charges, statuses := b.Charges[item.First:item.End], b.Statuses[item.First:item.End]
		item.Allowed, _ = s.buckets.Peek(now, charges, statuses)
		switch {
		case s.denials.repeat(now, charges, statuses):
			item.Allowed = false
		case !item.Peek:
			item.Allowed, _ = s.buckets.Take(now, charges, statuses)
			s.denials.forgetRefunded(charges)
		}
	}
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

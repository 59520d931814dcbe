// Package chargetest decides charges in one store, for tests of what asks a cluster.
package chargetest

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// Buckets decides all charges in one store, as the node of a cluster of one does, and is
// the clock that it decides by. It is safe for concurrent use.
type Buckets struct {
	Time atomic.Int64                  // the present moment, in nanoseconds; it stands still
	Hold atomic.Pointer[chan struct{}] // if set, decisions wait until it is closed

	store *bucket.Store
}

// New returns Buckets with memory for some ten thousand keys, or more.
func New(memory int64) *Buckets {
	return &Buckets{store: bucket.NewStore(bucket.Config{Memory: max(memory, 4<<20)})}
}

// Now returns the present moment.
func (l *Buckets) Now() int64 { return l.Time.Load() }

// Decide decides the items of b.
func (l *Buckets) Decide(ctx context.Context, b *charge.Batch) {
	if hold := l.Hold.Load(); hold != nil {
		select {
		case <-*hold:
		case <-ctx.Done():
			for i := range b.Items {
				b.Items[i].Err = ctx.Err()
			}
			return
		}
	}
	var ahead bucket.Lookahead
	for i := range b.Items {
		it := &b.Items[i]
		ahead.Before(l.store, b.Charges, int(it.End))
		charges, statuses := b.Charges[it.First:it.End], b.Statuses[it.First:it.End]
		if it.Peek {
			it.Allowed, _ = l.store.Peek(l.Now(), charges, statuses)
		} else {
			it.Allowed, _ = l.store.Take(l.Now(), charges, statuses)
		}
	}
}

// Reset empties buckets.
func (l *Buckets) Reset(_ context.Context, charges []bucket.Charge) error {
	for i := range charges {
		l.store.Reset(l.Now(), &charges[i])
	}
	return nil
}

// Refund gives hits back.
func (l *Buckets) Refund(_ context.Context, charges []bucket.Charge, receipts []bucket.Receipt) error {
	for i := range charges {
		l.store.Refund(l.Now(), &charges[i], receipts[i])
	}
	return nil
}

// Release gives permits back.
func (l *Buckets) Release(_ context.Context, permits []charge.Permit) (int, error) {
	var n int64
	for _, p := range permits {
		released, _ := l.store.Release(l.Now(), &bucket.Charge{Hash: p.Hash, Rule: &bucket.Rule{Hash: p.Limit}}, p.Receipt)
		n += released
	}
	return int(n), nil
}

// Renew lets a permit last for another ttl.
func (l *Buckets) Renew(_ context.Context, p charge.Permit) (time.Duration, error) {
	micros, _ := l.store.Release(l.Now(), &bucket.Charge{Hash: p.Hash, Rule: &bucket.Rule{Hash: p.Limit}, Intent: bucket.Renew}, p.Receipt)
	return time.Duration(micros) * time.Microsecond, nil
}

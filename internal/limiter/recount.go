package limiter

import (
	"context"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// Recount counts hits of buckets that are known by their hashes, as those of a snapshot,
// whether or not there is room. The charges are reports. After an error some of them may be
// counted. The error is an *Error.
func (l *Limiter) Recount(ctx context.Context, charges []bucket.Charge) error {
	ctx, cancel := l.withTimeout(ctx)
	defer cancel()
	for len(charges) > 0 {
		n := min(len(charges), maxRecount)
		if err := l.report(ctx, charges[:n]); err != nil {
			return unreached("count hits", err)
		}
		charges = charges[n:]
	}
	return nil
}

// maxRecount is how many charges are decided at once: fewer than a queue to a peer holds.
const maxRecount = 4096

// report has charges decided, each for itself, and returns the first error.
func (l *Limiter) report(ctx context.Context, charges []bucket.Charge) error {
	if len(charges) == 0 {
		return nil
	}
	b := eachAlone(charges)
	l.decider.Decide(ctx, b)
	if l.reported != nil {
		l.reported(charges)
	}
	for i := range b.Items {
		if err := b.Items[i].Err; err != nil {
			return err
		}
	}
	return nil
}

// eachAlone returns a batch with an item for each charge.
func eachAlone(charges []bucket.Charge) *charge.Batch {
	b := &charge.Batch{Items: make([]charge.Item, len(charges)), Charges: charges, Statuses: make([]bucket.Status, len(charges))}
	for i := range b.Items {
		b.Items[i] = charge.Item{First: int32(i), End: int32(i) + 1}
	}
	return b
}

package limiter

import (
	"context"

	"github.com/weir-io/weir/internal/policy"
)

// features are the optional steps that the requests of a batch need. A batch of plain checks has none.
type features uint16

const (
	rollouts         features = 1 << iota // a request met a rollout
	permits                               // a request met a concurrency limit
	borrows                               // a request met a limit that may borrow
	queues                                // a request met a leaky bucket
	schedules                             // a request met a policy that schedules may end
	namedCalls                            // a report or refund has an idempotency key, or a reservation is cancelled by its id
	unnamedBuckets                        // the ledger may want the name of a bucket
	decidedElsewhere                      // a request tells of others that its client has decided
	unpricedHits                          // a request is billed without its cost
)

func (f features) has(some features) bool { return f&some != 0 }

func (f *features) add(some features, needed bool) {
	if needed {
		*f |= some
	}
}

// composeWithFeatures is compose with the optional steps around it. bounded is ctx with the deadline of the check.
func (b *Batch) composeWithFeatures(ctx, bounded context.Context, l *Limiter, snapshot *policy.Snapshot) (forwarded bool) {
	if b.features.has(schedules) {
		for i := range b.Verdicts {
			v := &b.Verdicts[i]
			b.heedSchedules(snapshot, &b.Requests[i], b.limits[v.first:v.end])
		}
	}
	if b.facts.Records != nil {
		b.heedAllRecords(snapshot)
	}
	if b.features.has(queues) {
		b.capByMaxWait()
	}
	forwarded = b.compose()
	if b.features.has(unnamedBuckets) && l.namer != nil {
		b.sendNames(ctx, bounded, l, snapshot)
	}
	if b.features.has(unpricedHits) {
		b.markUnpriced(ctx, l)
	}
	if b.features.has(permits) {
		b.signPermits(snapshot)
	}
	if b.features.has(rollouts) {
		b.compare(bounded, l, snapshot)
	}
	return forwarded
}

// capByMaxWait lowers what remains of each leaky bucket to the requests of one hit that would not wait too long.
func (b *Batch) capByMaxWait() {
	for i := range b.limits {
		s := &b.limits[i]
		s.tooLate = max(s.Remaining-s.Limit.Rule.Limit.InTime(s.Reset), 0)
		s.Remaining -= s.tooLate
	}
}

package limiter

// This file keeps a request that lacks its cost from being billed as one hit without a trace.

import (
	"context"
	"errors"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
)

// price returns what the request costs a limit. If the request does not say that, the first row that matches applies:
//
//	the charge                                      a required cost  another metered cost
//	is a peek                                       passes           passes
//	is a refund                                     is an error      passes
//	is a reservation                                is an error      passes
//	is a shadow, or the report of a metered limit   is unpriced      is unpriced
//	is any other                                    is an error      is an error
//
// A shadow is never an error. Unpriced hits count, and their row is marked. A reservation is unpriced if its settlement
// lacks the cost too.
func (r *Request) price(l *policy.CompiledLimit, peek, shadow bool) (hits int64, unpriced bool, err error) {
	hits, err = r.cost(l)
	if err != nil && !errors.Is(err, policy.ErrNoCost) {
		return 0, false, err
	}
	billedAsIs := !peek && !r.Reserve && r.Intent != bucket.Return && l.Zone != nil
	if err == nil && billedAsIs && !r.hasOwnHits() && l.Unpriced(r.Attributes) {
		err = l.UnpricedError()
	}
	wasServed := r.Intent == bucket.Report && billedAsIs && !r.Imported
	if err != nil && (peek || shadow || wasServed) {
		return hits, billedAsIs, nil
	}
	return hits, false, err
}

// hasOwnHits reports whether the caller has given the cost as hits. One hit for each request is what SDKs send by default.
func (r *Request) hasOwnHits() bool {
	return r.Imported || r.hits() != max(int64(r.Requests), 1)
}

// markUnpriced marks the rows in which requests were billed without their costs.
func (b *Batch) markUnpriced(ctx context.Context, l *Limiter) {
	var marks []bucket.Charge
	for i := range b.Verdicts {
		v := &b.Verdicts[i]
		for j := range v.Limits {
			if s := &v.Limits[j]; s.unpriced && v.Allowed {
				marks = append(marks, markOf(s.Hash, s.Limit.Rule, s.day, b.At))
			}
		}
	}
	l.mark(ctx, marks)
}

// markUnpricedBill marks the rows of the charges for which neither the reservation nor its bill has a cost.
func (l *Limiter) markUnpricedBill(ctx context.Context, charges []taken, bill *Bill) {
	var marks []bucket.Charge
	for i := range charges {
		if c := &charges[i]; c.flags&costUnpriced != 0 && !bill.prices(c) {
			marks = append(marks, markOf(c.Hash, c.Rule, c.Day, l.clock.Now()))
		}
	}
	l.mark(ctx, marks)
}

// prices reports whether a bill has a cost for a charge that was reserved without one.
func (b *Bill) prices(c *taken) bool {
	for name := range b.Costs {
		if name == ownHits || c.counts(name) || (name == otherAttributes && c.weights != nil) {
			return true
		}
	}
	return false
}

// markOf returns a charge that marks a row. An owner marks a row for a call that it cannot tell from a repetition, so this is
// such a call without hits. Those of one row and minute act once.
func markOf(hash bucket.Hash, rule *bucket.Rule, day int32, now int64) bucket.Charge {
	once := 1<<63 | uint64(now/int64(time.Minute))<<32 | uint64(uint32(day)^rule.Series)
	return bucket.Charge{Hash: hash, Rule: rule, Intent: bucket.Report, Day: day, Extra: &bucket.Extra{Once: once, Issued: longAgo}}
}

// mark sends the charges of [markOf] to their owners.
func (l *Limiter) mark(ctx context.Context, marks []bucket.Charge) {
	if len(marks) == 0 {
		return
	}
	ctx, cancel := l.withTimeout(ctx)
	defer cancel()
	l.decider.Decide(ctx, eachAlone(marks))
}

package limiter

import (
	"context"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/borrow"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// borrowing is the memory of a batch in which some limit may borrow from a cap.
type borrowing struct {
	parts  []borrow.Part // one for each charge of the first round
	second charge.Batch
	of     []int // for each item of second, its place in the first round
}

// borrowRequest returns the charges of an item of the first round.
func (b *Batch) borrowRequest(item *charge.Item) borrow.Request {
	from, to := item.First, item.End
	return borrow.Request{
		Charges: b.decision.Charges[from:to], Statuses: b.decision.Statuses[from:to], Parts: b.borrowing.parts[from:to],
	}
}

// decideBorrowing decides the items of b in the two rounds of package borrow.
func (b *Batch) decideBorrowing(ctx context.Context, decider Decider) {
	first, n := &b.decision, len(b.decision.Charges)
	b.borrowing.parts = slices.Grow(b.borrowing.parts[:0], n)[:n]
	for i := range first.Items {
		limits := b.limits[first.Items[i].First:]
		b.borrowRequest(&first.Items[i]).Prepare(func(j int) (*policy.CompiledPolicy, string) {
			return limits[j].Policy, limits[j].Limit.Name
		})
	}
	decider.Decide(ctx, first)
	second := b.secondRound()
	if len(second.Items) == 0 {
		return
	}
	decider.Decide(ctx, second)
	for i, again := range second.Items {
		item := &first.Items[b.borrowing.of[i]]
		item.Allowed, item.Err = again.Allowed, again.Err
		item.Forwarded = item.Forwarded || again.Forwarded
		item.Repeated = item.Repeated && again.Repeated
		if again.Err == nil {
			b.borrowRequest(item).Finish(again.Allowed, second.Statuses[again.First:again.End])
		}
	}
	for i, part := range b.borrowing.parts {
		b.limits[i].borrowed = part.Borrowed
	}
}

// secondRound returns the items that were denied and may be allowed yet.
func (b *Batch) secondRound() *charge.Batch {
	second := &b.borrowing.second
	second.Items, second.Charges, b.borrowing.of = second.Items[:0], second.Charges[:0], b.borrowing.of[:0]
	for i := range b.decision.Items {
		item, from := &b.decision.Items[i], len(second.Charges)
		if item.Allowed || item.Err != nil {
			continue
		}
		var again bool
		second.Charges, again = b.borrowRequest(item).Again(second.Charges)
		if again {
			second.Items = append(second.Items, charge.Item{First: int32(from), End: int32(len(second.Charges)), Peek: item.Peek})
			b.borrowing.of = append(b.borrowing.of, i)
		}
	}
	second.Statuses = slices.Grow(second.Statuses[:0], len(second.Charges))[:len(second.Charges)]
	return second
}

// mayBorrow reports whether a limit of a rollout's other arm is a guarantee. Its refusal does not tell what that arm
// would have answered.
func (o *otherLimit) mayBorrow() bool {
	if !o.policy.Borrows() {
		return false
	}
	return slices.ContainsFunc(o.policy.Limits, func(l policy.CompiledLimit) bool {
		return l.Name == o.policy.Spec().Borrow.Limit && l.Rule.Hash == o.Rule.Hash
	})
}

// askOtherCap handles a request that is beyond a guarantee of both arms of a rollout, while their caps differ. It sets
// c.guarantee, and makes the other arm's cap keep its reserve, so that its answer says whether that arm would lend.
func (cs *comparisons) askOtherCap(c *comparison, v *Verdict) {
	for i := range v.Limits {
		own := &v.Limits[i]
		lender := decidingCap(v, own)
		if lender == nil || !cs.shared(c, own) {
			continue
		}
		for j := c.first; j < c.end; j++ {
			o := &cs.others[j]
			isCap := o.policy.Name == lender.Policy.Name && o.Rule.Limit.Algorithm == bucket.TokenBucket
			if isCap && !o.in(v) {
				c.guarantee, c.lender, o.Leave = own, lender.Policy, max(o.Leave, document.CapReserve)
				return
			}
		}
	}
}

// decidingCap returns the cap that has lent to a limit of a verdict, or that had too little to lend. Otherwise it
// returns nil.
func decidingCap(v *Verdict, own *LimitStatus) *LimitStatus {
	if own.Shadow || !own.Policy.Borrows() || own.Limit.Name != own.Policy.Spec().Borrow.Limit {
		return nil
	}
	want := own.Policy.Spec().Borrow
	for i := range v.Limits {
		s := &v.Limits[i]
		if s.Policy.Name != want.From || s.Policy.Domain != own.Policy.Domain || s.Limit.Name != want.Cap {
			continue
		}
		lacked := !own.Allowed && own.RetryAfter != bucket.Never && s.Remaining < s.Hits
		if own.borrowed || lacked {
			return s
		}
	}
	return nil
}

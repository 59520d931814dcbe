package cluster

import (
	"context"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// Reset resets buckets at their owners. It is an error if one of them does not
// answer; others may have been reset then. It returns only when no node repeats an earlier denial any more.
func (n *Node) Reset(ctx context.Context, charges []bucket.Charge) error {
	_, err := n.forEach(ctx, wire.Reset, charges, nil)
	if err == nil && len(n.Table().Members) > 1 {
		_ = await.Sleep(ctx, charge.RepeatTime)
	}
	return err
}

// Refund gives hits of charges back at their owners, named by the receipts of the takes.
// It is an error if one of the owners does not answer; others may have refunded then.
func (n *Node) Refund(ctx context.Context, charges []bucket.Charge, receipts []bucket.Receipt) error {
	_, err := n.forEach(ctx, wire.Refund, charges, receipts)
	if err == nil {
		n.awaitOwn(ctx, n.view.Load().AppendAwaited(nil, charges))
	}
	return err
}

// Release frees permits at their owners and returns how many were held. Those that were given on
// rights, and that no owner knows yet, are freed at the member that gave them.
func (n *Node) Release(ctx context.Context, permits []charge.Permit) (int, error) {
	charges, receipts := make([]bucket.Charge, 0, len(permits)), make([]bucket.Receipt, 0, len(permits))
	own := 0
	now := n.clock.Now()
	for _, p := range permits {
		c := bucket.Charge{Hash: p.Hash, Rule: releaseRule(p.Limit)}
		if here := n.stores.Overlay.Release(now, &c, p.Receipt); here > 0 {
			own += int(here)
			continue
		}
		charges, receipts = append(charges, c), append(receipts, p.Receipt)
	}
	if len(charges) == 0 {
		return own, nil
	}
	released, err := n.forEach(ctx, wire.Release, charges, receipts)
	return own + int(released), err
}

// Renew lets a permit last for another ttl, and returns for how long it is held now, 0 if it is not. It finds the permit
// as [Node.Release] does.
func (n *Node) Renew(ctx context.Context, p charge.Permit) (time.Duration, error) {
	c := bucket.Charge{Hash: p.Hash, Rule: releaseRule(p.Limit), Intent: bucket.Renew}
	if here := n.stores.Overlay.Release(n.clock.Now(), &c, p.Receipt); here > 0 {
		return time.Duration(here) * time.Microsecond, nil
	}
	micros, err := n.forEach(ctx, wire.Release, []bucket.Charge{c}, []bucket.Receipt{p.Receipt})
	return time.Duration(micros) * time.Microsecond, err
}

// releaseRule returns a limit that names a bucket and can be sent; its numbers are not
// looked at.
func releaseRule(own bucket.Hash) *bucket.Rule {
	return &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.Concurrency, Count: 1, TTL: bucket.MinPeriod}, Hash: own}
}

// forEach does the same with each charge at its owner, and returns how many permits that
// released.
func (n *Node) forEach(ctx context.Context, kind wire.Kind, charges []bucket.Charge, receipts []bucket.Receipt) (released uint64, err error) {
	v := n.view.Load()
	if len(v.Table.Members) == 0 {
		return 0, charge.ErrStarting
	}
	if kind != wire.Release { // denials of permits are never repeated
		defer n.voidDenials(charges)
	}
	r := batches.Get().(*route.Batch)
	defer batches.Put(r)
	n.carryOut(ctx, r, r.Each(&n.routing, n.moment(ctx), kind, charges, receipts))
	return r.Released()
}

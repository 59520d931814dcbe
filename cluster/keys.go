package cluster

import (
	"context"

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
		n.queueResets(charges)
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

// forEach does the same with each charge at its owner, and returns the sum of what the owners have released or renewed.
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

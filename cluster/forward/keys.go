package forward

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
func (f *Forwarder) Reset(ctx context.Context, charges []bucket.Charge) error {
	_, err := f.forEach(ctx, wire.Reset, charges, nil)
	if err == nil && f.members() > 1 {
		f.queueResets(charges)
		_ = await.Sleep(ctx, charge.RepeatTime)
	}
	return err
}

// Refund gives hits of charges back at their owners, named by the receipts of the takes.
// It is an error if one of the owners does not answer; others may have refunded then.
func (f *Forwarder) Refund(ctx context.Context, charges []bucket.Charge, receipts []bucket.Receipt) error {
	_, err := f.forEach(ctx, wire.Refund, charges, receipts)
	if err == nil {
		f.awaitOwn(ctx, f.cfg.View().AppendAwaited(nil, charges))
	}
	return err
}

// forEach does the same with each charge at its owner, and returns the sum of what the owners have released or renewed.
func (f *Forwarder) forEach(ctx context.Context, kind wire.Kind, charges []bucket.Charge, receipts []bucket.Receipt) (released uint64, err error) {
	v := f.cfg.View()
	if len(v.Table.Members) == 0 {
		return 0, charge.ErrStarting
	}
	if kind != wire.Release { // denials of permits are never repeated
		defer f.shortcuts.Forget(charges)
	}
	r := batches.Get().(*route.Batch)
	defer batches.Put(r)
	f.carryOut(ctx, r, r.Each(&f.routing, f.moment(ctx), kind, charges, receipts))
	return r.Released()
}

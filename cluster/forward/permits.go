package forward

// This file releases and renews permits, and repeats the releases that have reached no owner.

import (
	"context"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/limiter/charge"
)

const (
	// releaseRetryDelay is the pause after a round that has not delivered all of its releases.
	releaseRetryDelay = 200 * time.Millisecond
	// releaseRetryTimeout is the deadline of a round.
	releaseRetryTimeout = time.Second
)

// refuseAbandoned refuses a batch that asks for permits with a check's id, if this process has just resumed. Its client has
// probably got them from another node by now, and would never release these. A client that still waits asks again.
func (f *Forwarder) refuseAbandoned(b *charge.Batch) (refused bool) {
	for i := 0; i < len(b.Charges) && !refused; i++ {
		c := &b.Charges[i]
		refused = c.CheckID != 0 && c.Intent == bucket.Ask && c.Rule.Limit.Algorithm == bucket.Concurrency
	}
	if !refused || !f.cfg.Control.JustResumed() {
		return false
	}
	for i := range b.Items {
		b.Items[i].Allowed, b.Items[i].Err = false, charge.ErrResumed
	}
	return true
}

// Release frees permits and returns how many are known to have been held. Those that were given on rights, and that no
// owner knows yet, are freed at the member that gave them. A release that reaches no owner is no error, since the
// node repeats it. Such a release is not counted, and neither is one that this node's replica has not acknowledged. Clients
// then send it to their other nodes.
func (f *Forwarder) Release(ctx context.Context, permits []charge.Permit) (int, error) {
	if f.members() == 0 {
		return 0, charge.ErrStarting
	}
	released, _ := f.release(ctx, permits)
	return released, nil
}

// release tries once to free permits, and queues the releases that reach no owner. all is false if there are such.
func (f *Forwarder) release(ctx context.Context, permits []charge.Permit) (released int, all bool) {
	charges, receipts := make([]bucket.Charge, 0, len(permits)), make([]bucket.Receipt, 0, len(permits))
	now := f.cfg.Clock.Now()
	for _, p := range permits {
		c := bucket.Charge{Hash: p.Hash, Rule: releaseRule(p.Limit)}
		if here := f.cfg.Stores.Overlay.Release(now, &c, p.Receipt); here > 0 {
			released += int(here)
			continue
		}
		charges, receipts = append(charges, c), append(receipts, p.Receipt)
	}
	if len(charges) == 0 {
		return released, true
	}
	r := batches.Get().(*route.Batch)
	defer batches.Put(r)
	f.carryOut(ctx, r, r.Each(&f.routing, f.moment(ctx), wire.Release, charges, receipts))
	var left []charge.Permit
	for i := range r.Undecided() {
		left = append(left, route.PermitOf(&charges[i], receipts[i]))
	}
	f.releases.add(left, 0)
	atOwners, _ := r.Released()
	if atOwners > 0 && !f.awaitOwn(ctx, f.cfg.View().AppendReleased(nil, f.cfg.Stores.Own, charges, receipts)) {
		f.repeatAfterLease(permits)
		atOwners = 0 // a replica on another side of a split may still count them
	}
	return released + int(atOwners), len(left) == 0
}

// repeatAfterLease queues releases that this node has applied as the owner, but that its replicas lack. It may be cut off
// without knowing it yet. If it still has its lease when they are due, it is not.
func (f *Forwarder) repeatAfterLease(permits []charge.Permit) {
	f.releases.add(permits, f.since()+event.Defaults().Lease)
}

// retryReleases delivers the pending releases, until ctx ends.
func (f *Forwarder) retryReleases(ctx context.Context) {
	for {
		select {
		case <-f.releases.waiting:
		case <-ctx.Done():
			return
		}
		if err := await.Sleep(ctx, releaseRetryDelay); err != nil {
			return
		}
		f.deliverReleases(ctx)
	}
}

// deliverReleases sends rounds of pending releases, until none is due or one of them reaches no owner.
func (f *Forwarder) deliverReleases(ctx context.Context) {
	for {
		permits := f.releases.take(f.since())
		if len(permits) == 0 {
			return
		}
		round, cancel := context.WithTimeout(ctx, releaseRetryTimeout)
		_, all := f.release(round, permits)
		cancel()
		if !all {
			return
		}
	}
}

// Renew lets a permit last for another ttl, and returns for how long it is held now, 0 if it is not. It finds the permit
// as [Forwarder.Release] does.
func (f *Forwarder) Renew(ctx context.Context, p charge.Permit) (time.Duration, error) {
	c := bucket.Charge{Hash: p.Hash, Rule: releaseRule(p.Limit), Intent: bucket.Renew}
	if here := f.cfg.Stores.Overlay.Release(f.cfg.Clock.Now(), &c, p.Receipt); here > 0 {
		return time.Duration(here) * time.Microsecond, nil
	}
	micros, err := f.forEach(ctx, wire.Release, []bucket.Charge{c}, []bucket.Receipt{p.Receipt})
	return time.Duration(micros) * time.Microsecond, err
}

// releaseRule returns a limit that names a bucket and can be sent; its numbers are not
// looked at.
func releaseRule(own bucket.Hash) *bucket.Rule {
	return &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.Concurrency, Count: 1, TTL: bucket.MinPeriod}, Hash: own}
}

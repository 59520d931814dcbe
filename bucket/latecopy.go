package bucket

// This file completes the cancels and settlements that a partition got before a copy brought their reservations.

import (
	"github.com/weir-io/weir/bucket/internal/ledger"
	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/slots"
)

// repeatCancels cancels the reservations that a copy has brought after their cancels. It marks their rows, because a newer
// copy may show that they were closed before. One whose bucket has expired stays unsettled, since its rule is not known.
func (p *partition) repeatCancels(now int64, merged *slots.Table) {
	for _, c := range record.PendingCancels(&p.Table, now) {
		_, rule := p.Get(c.Account.Bucket)
		if rule == nil {
			continue
		}
		k := ledger.Booking{Bucket: c.Account.Bucket, Rule: rule.With(rule.Limit), Day: c.Day}
		k.Rule.Series = c.Account.Series
		switch {
		case p.books.GivenBack(now, &k, c.ID):
		case resetSince(&c.Estimate, merged): // the copy has brought the booking, but not the hits
			p.books.Cancel(now, &k, c.ID)
		default:
			p.cancel(now, &k, c.ID)
		}
		if k.Day != 0 {
			p.books.Doubt(now, &k)
		}
	}
}

// resetSince reports whether a table's bucket has been reset since it took an estimate.
func resetSince(e *record.Estimate, in *slots.Table) bool {
	sl, _ := in.Get(e.Account.Bucket)
	return Generation(e.Generation) != generation(&sl)
}

// refundOrOwe is refund for a partition that awaits a copy. If a quota or a balance lacks hits that a settlement gives
// back, the closed reservation records them.
func (p *partition) refundOrOwe(now int64, c *Charge, by *Limit, receipt Receipt) (back bool) {
	if c.mayOwe() && p.tookEstimate(now, c, receipt) { // a refund may have taken those hits out again
		c = new(*c)
		c.Hits = p.oweLackedEstimate(now, new(c.booking()), c.Hits, c.Extra.Issued)
	}
	before := p.heldHits(c.Bucket(), now)
	back = p.refund(now, c.Bucket(), c, by, receipt)
	owed := c.Hits - (before - p.heldHits(c.Bucket(), now))
	if c.mayOwe() && owed > 0 {
		p.owe(now, c, owed)
	}
	return back
}

// tookEstimate reports whether the reservation that a settlement has closed was made after the loss and the last reset.
func (p *partition) tookEstimate(now int64, c *Charge, receipt Receipt) bool {
	sl, _ := p.Get(c.Bucket())
	r := record.ReservationOf(&p.Table, c.Bucket(), c.Extra.Reservation)
	return stampedBy(receipt, sl.Gen) && (!r.Holds(now) || c.Extra.Issued >= p.Cold().Since)
}

// mayOwe reports whether a charge settles a tracked reservation of a quota or a balance, whose hits an owner has taken.
func (c *Charge) mayOwe() bool {
	return c.once() && c.Extra.Reservation != 0 && !c.Extra.OnShare && c.Rule.Limit.Algorithm == FixedWindow
}

// owe records hits for refundOwed in the reservation that a settlement has closed.
func (p *partition) owe(now int64, c *Charge, hits int64) {
	r := record.ReservationOf(&p.Table, c.Bucket(), c.Extra.Reservation)
	r.SetOwed(now, hits)
}

// lacksEstimate reports whether the hits of a settlement were lost with its reservation. A refund would free
// the hits of other requests, or those that a cold start has assumed.
func (p *partition) lacksEstimate(now int64, c *Charge) bool {
	if !c.mayOwe() {
		return false
	}
	sl, _ := p.Get(c.Bucket())
	r := record.ReservationOf(&p.Table, c.Bucket(), c.Extra.Reservation)
	_, open := r.Estimate(now)
	beganAfter := p.AwaitsCopy() && p.LacksCopy(&sl)
	return !open && (beganAfter || (c.Day != 0 && !c.Extra.Deferred && p.books.LostInFailover(now, c.Extra.Issued)))
}

// heldHits returns the hits of a bucket, with those that a cold start has assumed.
func (p *partition) heldHits(name Hash, now int64) int64 {
	sl, rule := p.Get(name)
	if rule == nil {
		return 0
	}
	return p.Hits(&sl, max(now, sl.Last))
}

// refundOwed gives back what owe has recorded, after the merge of a copy. Only a copy that has the reservation
// open has brought those hits.
func (p *partition) refundOwed(now int64, merged *slots.Table) {
	var owing []record.Reservation
	for r := range record.All(&p.Table, now) {
		if reservation, ok := r.Reservation(); ok && reservation.Owed() > 0 {
			owing = append(owing, reservation)
		}
	}
	for _, r := range owing {
		copied := r.In(merged)
		e, open := copied.Estimate(now)
		_, rule := p.Get(e.Account.Bucket)
		if !open || rule == nil || resetSince(&e, &p.Table) || resetSince(&e, merged) {
			continue
		}
		hits := stillCounted(&rule.Limit, min(r.Owed(), e.Hits), e.At, now)
		p.giveBackHeld(now, e.Account.Bucket, hits, e.At)
		r.SetRepaid(now, hits)
	}
}

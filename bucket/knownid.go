package bucket

// This file decides the reservations whose id is open or cancelled.

import (
	"cmp"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/base/chargekind"
)

// askKnown decides a charge that opens a reservation, if the bucket knows its id. It reports false if the charge is to be
// decided like any other. at is the partition's time.
func (s *Store) askKnown(status *Status, p *partition, at int64, c *Charge, take bool) (decided bool) {
	k, id := c.booking(), c.opens()
	r := record.ReservationOf(&p.Table, k.Bucket, id)
	e, open := r.Estimate(at)
	open = open && c.CheckDigest != 0 && e.Attributes == chargekind.AttributesOf(c.CheckDigest) // else another request opened it
	differs := open && e.Hits != c.Hits
	if p.books.Cancelled(at, &k, id) || (differs && !c.Shadow) { // the limit has not denied it, so nothing is booked
		s.askAll(status, p, k.Bucket, at, c.Rule, 0, false)
		status.Allowed, status.Paused, status.Wait, status.RetryAfter, status.Repeated = false, false, 0, limit.Never, true
		if differs {
			p.books.Refuse(at, &k, id, e.Hits, c.CheckDigest)
		}
		return true
	}
	if !open || differs { // a shadow cannot deny the request, so it counts both estimates
		return false
	}
	s.askAll(status, p, k.Bucket, at, c.Rule, 0, false)
	status.Allowed, status.Paused, status.RetryAfter, status.Repeated = true, false, 0, true
	if c.Extra.hasTurn { // the first call's turn is not known, and is no later than this
		status.Wait = min(c.Extra.turn, c.Extra.MaxWait)
	}
	if take {
		p.books.Repeat(at, &k, id)
		status.Tracked, status.Receipt = true, receiptOf(&c.Rule.Limit, &e)
		status.Unnamed = c.Day != 0 && p.books.LacksName(at, &k) // the node that was asked first may never send the name
	}
	return true
}

// receiptOf returns a receipt for the hits of an estimate. In a token or leaky bucket it assumes that they have drained
// from their take on, so it may give back less than the first receipt would.
func receiptOf(l *Limit, e *record.Estimate) Receipt {
	if e.Generation == 0 {
		return 0
	}
	var first Status
	if !l.Holds() {
		l.Step(&first, new(limit.State), nil, e.At, e.Hits, true)
	}
	return Generation(e.Generation).Stamp(cmp.Or(first.Receipt, Receipt(e.At)))
}

package route

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/base/chargekind"
	"github.com/weir-io/weir/ring"
)

// right returns how much of a charge's limit this process may admit without being its full owner.
func (m *Moment) right(c *bucket.Charge) int64 {
	most := c.Rule.Limit.Most()
	switch c.Rule.PartitionMode {
	case bucket.PartitionOpen:
		return most
	case bucket.PartitionStrict:
		return 0
	}
	if m.Unlisted && m.View.Named == ring.None {
		members := int64(len(m.View.Table.Members)) + 1 // as if it were one of them
		return (most + members - 1) / members
	}
	return m.Rights.Of(m.Time, c.Hash, most)
}

// role returns the role in which this process decides a charge on rights.
func (v *View) role(c *bucket.Charge) bucket.Degraded {
	switch v.Self {
	case ring.None:
	case v.ownerOf(c):
		return bucket.Unleased
	case v.replicaOf(c):
		return bucket.Replica
	}
	return bucket.OwnRight
}

// unavailable returns the status of a charge that no node in reach may decide.
func unavailable(c *bucket.Charge) bucket.Status {
	return bucket.Status{Degraded: bucket.Closed, Limit: c.Rule.Limit.Most(), RetryAfter: limit.NoRightRetry}
}

// refuse denies charges that no node in reach may decide. It reports whether all of them are
// shadows, which deny nothing.
func refuse(charges []bucket.Charge, statuses []bucket.Status) (allowed bool) {
	allowed = true
	for i := range charges {
		statuses[i], allowed = unavailable(&charges[i]), allowed && charges[i].Shadow
	}
	return allowed
}

// onRights takes all enforcing charges of a request in the overlay or none, or peeks. The outcome is
// NoRight if only the lack of a right stands in the way: another node may have one. A take whose answer
// can be withheld leaves its receipts in the request.
func (s *Stores) onRights(m *Moment, r *request) (d decision) {
	take := r.kind == wire.Take
	single := len(r.charges) == 1
	denied, lacking := false, false
	for i := range r.charges {
		right, lacks := s.chargeRights(m, r, i, take && single)
		if d.basis.rights += right; !r.charges[i].Shadow && !r.statuses[i].Allowed {
			denied, lacking = denied || !lacks, lacking || lacks
		}
	}
	if lacking && !denied {
		return decision{Answer: wire.Answer{Outcome: wire.NoRight}}
	}
	// Reports and shadows are allowed without a right, so their answer is never withheld. A retry would count them twice.
	if !slices.ContainsFunc(r.charges, needsRoom) {
		d.basis.rights = 0
	}
	d.basis.failing = r.failing && d.basis.rights > 0
	allowed := !denied && (!take || single || s.takeRights(m, r))
	if take && !s.deferAll(m, r, allowed) {
		return decision{Answer: wire.Answer{Outcome: wire.NoRight}}
	}
	if take && allowed && d.basis.rights > 0 {
		d.basis.tookRights = true
		for i := range r.receipts {
			r.receipts[i] = r.statuses[i].Receipt
		}
	}
	for i := range r.charges {
		if take && !allowed && d.basis.rights > 0 && booksDenial(&r.charges[i], &r.statuses[i]) {
			d.basis.denials |= 1 << i
		}
	}
	d.Answer = wire.Answer{Outcome: wire.Decided, Allowed: allowed, Statuses: r.statuses}
	return d
}

// needsRoom reports whether a charge can deny its item.
func needsRoom(c bucket.Charge) bool { return c.Intent == bucket.Ask && !c.Shadow }

// deferAll leaves to the owners what only they can do for a take: to book it, and to apply a charge once. It reports
// false if memory has no room for the latter.
func (s *Stores) deferAll(m *Moment, r *request, allowed bool) (ok bool) {
	for i := range r.charges {
		switch c, status := &r.charges[i], &r.statuses[i]; {
		case isDeferred(c) && allowed:
			if status.Unnamed, ok = s.Overlay.Defer(m.Now, c, 0, 0); !ok {
				return false
			}
			if c.CheckID != 0 && c.Day != 0 { // the owner will not get the id, and may have counted the check
				s.Overlay.Defer(m.Now, &bucket.Charge{Hash: c.Hash, Rule: c.Rule, Day: c.Day}, 0, 0)
			}
		case c.Day == 0:
		case !allowed && booksDenial(c, status):
			status.Unnamed, _ = s.Overlay.Defer(m.Now, c, 0, 1)
		case !allowed: // otherwise the request is served, also beyond the limit of a shadow
		case c.Intent == bucket.Return:
			s.Overlay.Defer(m.Now, c, -c.Hits, 0)
		default:
			status.Unnamed, _ = s.Overlay.Defer(m.Now, c, c.Hits, 0)
		}
		if c := &r.charges[i]; allowed {
			s.Overlay.DeferReservation(c, c.Hits, r.statuses[i].Receipt != 0)
		}
	}
	return true
}

// booksDenial reports whether the ledger counts a denial for a charge of a denied item.
func booksDenial(c *bucket.Charge, status *bucket.Status) bool {
	return c.Day != 0 && !c.Shadow && !status.Allowed && status.Degraded != bucket.Closed
}

// isDeferred reports whether only the owner can apply a charge: it is to be applied once, or carries a name.
func isDeferred(c *bucket.Charge) bool {
	kind := c.Kind()
	return c.Intent != bucket.Ask && (kind.ActsOnce() || kind == chargekind.Names)
}

// takeRights takes charges that each fitted a moment ago. Those that can be refused come first, and
// are given back if one of them is.
func (s *Stores) takeRights(m *Moment, r *request) (allowed bool) {
	for _, refusable := range [...]bool{true, false} {
		for i := range r.charges {
			if refusable != needsRoom(r.charges[i]) {
				continue
			}
			if s.chargeRights(m, r, i, true); refusable && !r.statuses[i].Allowed {
				for j := range i {
					s.withdraw(m, r, j, r.statuses[j].Receipt)
				}
				return false
			}
		}
	}
	return true
}

// withdrawAll undoes an allowed take on rights, with its bookings and its reservation. It reports false if a limit still
// counts some of the hits.
func (s *Stores) withdrawAll(m *Moment, r *request) (allBack bool) {
	allBack = true
	for i := range r.charges {
		c, taken := &r.charges[i], r.receipts[i] != 0
		back := s.withdraw(m, r, i, r.receipts[i])
		booked := taken || c.Intent == bucket.Ask // hits that fail open, or exceed a shadow, have no receipt
		if booked {
			s.Overlay.DeferReservation(c, -c.Hits, taken && back)
		}
		if booked && c.Day != 0 {
			s.Overlay.Defer(m.Now, c, -c.Hits, 0)
		}
		allBack = allBack && back
	}
	return allBack
}

// withdraw gives back what the i-th charge took on rights, and renews its status. It reports false
// if the hits are counted elsewhere by now, or not any more.
func (s *Stores) withdraw(m *Moment, r *request, i int, receipt bucket.Receipt) bool {
	c := &r.charges[i]
	back := receipt == 0 || s.Overlay.Refund(m.Now, c, receipt)
	if !back && m.Leased && m.View.ownsPartition(c.Hash.Partition()) {
		back = s.Overlay.RefundCounted(m.Now, c, receipt)
	}
	s.chargeRights(m, r, i, false)
	return back
}

// usesRight reports whether a charge is decided on a right, and not by its modes alone. failing says
// that the fail modes apply.
func usesRight(c *bucket.Charge, failing bool) bool {
	fixed := failing && (c.Rule.FailMode == bucket.FailOpen || c.Rule.FailMode == bucket.FailClosed)
	return !fixed && c.Rule.PartitionMode != bucket.PartitionStrict
}

// chargeRights decides the i-th charge by its modes, and returns the right that this process holds
// for it. lacks reports whether it was refused only because that is 0.
func (s *Stores) chargeRights(m *Moment, r *request, i int, take bool) (right int64, lacks bool) {
	c, status := &r.charges[i], &r.statuses[i]
	switch most := c.Rule.Limit.Most(); {
	case c.Intent == bucket.Pause: // only the owner can pause, but a replica knows of a pause
		*status = s.Own.PauseStatus(m.Now, c)
		status.Degraded = m.View.role(c)
	case c.OwnerOnly:
		*status = unavailable(c)
	case isDeferred(c): // it needs no right
		s.chargeOverlay(m, r, i, m.right(c), false)
		status.Repeated = s.Own.Applied(m.Now, c) // a replica has the keys that its owner has confirmed
		status.Tracked = c.Hits == 0 && status.Repeated
		status.Degraded = m.View.role(c)
	case usesRight(c, r.failing):
		right = m.right(c)
		s.chargeOverlay(m, r, i, right, take)
		if status.Degraded == 0 || status.Receipt != 0 { // by this wire.Undo tells where a receipt is from
			status.Degraded = m.View.role(c)
		}
		if r.remote && status.Receipt != 0 {
			s.Overlay.Hold(m.Now, c)
		}
		lacks = status.Degraded == bucket.Closed
	case c.Rule.PartitionMode != bucket.PartitionStrict && c.Rule.FailMode == bucket.FailOpen:
		*status = bucket.Status{Allowed: true, Degraded: bucket.Open, Limit: most, Remaining: most}
	default:
		*status = unavailable(c)
	}
	return right, lacks
}

// chargeOverlay has the overlay decide the i-th charge.
func (s *Stores) chargeOverlay(m *Moment, r *request, i int, right int64, take bool) {
	if r.kind == wire.Peek {
		s.Overlay.Peek(&r.statuses[i], m.Now, &r.charges[i], right)
		return
	}
	s.Overlay.Charge(&r.statuses[i], m.Now, &r.charges[i], right, take)
}

package limiter

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/policy"
)

// reservationID returns the id by which the owners know the reservation of the request.
func (i *issuer) reservationID() uint64 {
	r := i.request
	if r.ReservationID == "" {
		return max(rand.Uint64(), 1)
	}
	var buf [128]byte
	text := append(append(buf[:1], r.Domain...), " reservation "...) // it begins with 0, as no token does
	mac := i.snapshot.MAC(append(text, r.ReservationID...))
	return max(binary.BigEndian.Uint64(mac[:]), 1)
}

// An earlierCancel cancels a reservation in a bucket that only an earlier plan of its client has.
type earlierCancel struct {
	charge  bucket.Charge
	verdict *Verdict
}

// appendEarlierCancels appends those of a request. A cancel has no age, so it goes to each plan under which its reservation
// may have been made.
func (b *Batch) appendEarlierCancels(cancels []earlierCancel, snapshot *policy.Snapshot, r *Request, v *Verdict) []earlierCancel {
	f := b.factsOf(r)
	times := snapshot.OtherPlans(f, r.Domain, r.Attributes, bucket.ReservationTime)
	if len(times) == 0 {
		return cancels
	}
	id, reached := v.issuer.reservationID(), map[bucket.Hash]bool{}
	for at := v.first; at < v.end; at++ {
		reached[b.decision.Charges[at].Bucket()] = true
	}
	var earlier policy.Choice
	for _, f.Served = range times {
		snapshot.ChooseServed(f, r.Domain, r.Attributes, &earlier)
		for _, w := range earlier.Winners {
			for j := range w.Limits {
				l := &w.Limits[j]
				c := bucket.Charge{Hash: w.Hash, Rule: l.Rule, Intent: bucket.Return}
				if reached[c.Bucket()] || countsPermits(l) {
					continue
				}
				if l.Rule.Meter.Days != 0 {
					c.Day = b.dayIn(l.Zone)
				}
				c.Extra = &bucket.Extra{Once: id, Reservation: id}
				reached[c.Bucket()] = true
				cancels = append(cancels, earlierCancel{c, v})
			}
		}
	}
	return cancels
}

// cancelEarlier sends cancels to their owners. If one fails, its verdict gets the error, so that its caller repeats it.
func (l *Limiter) cancelEarlier(ctx context.Context, cancels []earlierCancel) {
	charges := make([]bucket.Charge, len(cancels))
	for i := range cancels {
		charges[i] = cancels[i].charge
	}
	sent := eachAlone(charges)
	l.decider.Decide(ctx, sent)
	for i, item := range sent.Items {
		if v := cancels[i].verdict; item.Err != nil || !item.Allowed {
			v.Err, v.Allowed, v.end = undecided(cmp.Or(item.Err, charge.ErrUnreached)), false, v.first
		}
	}
}

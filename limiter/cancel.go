package limiter

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/charge"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/policy"
)

// reservationID returns the id by which the owners know the reservation of the request. While a member would not find
// it by its attributes, the id leaves them out.
func (l *Limiter) reservationID(by *issuer, now int64) uint64 {
	if by.request.ReservationID == "" {
		return max(rand.Uint64(), 1)
	}
	plain, full := by.namedIDs()
	if !l.greetedMembers.speak(format.RequestIDs, now) {
		return plain
	}
	return full
}

// namedIDs returns the id that releases up to v0.8.0 derive from the ReservationID, and the one that depends on the
// attributes too. Neither depends on policies or records, which can change before a cancel.
func (i *issuer) namedIDs() (plain, full uint64) {
	r := i.request
	var buf [128]byte
	text := append(append(buf[:1], r.Domain...), " reservation "...) // it begins with 0, as no token does
	mac := i.snapshot.MAC(append(text, r.ReservationID...))
	full = binary.BigEndian.Uint64(mac[:])
	plain, seed := max(full, 1), binary.BigEndian.Uint64(mac[8:])
	for _, a := range r.Attributes { // a sum does not depend on their order
		full += xxh3.HashStringSeed(a.Value, xxh3.HashStringSeed(a.Key, seed))
	}
	return plain, max(full, 1)
}

// cancelledDigest returns the digest of the call that a normalized cancel names. By it, an owner tells the cancel of a
// denied call from that of the open reservation.
func (r *Request) cancelledDigest() uint32 {
	call := *r
	call.NoHits = false
	return call.digest()
}

var errNoCancel = upgradePending("reservation_id", "v0.4.0", "cannot cancel by it")

// An earlierCancel cancels a reservation in a bucket that only an earlier plan of its client has, or by the id of an
// earlier release.
type earlierCancel struct {
	charge  bucket.Charge
	verdict *Verdict
}

// appendEarlierCancels appends those of a request. A cancel has no age, so it goes to each plan under which its reservation
// may have been made, and has both ids.
func (b *Batch) appendEarlierCancels(cancels []earlierCancel, snapshot *policy.Snapshot, r *Request, v *Verdict) []earlierCancel {
	plain, full := v.issuer.namedIDs()
	add := func(c bucket.Charge, sent uint64) {
		for _, id := range slices.Compact([]uint64{plain, full}) {
			if id != sent {
				c.Extra = &bucket.Extra{Once: id, Reservation: id}
				cancels = append(cancels, earlierCancel{c, v})
			}
		}
	}
	reached := map[bucket.Hash]bool{}
	for _, c := range b.decision.Charges[v.first:v.end] {
		reached[c.Bucket()] = true
		add(c, c.Extra.Reservation)
	}
	if r.Inline != nil {
		return cancels
	}
	f := b.factsOf(r)
	times := snapshot.OtherPlans(f, r.Domain, r.Attributes, bucket.ReservationTime)
	var earlier policy.Choice
	for _, f.Served = range times {
		snapshot.ChooseServed(f, r.Domain, r.Attributes, &earlier)
		for _, w := range earlier.Winners {
			for j := range w.Limits {
				l := &w.Limits[j]
				c := bucket.Charge{Hash: w.Hash, Rule: l.Rule, Intent: bucket.Return, CheckDigest: r.cancelledDigest()}
				if reached[c.Bucket()] || countsPermits(l) {
					continue
				}
				if l.Rule.Meter.Days != 0 {
					c.Day = b.dayIn(l.Zone)
				}
				reached[c.Bucket()] = true
				add(c, 0)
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

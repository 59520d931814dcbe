package ledger

// This file counts a reservation once if its owner took it, the answer was lost, and another node then admitted it too.
// The asked node cancels the first take, but that does not arrive if the owner has crashed.

import "github.com/weir-io/weir/bucket/internal/record"

// The store remembers these events of a reservation as applied records. The number of each is the id plus the constant.
const (
	settledOpen    = (iota + 1) << 32 // the settlement of a deferred take found the reservation open
	retakeDropped                     // one of two takes was given back
	retakeAbsorbed                    // a withdrawal of one of them has arrived
	repeated                          // a further call was allowed with its estimate
	reopened                          // the id was used again after that, without a record
	refused                           // a call with other hits was denied; see refusal
)

// DropRetake reports whether a deferred take repeats one that the store has, and books its hits as given back if so. It does
// that once for an id, so that a caller who gives several reservations one id gets no more than one of them for free.
func (b *Books) DropRetake(now int64, k *Booking, id uint64, hits int64) (dropped bool) {
	r := record.ReservationOf(b.table, k.Bucket, id)
	earlier, open := r.Estimate(now)
	repeats := (open && earlier.Hits == hits) || b.applied(now, k, id+settledOpen)
	if k.Day == 0 || !repeats || b.applied(now, k, id+retakeDropped) {
		return false
	}
	b.apply(now, k, id+retakeDropped)
	b.Deferred(now, k, -hits, 0)
	return true
}

// absorbWithdrawal reports whether the withdrawal of a take has nothing to give back, because DropRetake has done that.
func (b *Books) absorbWithdrawal(now int64, k *Booking, id uint64) (absorbed bool) {
	dropped := b.applied(now, k, id+retakeDropped)
	absorbed = dropped && !b.applied(now, k, id+retakeAbsorbed)
	if dropped || b.applied(now, k, id+settledOpen) { // from now on, the take that is left counts
		b.apply(now, k, id+retakeDropped)
		b.apply(now, k, id+retakeAbsorbed)
	}
	return absorbed
}

package record

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/base/chargekind"
)

// A Reservation exists from the take of an estimate until its settlement. It has its id in A and the estimate in B. C
// is 0 once it is closed, and otherwise has a bit, the day of its booking, the series of that account, and its repeats.
// Its generation is that of the estimate. A closed one has [Reservation.Owed] in B, or [Reservation.Repaid] with repaidBit.
// Earlier releases do not read those, but refuse a negative B.
type Reservation struct {
	record
	id uint64
}

const (
	// MaxReservationID is the highest id of a reservation.
	MaxReservationID = 1<<NumberBits - 1
	// MaxRepeats is the highest [Estimate.Repeats].
	MaxRepeats   = 1<<(NumberBits-repeatsShift) - 1
	dayBits      = 20
	repeatsShift = 1 + dayBits + 32
	repaidBit    = 1 << 62
	// attributesMask selects the bits of the expiry that hold Estimate.Attributes. They move it by 1 ms at most.
	attributesMask = 1<<chargekind.AttributeBits - 1
)

// ReservationOf returns the reservation of a bucket that has an id.
func ReservationOf(t *slots.Table, bucket rules.Hash, id uint64) Reservation {
	id &= MaxReservationID
	return Reservation{record{t, &kinds[reservationKind], bucket.Xor(rules.Hash{Lo: id}), 0}, id}
}

// Reservation returns the record as a reservation.
func (a Any) Reservation() (Reservation, bool) {
	if a.kind != &kinds[reservationKind] {
		return Reservation{}, false
	}
	return Reservation{a.record, uint64(a.read().State.A)}, true
}

// IsReservation reports whether the slots of a rule are reservations.
func IsReservation(rule *rules.Rule) bool { return kindOf(rule) == &kinds[reservationKind] }

// HasEstimate reports whether the slot of a reservation is open at now, and has taken hits.
func HasEstimate(s *slots.Slot, now int64) bool {
	return s.Until > now && s.State.C != 0 && s.State.B > 0
}

// ID returns the reservation's id, which is at most [MaxReservationID].
func (r *Reservation) ID() uint64 { return r.id }

// In returns the same reservation in another table.
func (r *Reservation) In(t *slots.Table) Reservation {
	other := *r
	other.table = t
	return other
}

// An Estimate is what a reservation has taken.
type Estimate struct {
	Account Account
	// Day is that of its booking, or 0 if it is not metered.
	Day  int32
	Hits int64
	// At is when it was taken.
	At int64
	// Generation is one more than the resets of the bucket at that time, or 0 if the bucket had no room for the hits.
	Generation uint32
	// Repeats counts the further calls that were allowed with these hits, and were not withdrawn.
	Repeats int64
	// Attributes is [chargekind.AttributesOf] the request. If it is stored as 0, it reads as a number that matches no request.
	Attributes uint32
}

// Estimate returns what the reservation has taken, and reports whether it is open at now.
func (r *Reservation) Estimate(now int64) (Estimate, bool) {
	s := r.read()
	account := Account{r.of.Xor(rules.Hash{Lo: r.id}), uint32(s.State.C >> (1 + dayBits))}
	day := int32(s.State.C >> 1 % (1 << dayBits))
	attributes := uint32(s.Until & attributesMask)
	return Estimate{account, day, s.State.B, s.Last, s.Resets(), s.State.C >> repeatsShift, attributes}, s.Until > now && s.State.C != 0
}

// Open records an estimate in a domain's account, and reports whether memory has room.
func (r *Reservation) Open(domain uint64, e Estimate) bool {
	return r.open(domain, e.At, e.At) && r.edit(func(s *slots.Slot) {
		booked := e.Repeats<<repeatsShift | (int64(e.Account.Series)<<dayBits|int64(e.Day))<<1 | 1
		s.State, s.Last, s.Until = limit.State{A: int64(r.id), B: e.Hits, C: booked}, e.At, r.expiry(e.At)
		s.Gen = e.Generation
		if e.Attributes != 0 {
			s.Until = s.Until&^attributesMask | int64(e.Attributes)
		}
	})
}

// SetHits replaces the hits of the estimate.
func (r *Reservation) SetHits(hits int64) { r.edit(func(s *slots.Slot) { s.State.B = hits }) }

// SetRepeats replaces the repeats of the estimate.
func (r *Reservation) SetRepeats(n int64) {
	r.edit(func(s *slots.Slot) { s.State.C = n<<repeatsShift | s.State.C%(1<<repeatsShift) })
}

// Close frees the record, if it exists.
func (r *Reservation) Close() { r.edit((*slots.Slot).Discard) }

// CloseAhead closes a reservation that a copy may yet bring as an open one.
func (r *Reservation) CloseAhead(domain uint64, now int64) {
	if room := r.open(domain, now, now); room {
		r.edit(func(s *slots.Slot) { rewrite(s, now, limit.State{A: int64(r.id)}) })
	}
}

// Owed returns the hits that the settlement of a closed reservation could not give back, because the bucket lacked them.
func (r *Reservation) Owed() int64 {
	if s := r.read(); s.State.C == 0 && s.State.B&repaidBit == 0 {
		return s.State.B
	}
	return 0
}

// SetOwed replaces those hits. It does nothing unless CloseAhead has closed the reservation.
func (r *Reservation) SetOwed(now, hits int64) {
	if s := r.read(); s.Until > now && s.State.C == 0 {
		r.edit(func(s *slots.Slot) { rewrite(s, now, limit.State{A: int64(r.id), B: hits}) })
	}
}

// Repaid returns the owed hits that have been given back.
func (r *Reservation) Repaid() int64 {
	if s := r.read(); s.State.C == 0 && s.State.B&repaidBit != 0 {
		return s.State.B &^ repaidBit
	}
	return 0
}

// SetRepaid records that some hits were given back, and that none are owed any more.
func (r *Reservation) SetRepaid(now, hits int64) { r.SetOwed(now, hits|repaidBit) }

// A PendingCancel is a cancel whose reservation is open.
type PendingCancel struct {
	Estimate
	// ID is the id of the reservation, with all its bits.
	ID uint64
}

// PendingCancels returns the open reservations whose ids are also the numbers of applied records. A reservation's own record
// lacks the highest bits of its id, so the names are compared without those.
func PendingCancels(t *slots.Table, now int64) (cancels []PendingCancel) {
	masked := func(h rules.Hash) rules.Hash { return rules.Hash{Hi: h.Hi, Lo: h.Lo & MaxReservationID} }
	estimates := map[rules.Hash]Estimate{}
	for r := range All(t, now) {
		if reservation, ok := r.Reservation(); ok {
			if e, open := reservation.Estimate(now); open {
				estimates[masked(r.of)] = e
			}
		}
	}
	if len(estimates) == 0 {
		return nil
	}
	for r := range All(t, now) {
		_, applied := r.Applied()
		if e, open := estimates[masked(r.of)]; applied && open {
			cancels = append(cancels, PendingCancel{e, r.of.Lo ^ e.Account.Bucket.Lo})
		}
	}
	return cancels
}

// A Credit is hits that were given back to a bucket before they had arrived there. It has the time at which the latest of
// them were taken in A, and their number in B.
type Credit struct{ record }

// CreditOf returns the credit of a bucket.
func CreditOf(t *slots.Table, bucket rules.Hash) Credit {
	return Credit{record{t, &kinds[creditKind], bucket, 0}}
}

// GivenOf returns how many hits another region has given back to a bucket that had lost them. They are a credit against a
// copy that brings the same hits.
func GivenOf(t *slots.Table, bucket rules.Hash) Credit {
	return Credit{record{t, &kinds[givenKind], bucket, 0}}
}

// Hits returns the hits that are left at now, and when they were taken.
func (c *Credit) Hits(now int64) (hits, taken int64) {
	s := c.read()
	if s.Until <= now {
		return 0, 0
	}
	return s.State.B, s.State.A * milli
}

// Set replaces the credit, which is needed until a time. It does nothing if memory has no room.
func (c *Credit) Set(domain uint64, now, needed, hits, taken int64) {
	if room := c.open(domain, now, needed); room {
		c.edit(func(s *slots.Slot) {
			rewrite(s, now, limit.State{A: taken / milli, B: hits})
			s.Until = c.expiry(needed)
		})
	}
}

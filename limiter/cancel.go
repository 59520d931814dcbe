package limiter

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
)

// checkReservationID reports what is wrong with a request that has a ReservationID. One that cancels keeps none of its costs.
func (r *Request) checkReservationID() *Error {
	const field = "reservation_id"
	cancels := r.Intent == bucket.Return
	switch {
	case !r.Reserve && !cancels, r.Peek, r.IdempotencyKey != "":
		return &Error{Code: InvalidArgument, Field: field, Message: "needs reserve, and neither peek nor an idempotency key"}
	case len(r.ReservationID) > MaxIdempotencyKey:
		return &Error{Code: InvalidArgument, Field: field,
			Message: fmt.Sprintf("has %d bytes: give at most %d", len(r.ReservationID), MaxIdempotencyKey)}
	case cancels:
		r.Reserve, r.NoHits = false, true
	}
	return nil
}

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

var errNoCancel = &Error{Code: InvalidArgument, Field: "reservation_id",
	Message: "a member of the cluster runs release v0.4.0 or earlier, which cannot cancel by it: finish the upgrade first"}

// cancel returns what makes the charges of a request cancel the reservation that it names.
func (l *Limiter) cancel(by *issuer, now int64) (*bucket.Extra, *Error) {
	if !l.greetedMembers.speak(format.Reservations, now) {
		return nil, errNoCancel
	}
	id := by.reservationID()
	return &bucket.Extra{Once: id, Reservation: id}, nil
}

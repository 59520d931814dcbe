package limiter

import (
	"fmt"

	"github.com/weir-io/weir/bucket"
)

// An operation is what a request asks for. Clients choose it by a combination of fields.
type operation uint8

const (
	opTake           operation = iota // take hits if there is room
	opBook                            // take them for a turn within MaxWait
	opReserve                         // take an estimate, which is settled later
	opPeek                            // say whether there is room
	opTell                            // peek, and show requests that the client has decided itself
	opReserveNothing                  // peek, and return a reservation that has taken no hits
	opReport                          // count hits that have happened
	opReportLate                      // count hits that happened Age seconds ago
	opImport                          // count what one client has used in its period so far
	opRefund                          // give hits back
	opRefundLate                      // give back hits that happened Age seconds ago
	opCancel                          // give back the reservation that ReservationID names
)

// operation returns what r asks for. The fields of r may still contradict that.
func (r *Request) operation() operation {
	switch {
	case r.Intent == bucket.Return && r.ReservationID != "":
		return opCancel
	case r.Intent == bucket.Return && r.Age != 0:
		return opRefundLate
	case r.Intent == bucket.Return:
		return opRefund
	case r.Imported && !r.Peek:
		return opImport
	case r.Age != 0:
		return opReportLate
	case r.Intent != bucket.Ask:
		return opReport
	case r.Peek && r.Reserve:
		return opReserveNothing
	case r.Peek && r.Elsewhere != Elsewhere{}:
		return opTell
	case r.Peek:
		return opPeek
	case r.Reserve:
		return opReserve
	case r.MaxWait > 0:
		return opBook
	}
	return opTake
}

// fields is a set of the fields of a request that only some operations allow.
type fields uint16

const (
	hasAge fields = 1 << iota
	hasQuiet
	hasRequests
	hasIDWithoutReserve // ReservationID without Reserve
	hasIDWithPeekOrKey  // ReservationID beside Peek or IdempotencyKey
	hasPeek
	hasReserve
	hasMaxWait
	hasKey
	hasCheckID
	hasCheckAge
	hasImported

	hasCheck = hasCheckID | hasCheckAge
)

// allowedFields has the fields that each operation allows.
var allowedFields = [...]fields{
	opTake:           hasCheck,
	opBook:           hasMaxWait | hasCheck,
	opReserve:        hasReserve | hasMaxWait,
	opPeek:           hasPeek | hasMaxWait | hasCheck | hasImported,
	opTell:           hasPeek | hasMaxWait | hasCheck,
	opReserveNothing: hasPeek | hasReserve | hasMaxWait,
	opReport:         hasKey | hasRequests,
	opRefund:         hasKey | hasRequests,
	opReportLate:     hasKey | hasRequests | hasAge | hasQuiet | hasCheck,
	opRefundLate:     hasKey | hasRequests | hasAge,
	// The commands of v0.10.0 give an import an age.
	opImport: hasImported | hasKey | hasRequests | hasAge | hasQuiet,
	// A cancel repeats the request of its reservation.
	opCancel: hasIDWithoutReserve | hasReserve | hasMaxWait | hasRequests,
}

// misplaced has the errors for fields that an operation does not allow. The first one that applies is returned.
var misplaced = [...]struct {
	fields fields
	err    *Error
}{
	{hasImported, invalid("imported", "needs peek or an idempotency_key, and neither refund, reserve nor a limit")},
	{hasAge, invalid("age", "only a report or a refund with an idempotency_key can have one: add the key, or leave the age out")},
	{hasQuiet, invalid("quiet", "only a late report can be quiet: give an age, or leave it out")},
	{hasRequests, invalid("requests", "only a report or a refund can stand for several requests: set one of them, or leave it out")},
	{hasIDWithoutReserve | hasIDWithPeekOrKey, invalid("reservation_id", "needs reserve, and neither peek nor an idempotency key")},
	{hasPeek | hasReserve, errExclusive},
	{hasMaxWait, errMisplacedMaxWait},
	{hasKey, invalid("idempotency_key", "only a report or a refund can have one: set report or refund, or leave it out")},
	{hasCheckID, invalid("check_id", "only a check without reserve, or the late report of one request, can have one: leave it out")},
	{hasCheckAge, invalid("check_age", "needs a check_id, and is a number of seconds from 0 on")},
}

var (
	errExclusive        = invalid("", "report and refund cannot be combined with each other, with peek or with reserve: set one of them")
	errMisplacedMaxWait = invalid("max_wait", "cannot be combined with report, refund or together: leave it out")
)

// fields returns the fields that r has set.
func (r *Request) fields() fields {
	named, keyed := r.ReservationID != "", r.IdempotencyKey != ""
	return hasAge.when(r.Age != 0) |
		hasQuiet.when(r.Quiet) |
		hasRequests.when(r.Requests != 0) |
		hasIDWithoutReserve.when(named && !r.Reserve) |
		hasIDWithPeekOrKey.when(named && (r.Peek || keyed)) |
		hasPeek.when(r.Peek) |
		hasReserve.when(r.Reserve) |
		hasMaxWait.when(r.MaxWait > 0) |
		hasKey.when(keyed) |
		hasCheckID.when(r.CheckID != 0) |
		hasCheckAge.when(r.CheckAge != 0) |
		hasImported.when(r.Imported)
}

func (f fields) when(set bool) fields {
	if set {
		return f
	}
	return 0
}

// check reports which field of r does not suit the operation, or nil if all do.
func (op operation) check(r *Request) *Error {
	set := r.fields()
	if set&^hasCheckID == 0 && op == opTake {
		return nil
	}
	if !(r.Age >= 0 && r.Age <= maxAge.Seconds()) {
		return invalid("age", fmt.Sprintf("%v is not a number of seconds from 0 to %.0f", r.Age, maxAge.Seconds()))
	}
	wrong := set &^ allowedFields[op]
	if set&hasKey == 0 {
		wrong |= set & hasAge // a late report or refund needs a key
	}
	if r.Inline != nil || (op == opImport && set&hasKey == 0) {
		wrong |= set & hasImported
	}
	if r.Requests > 1 {
		wrong |= set & hasCheckID
	}
	if r.CheckID == 0 || !(r.CheckAge >= 0) {
		wrong |= set & hasCheckAge
	}
	for _, m := range misplaced {
		if wrong&m.fields != 0 {
			return m.err
		}
	}
	switch {
	case len(r.ReservationID) > MaxIdempotencyKey:
		return tooLong("reservation_id", r.ReservationID)
	case len(r.IdempotencyKey) > MaxIdempotencyKey:
		return tooLong("idempotency_key", r.IdempotencyKey)
	}
	return nil
}

func tooLong(field, value string) *Error {
	return invalid(field, fmt.Sprintf("has %d bytes: give at most %d", len(value), MaxIdempotencyKey))
}

// normalize sets the fields of r that the operation implies, and clears those that it ignores.
func (op operation) normalize(r *Request) {
	switch op {
	case opReportLate:
		r.Intent = bucket.Report
	case opImport:
		r.Intent = bucket.Report
		r.Age = 0
		r.Quiet = true
	case opCancel:
		r.Reserve = false
		r.NoHits = true
		r.MaxWait = 0
	}
}

// prepare names the operation of a request, validates the request, and normalizes it.
func (b *Batch) prepare(l *Limiter, r *Request) (operation, *Error) {
	op := r.operation()
	bad := b.checked.validate(r)
	op.normalize(r)
	switch {
	case bad != nil:
		return op, bad
	case op == opTake:
		return op, nil
	case r.MaxWait > 0 && b.Together:
		return op, errMisplacedMaxWait
	}
	return op, nil
}

// extra returns what the charges of a request carry for its operation, or nil.
func (b *Batch) extra(l *Limiter, op operation, by *issuer) *bucket.Extra {
	switch op {
	case opReserve:
		if by.issued != 0 && len(b.choice.Winners) > 0 {
			return by.open(b.meetsMeteredLimit())
		}
	case opCancel:
		id := by.reservationID()
		return &bucket.Extra{Once: id, Reservation: id}
	case opReport, opRefund:
		if by.request.IdempotencyKey != "" {
			return by.once()
		}
	case opReportLate, opRefundLate, opImport:
		extra := by.once()
		extra.Age = max(by.request.age(), 1)
		extra.Quiet = by.request.Quiet
		return extra
	}
	return nil
}

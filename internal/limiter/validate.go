package limiter

import (
	"fmt"

	"github.com/weir-io/weir/internal/limiter/request"
)

// MaxTogether is how many requests may be decided together.
const MaxTogether = 64

// checked remembers what requests of a batch looked like.
type checked struct{ request.Checker }

// validate reports what is wrong with a request, nil for nothing, and brings client_ip
// to one spelling.
func (c *checked) validate(r *Request) *Error {
	if r.Err != nil {
		return r.Err
	}
	if p := c.Check(r.Domain, r.Attributes); p != nil {
		return &Error{Code: InvalidArgument, Field: p.Field, Message: p.Message}
	}
	if r.Hits < 0 {
		return &Error{Code: InvalidArgument, Field: "hits", Message: fmt.Sprintf("%d is negative: give what the request costs; 0 means 1", r.Hits)}
	}
	if r.Inline != nil && !r.Inline.Overrides && len(r.Attributes) > 0 {
		return &Error{Code: InvalidArgument, Field: "attributes", Message: "a request with an inline limit has no attributes: no policy is evaluated"}
	}
	return r.operation().check(r)
}

// adjustable reports why the hits of an issuer's request cannot be reported, given back or settled under the
// winners of b.choice, nil if they can.
func (b *Batch) adjustable(by *issuer) *Error {
	r := by.request
	limits, size, terms := 0, sealSize(r.Domain), 0
	for i := range b.choice.Winners {
		w := &b.choice.Winners[i]
		for j := range w.Limits {
			if l := &w.Limits[j]; !countsPermits(l) {
				limits++
				if r.Reserve && settles(l) {
					size, terms = size+reservedSize(l, r.Peek), terms+termsSize(l.Rule)
				}
			}
		}
	}
	if !r.Reserve && r.ReservationID == "" && limits == 0 && len(b.choice.Winners) > 0 {
		p := b.choice.Winners[0].Policy
		return &Error{Code: InvalidArgument, Message: fmt.Sprintf(
			"limit %q of policy %q counts permits: they are released, not reported or refunded", p.Limits[0].Name, p.Name)}
	}
	if r.Reserve && limits > maxReserved {
		return &Error{Code: InvalidArgument, Field: "reserve", Message: fmt.Sprintf("%d limits apply to the request: at most %d can be settled", limits, maxReserved)}
	}
	if size >= maxReservation {
		return &Error{Code: InvalidArgument, Field: "reserve", Message: fmt.Sprintf(
			"the reservation would exceed %d bytes: have fewer limits apply, or shorten the names of their costs", maxReservation)}
	}
	if r.Reserve && size+terms+trackingSize(limits) < maxReservation {
		by.issued = b.At
	}
	return nil
}

// Package borrow lets a request exceed its own token bucket, the guarantee, while a shared one, the cap, has room to
// spare. The limiter and the simulation share it.
//
// The two buckets may have different owners, so a request is decided in up to two rounds, each all or nothing. The first
// round asks the guarantee, and asks the cap to keep its reserve:
//
//	guarantee  cap      second round
//	fits       fits     none: the request is allowed
//	fits       refuses  the cap may use its reserve
//	refuses    fits     the guarantee is asked for no hits, which it refuses only in debt or under a block
//	refuses    refuses  none: the request is denied
//
// A request beyond its guarantee thus never holds a token of the reserve, not even until a refund arrives.
//
// The package is pure.
package borrow

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

type role uint8

const (
	other role = iota
	guarantee
	lender // a cap
)

// A Part is what borrowing knows of one charge. The zero Part is of a charge that has no part in it.
type Part struct {
	Borrowed bool // the request is allowed although this guarantee had no room

	role  role
	leave uint8 // of a cap: what its charge must leave free in any case
}

// A Request is the charges that are taken together. Its slices have the same length.
type Request struct {
	Charges  []bucket.Charge
	Statuses []bucket.Status // of the first round, and in the end those of the verdict
	Parts    []Part
}

// A Source returns the policy and the name of the limit of the i-th charge.
type Source func(i int) (p *policy.CompiledPolicy, limit string)

// Prepare sets the parts, and makes the charges those of the first round. A guarantee takes part only if its cap
// applies to the request too.
func (r Request) Prepare(source Source) {
	clear(r.Parts)
	var buf [4]*policy.CompiledPolicy
	lacking, linked := buf[:0:2], buf[2:2] // the policies whose caps were looked for
	for i := range r.Charges {
		p, limit := source(i)
		if !p.Borrows() || limit != p.Spec().Borrow.Limit || !canTakePart(&r.Charges[i]) || slices.Contains(lacking, p) {
			continue
		}
		if !slices.Contains(linked, p) {
			if !r.markCaps(p, source) {
				lacking = append(lacking, p)
				continue
			}
			linked = append(linked, p)
		}
		r.Parts[i].role = guarantee
	}
}

// markCaps marks the charges from which a policy borrows, and reports whether there are any.
func (r Request) markCaps(of *policy.CompiledPolicy, source Source) (found bool) {
	want := of.Spec().Borrow
	for i := range r.Charges {
		p, limit := source(i)
		c, part := &r.Charges[i], &r.Parts[i]
		if p.Name != want.From || p.Domain != of.Domain || limit != want.Cap || !canTakePart(c) {
			continue
		}
		found = true
		if part.role != lender {
			part.role, part.leave = lender, c.Leave
			c.Leave = max(c.Leave, document.CapReserve)
		}
	}
	return found
}

// canTakePart reports whether a charge asks an enforcing token bucket for hits. A client's record or a rollout may have
// changed what the document says.
func canTakePart(c *bucket.Charge) bool {
	l := &c.Rule.Limit
	return c.Intent == bucket.Ask && !c.Shadow && l.Algorithm == bucket.TokenBucket && l.Block == 0
}

// An outcome sums up the statuses of a first round.
type outcome struct {
	short    bool // a guarantee has no room now
	yielded  bool // the owner of a cap has refused, perhaps only to keep the reserve
	final    bool // a refusal that no second round can change
	degraded bool
}

func (r Request) outcome() (o outcome) {
	for i := range r.Charges {
		s, role := &r.Statuses[i], r.Parts[i].role
		if r.Charges[i].Shadow {
			continue
		}
		// Another limit may be cold for a month, and that says nothing of what the cap can spare.
		o.degraded = o.degraded || s.Degraded != 0 || (s.Cold && role != other)
		switch {
		case s.Allowed:
		case role == guarantee && s.RetryAfter != bucket.Never:
			o.short = true
		case role == lender && s.Degraded == 0:
			o.yielded = true
		default:
			o.final = true
		}
	}
	return o
}

// Again is called after a first round that was denied. It appends the charges of the second round, if there is one.
// Otherwise the denial stands, and is not put down to a cap that has only kept its reserve.
func (r Request) Again(second []bucket.Charge) (_ []bucket.Charge, ok bool) {
	o := r.outcome()
	borrows, insists := o.short && !o.yielded && !o.degraded, o.yielded && !o.short
	if o.final || (!borrows && !insists) {
		if o.yielded && !o.degraded {
			r.advanceRetry(r.Statuses)
		}
		for i, part := range r.Parts {
			if s := &r.Statuses[i]; part.role == lender && !s.Allowed && s.Degraded == 0 {
				s.Allowed, s.RetryAfter = true, 0
			}
		}
		return second, false
	}
	for i, c := range r.Charges {
		switch part := r.Parts[i]; {
		case part.role == lender && insists:
			c.Leave = part.leave
		case part.role == lender:
			c.OwnerOnly = true
		case part.role == guarantee && !r.Statuses[i].Allowed:
			c.Hits, c.Leave, c.Extra, c.OwnerOnly = 0, 0, nil, true
		}
		second = append(second, c)
	}
	return second, true
}

// Finish takes the result of the second round into the statuses and parts. If a request could not borrow after all, it
// stays denied by its guarantee.
func (r Request) Finish(allowed bool, second []bucket.Status) {
	if failed := !allowed && r.outcome().short; failed {
		for i, part := range r.Parts {
			if part.role == other && !second[i].Allowed {
				r.Statuses[i] = second[i]
			}
		}
		r.advanceRetry(second)
		return
	}
	for i := range r.Parts {
		r.Parts[i].Borrowed = r.Parts[i].role == guarantee && !r.Statuses[i].Allowed
	}
	copy(r.Statuses, second)
}

// advanceRetry gives the guarantees that have denied a request the time at which it could borrow, if that is earlier than
// their own. last has the statuses of the last round. Nothing changes if borrowing was not what that round refused.
func (r Request) advanceRetry(last []bucket.Status) {
	var wait time.Duration
	for i, part := range r.Parts {
		s := &last[i]
		switch {
		case part.role == other:
		case s.Degraded != 0 || s.Paused || s.RetryAfter == bucket.Never:
			return
		case part.role == lender:
			wait = max(wait, s.RetryAfter)
		default: // a guarantee must be out of debt
			wait = max(wait, s.Reset-r.Charges[i].Rule.Limit.Window(0))
		}
	}
	if wait == 0 {
		return
	}
	wait = (wait + time.Microsecond - 1).Truncate(time.Microsecond)
	for i, part := range r.Parts {
		if s := &r.Statuses[i]; part.role == guarantee && !s.Allowed {
			s.RetryAfter = min(s.RetryAfter, wait)
		}
	}
}

package limiter

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
)

// longestWait bounds the MaxWait of a request. A greater one counts as this.
const longestWait = 10 * time.Minute

// noWait is the MaxWait of a charge whose turn must be now. It is the shortest that peers can tell each other.
const noWait = time.Microsecond

// SetMaxWait sets MaxWait from the seconds that a client has sent. A bad number is an error, which r keeps.
func (r *Request) SetMaxWait(seconds float64) {
	if !(seconds >= 0) {
		r.Err = &Error{Code: InvalidArgument, Field: "max_wait", Message: "is not a number from 0 on: give seconds"}
		return
	}
	r.MaxWait = time.Duration(min(seconds, longestWait.Seconds()) * float64(time.Second))
}

// allowWait lets the token and leaky buckets of the newest verdict book a turn. If they cannot, its leaky buckets admit
// the request only while they have no queue: a wait for one of them would upset the pace of the other limits.
func (b *Batch) allowWait(by issuer, v *Verdict) {
	limits, charges := b.limits[v.first:], b.decision.Charges[v.first:]
	books := canBook(limits, charges)
	for i := range charges {
		c := &charges[i]
		paces := c.Rule.Limit.Algorithm == bucket.LeakyBucket || (books && c.Rule.Limit.Drains())
		if c.Shadow || !paces || (!books && !plainPace(c)) {
			continue
		}
		var extra bucket.Extra
		if c.Extra != nil {
			extra = *c.Extra
		}
		extra.MaxWait = noWait
		if books {
			extra.MaxWait = min(max(by.request.MaxWait, noWait), longestWait)
		}
		c.Extra = &extra
	}
	if !by.request.Reserve {
		v.issuer = by
	}
}

// plainPace reports whether a charge of a token or leaky bucket depends on nothing but its own bucket's backlog.
func plainPace(c *bucket.Charge) bool { return c.Traits().Within(bucket.TurnTraits) }

// canBook reports whether one policy has all the enforcing token buckets, leaky buckets and permits of a request. A turn
// or a permit that waited in another policy would stall the other keys that share it.
func canBook(limits []LimitStatus, charges []bucket.Charge) bool {
	var first *LimitStatus
	for i := range limits {
		s, paces := &limits[i], charges[i].Rule.Limit.Drains()
		if s.Shadow || (!paces && !countsPermits(s.Limit)) {
			continue
		}
		if first == nil {
			first = s
		}
		if s.Hash != first.Hash || (paces && !plainPace(&charges[i])) {
			return false
		}
	}
	return true
}

// AppendTurn appends the token by which [Limiter.Settle] gives back a turn that is not used. It is a reservation that
// also has the limits with a fixed cost. It appends nothing unless the request had a MaxWait and has taken hits.
func (v *Verdict) AppendTurn(dst []byte) []byte {
	r := v.issuer.request
	if r == nil || r.MaxWait == 0 || r.Peek || !v.Allowed || len(v.Limits) > maxReserved {
		return dst
	}
	if !slices.ContainsFunc(v.Limits, func(s LimitStatus) bool { return s.reserved(true) }) {
		return dst
	}
	with := v.appendToken(dst, true)
	if len(with)-len(dst) > maxReservation {
		return dst
	}
	return with
}

// checkUnused refuses a bill that gives a turn a cost.
func checkUnused(charges []taken, bill *Bill) *Error {
	isTurn := len(charges) > 0 && charges[0].flags&costTurn != 0
	hits, named := bill.Costs[ownHits]
	givesAllBack := named && hits == 0 && len(bill.Costs) == 1 && bill.Revision == 0
	if isTurn && !givesAllBack {
		return &Error{Code: InvalidArgument, Field: "hits", Message: "a turn can only be given back: send 0, or settle the verdict's reservation"}
	}
	return nil
}

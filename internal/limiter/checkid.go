package limiter

import (
	"encoding/binary"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/chargekind"
	"github.com/weir-io/weir/internal/policy"
)

// shortLimit is the longest time in which a limit forgets its hits if a second count of them is tolerated.
const shortLimit = time.Minute

// changeTime is how long a change of policies or clients takes to reach all nodes.
const changeTime = time.Second

// A checkID is the CheckID, the CheckAge and the CheckDigest of a request's charges.
type checkID struct {
	id     uint64
	age    time.Duration
	digest uint32
}

// identify returns the id that the charges of a request carry. They all have it or none has, because a repeat that one
// limit denied for its first attempt would be denied and billed.
func (b *Batch) identify(l *Limiter, snapshot *policy.Snapshot, r *Request) checkID {
	if r.operation() == opCancel {
		call := *r // as it was before it became a cancel
		call.NoHits = false
		return checkID{digest: call.reservationDigest()}
	}
	if r.Reserve {
		return checkID{digest: r.reservationDigest()}
	}
	if r.CheckID == 0 || r.Peek || (r.MaxWait == 0 && !b.meetsLastingLimit()) {
		return checkID{}
	}
	check := checkID{id: r.CheckID, digest: r.digest()}
	seconds := min(max(r.CheckAge, r.Age), maxAge.Seconds())
	age := time.Duration(seconds * float64(time.Second))
	switch {
	case seconds == 0:
	case r.Inline == nil && b.mayHaveOtherBuckets(l, snapshot, r, age): // an owner that lacks the first attempt marks the row
		check.age = maxAge
	default:
		check.age = max(age, time.Microsecond)
	}
	return check
}

// mayHaveOtherBuckets reports whether an edit of the policies, or a change of the client's plan, may have led the first
// attempt of a repeated check to other buckets. age is the time since that attempt.
func (b *Batch) mayHaveOtherBuckets(l *Limiter, snapshot *policy.Snapshot, r *Request, age time.Duration) bool {
	if l.editedSince != nil && l.editedSince(r.Domain, b.At-int64(age+changeTime)) {
		return true
	}
	f := b.facts
	f.Served = f.Now - int64(r.age()) // a late report goes to the plan of its time
	return len(snapshot.OtherPlans(f, r.Domain, r.Attributes, age-r.age()+changeTime)) > 0
}

// digest returns a hash of the domain, the hits and the attributes of a valid request, which is never 0. Owners compare
// the digests of different nodes, so it must be the same in every release. It has nothing that a node derives from
// policies or records, because those can change between two attempts. The bucket stands for an inline limit.
func (r *Request) digest() uint32 {
	seed := xxh3.HashStringSeed(r.Domain, r.CheckID)
	var hits [8]byte
	binary.LittleEndian.PutUint64(hits[:], uint64(r.hits()))
	sum := xxh3.HashSeed(hits[:], seed)
	for _, a := range r.Attributes { // a sum does not depend on their order
		sum += xxh3.HashStringSeed(a.Value, xxh3.HashStringSeed(a.Key, seed))
	}
	return max(uint32(sum>>32), 1)
}

// reservationDigest is the digest of a reservation, whose high bits depend only on its attributes. The id alone does not
// identify a request, because the owner finds the reservation by that id.
func (r *Request) reservationDigest() uint32 {
	anyHits := *r
	anyHits.Hits, anyHits.NoHits = 1, false
	return chargekind.ReservationDigest(anyHits.digest(), r.digest())
}

// meetsLastingLimit reports whether a second count does lasting harm under one of the limits of b.choice.
func (b *Batch) meetsLastingLimit() bool {
	for i := range b.choice.Winners {
		limits := b.choice.Winners[i].Limits
		for j := range limits {
			if isLasting(&limits[j], b.At) {
				return true
			}
		}
	}
	return false
}

func isLasting(compiled *policy.CompiledLimit, now int64) bool {
	l := &compiled.Rule.Limit
	if compiled.Rule.Meter.Days != 0 || countsPermits(compiled) || l.Block > 0 {
		return true
	}
	return l.Calendar >= bucket.Hour || l.Window(now) > shortLimit
}

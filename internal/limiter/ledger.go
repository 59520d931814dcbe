package limiter

import (
	"context"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
)

// A Namer returns what the bucket of one of a request's limits is called in the ledger. attributes has the request.
type Namer func(snapshot *policy.Snapshot, attributes *policy.Reader, s *LimitStatus) string

// A calendarDay is the day of a batch in the zone that was last asked for.
type calendarDay struct {
	zone   *time.Location
	number int32
}

// dayIn returns the day on which the batch's charges are booked in a zone.
func (b *Batch) dayIn(zone *time.Location) int32 {
	if b.day.zone != zone {
		b.day = calendarDay{zone, bucket.DayOf(time.Unix(0, b.At).In(zone))}
	}
	return b.day.number
}

// wantsName reports whether the bucket of one of a request's limits needs its name. A settlement has no attributes to make
// one of, so a reservation sends it even if it takes nothing. Hits that were given back leave no row.
func (s *LimitStatus) wantsName(r *Request, v *Verdict) bool {
	switch {
	case r.Peek:
		return r.Reserve && s.day != 0
	case v.Allowed:
		return s.Unnamed && (s.Hits > 0 || r.Reserve)
	}
	return s.Unnamed && !s.Allowed && !s.Shadow
}

// sendNames tells the owners the names that they have asked for. If that fails, they ask again at the next check.
// ctx is the caller's context, and bounded also has the check's deadline.
func (b *Batch) sendNames(ctx, bounded context.Context, l *Limiter, snapshot *policy.Snapshot) {
	var charges []bucket.Charge
	for i := range b.Verdicts {
		r, v := &b.Requests[i], &b.Verdicts[i]
		for j := range v.Limits {
			s := &v.Limits[j]
			if s.wantsName(r, v) {
				b.reader.Load(snapshot, b.factsOf(r), r.Domain, r.Attributes)
				name := &bucket.Extra{Name: l.namer(snapshot, &b.reader, s)}
				if r.Reserve || r.IdempotencyKey != "" { // hits that outlast a crash need their payer afterwards
					name.Issued = b.At
				}
				charges = append(charges, bucket.Charge{Hash: s.Hash, Rule: s.Limit.Rule, Intent: bucket.Report, Day: s.day, Extra: name})
			}
		}
	}
	if len(charges) == 0 {
		return
	}
	b.reader.Drop()
	l.decider.Decide(bounded, eachAlone(charges))
	if bounded.Err() == nil || ctx.Err() != nil {
		return
	}
	// This process has stalled beyond the deadline. The caller still gets its verdict, so the hits need their payer.
	ctx, cancel := l.withTimeout(ctx)
	defer cancel()
	l.decider.Decide(ctx, eachAlone(charges))
}

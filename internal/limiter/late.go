package limiter

// This file has what clients need that decide requests by themselves: descriptions of policies, and reports that stand
// for several requests or come late.

import (
	"errors"
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
)

// maxAge bounds the [Request.Age] of a late report or refund.
const maxAge = terms.MaxAge

func (r *Request) age() time.Duration { return time.Duration(r.Age * float64(time.Second)) }

// dayOf returns the day on which the charges of a request are booked in a zone.
func (b *Batch) dayOf(r *Request, zone *time.Location) int32 {
	if r.Age == 0 {
		return b.dayIn(zone)
	}
	return bucket.DayOf(time.Unix(0, b.At).Add(-r.age()).In(zone))
}

// costOfAll is cost for a report that stands for several requests. Their hits are a sum already.
func (r *Request) costOfAll(l *policy.CompiledLimit) (int64, error) {
	const ownHits = -1
	each, err := l.Hits(ownHits, r.Attributes)
	switch {
	case err != nil && !errors.Is(err, policy.ErrNoCost):
		return 0, err
	case each == ownHits:
		return r.hits(), err
	case each > bounds.MaxHits/int64(r.Requests):
		return 0, fmt.Errorf("%d requests cost limit %q more than %d: report fewer at once", r.Requests, l.Name, int64(bounds.MaxHits))
	}
	return each * int64(r.Requests), err
}

// placeLimits numbers the limits of the verdict's description as answers list them: the deciding one, then the others.
func (v *Verdict) placeLimits() {
	for _, p := range v.Description.Policies {
		for i := range p.Limits {
			switch place := &p.Limits[i].Place; {
			case int(*place) == v.Deciding:
				*place = 0
			case int(*place) < v.Deciding:
				*place++
			}
		}
	}
}

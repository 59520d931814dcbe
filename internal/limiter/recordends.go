package limiter

import (
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
)

// maxRecordEnds is how many ends of records heedRecords looks at for one request.
const maxRecordEnds = 16

// heedAllRecords is heedRecords for the denied requests of a batch.
func (b *Batch) heedAllRecords(snapshot *policy.Snapshot) {
	for i := range b.Verdicts {
		v, r := &b.Verdicts[i], &b.Requests[i]
		if limits := b.limits[v.first:v.end]; v.Reason == Blocked || (r.Inline == nil && refusesAfter(limits, 0)) {
			v.BlockedFor = b.heedRecords(snapshot, r, limits, v.Reason == Blocked)
		}
	}
}

// heedRecords shortens the retry times of the limits that refused r to when an override, a tier or a list's entry ends
// and leaves more room. A bucket knows nothing of records. For a blocked request it returns the time until the block
// ends, or 0 if it has no end.
func (b *Batch) heedRecords(snapshot *policy.Snapshot, r *Request, limits []LimitStatus, blocked bool) time.Duration {
	f := b.facts
	next := snapshot.ChooseUntil(f, r.Domain, r.Attributes, &b.choice)
	for range maxRecordEnds {
		if next == math.MaxInt64 {
			break
		}
		after := (time.Duration(next-b.facts.Date()) + time.Microsecond - 1).Truncate(time.Microsecond)
		if !blocked && !refusesAfter(limits, after) {
			break
		}
		f.Now = next + f.Lead
		next = snapshot.ChooseUntil(f, r.Domain, r.Attributes, &b.choice)
		if admitsNothing(&b.choice) {
			continue
		}
		if blocked {
			return after
		}
		for i := range limits {
			if s := &limits[i]; s.refusesAfter(after) && s.hasMoreRoom(&b.choice) {
				s.RetryAfter = after
			}
		}
	}
	return 0
}

// refusesAfter reports whether one of the limits has refused its request for longer than d. A pause outlasts records.
func refusesAfter(limits []LimitStatus, d time.Duration) bool {
	for i := range limits {
		if limits[i].refusesAfter(d) {
			return true
		}
	}
	return false
}

func (s *LimitStatus) refusesAfter(d time.Duration) bool {
	return !s.Allowed && !s.Paused && (s.RetryAfter == bucket.Never || s.RetryAfter > d)
}

// admitsNothing reports whether a choice denies its request whatever the buckets hold.
func admitsNothing(c *policy.Choice) bool {
	shut := func(l policy.CompiledLimit) bool { return l.Rule.Limit.Count == 0 }
	return c.Access == policy.Block || slices.ContainsFunc(c.Winners, func(w policy.Winner) bool {
		return !w.Shadow && slices.ContainsFunc(w.Limits, shut)
	})
}

// hasMoreRoom reports whether a later choice lacks the limit, or gives it higher numbers that its hits can fit.
func (s *LimitStatus) hasMoreRoom(later *policy.Choice) bool {
	was := &s.Limit.Rule.Limit
	for i := range later.Winners {
		for _, l := range later.Winners[i].Limits {
			if l.Rule.Hash != s.Limit.Rule.Hash {
				continue
			}
			is := &l.Rule.Limit
			faster := float64(is.Count)*float64(was.Period) > float64(was.Count)*float64(is.Period)
			return s.Hits <= is.Most() && (faster || is.Most() > was.Most())
		}
	}
	return true
}

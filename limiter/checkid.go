package limiter

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/policy"
)

// shortLimit is the longest time in which a limit forgets its hits if a second count of them is tolerated.
const shortLimit = time.Minute

// A checkID is the CheckID and the CheckAge of a request's charges.
type checkID struct {
	id  uint64
	age time.Duration
}

// identify returns the id that the charges of a request carry. They all have it or none has, because a repeat that one
// limit denied for its first attempt would be denied and billed.
func (b *Batch) identify(l *Limiter, r *Request) checkID {
	if r.CheckID == 0 || r.Peek || (r.MaxWait == 0 && !b.meetsLastingLimit()) {
		return checkID{}
	}
	seconds := min(max(r.CheckAge, r.Age), maxAge.Seconds())
	switch {
	case seconds == 0:
		return checkID{id: r.CheckID}
	case !l.greetedMembers.speak(format.CheckIDs, b.At): // an older member may have dropped the id of the first attempt
		return checkID{r.CheckID, maxAge}
	}
	return checkID{r.CheckID, max(time.Duration(seconds*float64(time.Second)), time.Microsecond)}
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

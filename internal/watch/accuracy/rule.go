package accuracy

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/watch/oracle"
)

// minPeriod is the shortest window that is judged. The times of a call say nothing about shorter ones.
const minPeriod = 10 * time.Millisecond

// A rule is the numbers by which a key was decided. The zero rule is none.
type rule struct {
	Algorithm            oracle.Algorithm
	Count, Burst         int64
	Period, MaxWait, TTL time.Duration
	Calendar, Zone       string
	Version              bucket.PolicyVersion
}

func ruleOf(r *bucket.Rule) rule {
	l := &r.Limit
	out := rule{
		Algorithm: oracle.Algorithm(l.Algorithm.String()), Count: l.Count, Burst: l.Burst,
		Period: l.Period, MaxWait: l.MaxWait, TTL: l.TTL, Version: r.Version,
	}
	if l.Calendar != 0 {
		out.Calendar, out.Zone = l.Calendar.String(), l.Zone.String()
	}
	return out
}

// supported reports whether the oracle can judge by a rule.
func supported(r *bucket.Rule) bool {
	l := &r.Limit
	tooShort := l.Period != 0 && l.Period < minPeriod && l.Algorithm != bucket.TokenBucket && l.Algorithm != bucket.LeakyBucket
	return r.Signal == 0 && l.Anchor == 0 && !l.FirstHit && l.Calendar != bucket.Prepaid && !l.Drain && !tooShort
}

// limit returns the rule as the oracle takes it.
func (r *rule) limit() (l oracle.Limit, err error) {
	l = oracle.Limit{
		Algorithm: r.Algorithm, Count: r.Count, Burst: r.Burst, Period: r.Period, MaxWait: r.MaxWait, TTL: r.TTL,
		Calendar: r.Calendar,
	}
	l.Zone, err = time.LoadLocation(r.Zone)
	return l, err
}

// drains reports whether the rule is of a token or leaky bucket.
func (r *rule) drains() bool {
	return r.Algorithm == oracle.TokenBucket || r.Algorithm == oracle.LeakyBucket
}

// seeds reports whether one verdict tells all that a bucket holds. It does not tell when the hits of a sliding
// window or the permits were taken.
func (r *rule) seeds() bool { return r.drains() || r.Algorithm == oracle.FixedWindow }

const day = 24 * time.Hour

// calendarSpans are at least as long as any window of their unit.
var calendarSpans = map[string]time.Duration{
	"minute": time.Minute, "hour": 2 * time.Hour, "day": 2 * day, "week": 8 * day, "month": 32 * day, "year": 367 * day,
}

// memory returns for how many nanoseconds an admission can matter to a rule that does not drain.
func (r *rule) memory() int64 {
	return int64(max(r.Period, r.TTL, calendarSpans[r.Calendar]))
}

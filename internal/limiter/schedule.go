package limiter

import (
	"math"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
)

// heedSchedules shortens the retry times of the limits that refused r to when schedules end their policies.
// A bucket knows nothing of schedules.
func (b *Batch) heedSchedules(snapshot *policy.Snapshot, r *Request, limits []LimitStatus) {
	for i := range limits {
		s := &limits[i]
		if s.Allowed || !s.Policy.Scheduled() {
			continue
		}
		fits := int64(math.MaxInt64)
		if s.RetryAfter != bucket.Never {
			fits = b.At + min(int64(s.RetryAfter), fits-b.At)
		}
		if end, ok := snapshot.Yields(s.Policy, b.facts, r.Domain, r.Attributes, fits, &b.choice); ok {
			s.RetryAfter = (time.Duration(end-b.At) + time.Microsecond - 1).Truncate(time.Microsecond)
		}
	}
}

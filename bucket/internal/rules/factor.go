package rules

import (
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// A Signal identifies the measurements that adaptive rules follow. The zero Signal is none.
type Signal uint64

// scaledRetry is the least retry time of hits that fit a limit as written and not as scaled: the
// factor may rise each second.
const scaledRetry = time.Second

// RetryScaled gives n hits a time to retry that fit r as written, and never as it is scaled now.
func RetryScaled(r *Rule, status *limit.Status, n int64) {
	if r.Signal != 0 && status.RetryAfter == limit.Never && n > 0 && n <= r.Limit.Most() {
		status.RetryAfter = max(status.Reset, scaledRetry)
	}
}

// Scaled returns the rule to decide by in place of r while its signal has a factor, which may be 0 for none. It
// allocates once for each rule and change of its factor.
func Scaled(r *Rule, f limit.Factor) *Rule {
	if r.factor != 0 || f == 0 || f == limit.Unscaled {
		return r
	}
	scaled := r.scaled.Load()
	if scaled == nil || scaled.factor != f {
		scaled = r.With(r.Limit.Times(f))
		scaled.factor = f
		r.scaled.Store(scaled)
	}
	return scaled
}

// rescales reports whether r is old under another factor and can use its states as they are.
func (r *Rule) rescales(old *Rule) bool {
	return r.factor != old.factor && r.Version == old.Version && r.Limit.SharesTicks(&old.Limit)
}

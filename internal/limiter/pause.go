package limiter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/security/auth"
)

// longestPause bounds one pause.
const longestPause = time.Hour

// Pause blocks the key that r has in a policy for some seconds, unless it is blocked for longer, and returns for how
// long it is blocked now. With 0 seconds it only asks, and without a policy's name it then asks all that apply to r.
// The error is an *Error.
func (l *Limiter) Pause(ctx context.Context, r Request, policyName string, seconds float64) (time.Duration, error) {
	switch {
	case !(seconds >= 0 && seconds <= longestPause.Seconds()):
		return 0, &Error{Code: InvalidArgument, Field: "seconds", Message: fmt.Sprintf("%g is not in 0 to %g", seconds, longestPause.Seconds())}
	case seconds > 0 && policyName == "":
		return 0, &Error{Code: InvalidArgument, Field: "policy", Message: "is missing: name the policy whose key is to pause"}
	}
	var b Batch
	r.NoHits = true
	if err := l.find(ctx, &b, l.policies(), &r, policyName); err != nil {
		if bad, ok := errors.AsType[*Error](err); ok && bad.Code == NotFound {
			bad.Code = InvalidArgument // over HTTP, clients would take status 404 for a node that has no such route
		}
		return 0, err
	}
	if seconds == 0 {
		return l.pause(ctx, slices.DeleteFunc(b.limits, func(s LimitStatus) bool { return s.Shadow }), 0)
	}
	if err := b.dropGlobal(auth.CallerOf(ctx), policyName); err != nil {
		return 0, err
	}
	limits := pausable(b.limits)
	if slices.ContainsFunc(limits, func(s LimitStatus) bool { return s.Limit.Rule.Limit.Block > 0 }) {
		return 0, &Error{Code: InvalidArgument, Field: "policy", Message: fmt.Sprintf(
			"%q has the field block, and a settlement ends such a block: pause a policy without it", policyName)}
	}
	return l.pause(ctx, limits, time.Duration(seconds*float64(time.Second)))
}

// pausable returns the limits of a policy that keep its pause. These are its token and leaky buckets if it has some,
// since they can book turns for the time after it.
func pausable(limits []LimitStatus) []LimitStatus {
	other := func(s LimitStatus) bool { return !s.Limit.Rule.Limit.Drains() }
	if paced := slices.DeleteFunc(slices.Clone(limits), other); len(paced) > 0 {
		return paced
	}
	return limits
}

// pause blocks the buckets of some limits for d, and returns the longest block that they have then.
func (l *Limiter) pause(ctx context.Context, limits []LimitStatus, d time.Duration) (left time.Duration, _ error) {
	if len(limits) == 0 {
		return 0, nil
	}
	b := &charge.Batch{Items: []charge.Item{{End: int32(len(limits)), Peek: d == 0}}, Statuses: make([]bucket.Status, len(limits))}
	milliseconds := (d + time.Millisecond - 1).Milliseconds()
	for i := range limits {
		b.Charges = append(b.Charges, bucket.Charge{Hash: limits[i].Hash, Rule: limits[i].Limit.Rule, Hits: milliseconds, Intent: bucket.Pause})
	}
	ctx, cancel := l.withTimeout(ctx)
	defer cancel()
	l.decider.Decide(ctx, b)
	if err := b.Items[0].Err; err != nil {
		return 0, undecided(err)
	}
	for _, s := range b.Statuses {
		switch {
		case d > 0 && s.Degraded == bucket.Memory:
			return 0, &Error{Code: Shed, Message: "pause: the key's owner has no memory for a new key: try again soon"}
		case d > 0 && s.Degraded != 0:
			return 0, unreached("pause", charge.ErrUnreached)
		}
		left = max(left, s.Reset)
	}
	return left, nil
}

package limiter

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/policy/document"
)

// compose turns what the buckets said to one request's charges into its verdict. item has
// them, and with together set also those of other requests.
func (v *Verdict) compose(item *charge.Item, together bool) {
	if item.Err != nil {
		v.Err, v.Limits = undecided(item.Err), nil
		return
	}
	v.Estimated = item.Estimated
	enforced, allowed := false, item.Allowed || together && v.fits()
	for i := range v.Limits {
		s := &v.Limits[i]
		if !item.Allowed || item.Peek {
			s.Receipt = 0 // nothing was taken that could be given back
		}
		if r := v.issuer.request; s.Repeated && r != nil {
			v.Repeated = r.IdempotencyKey != "" || r.ReservationID != "" // otherwise a node has repeated its own call
		}
		v.Metered = v.Metered || (v.issuer.settlesAsReserved && item.Allowed && !item.Peek && s.day != 0 && s.reserved(false))
		if s.Shadow || v.Reason == Blocked {
			continue
		}
		enforced = true
		if v.Deciding < 0 || s.outranks(&v.Limits[v.Deciding], allowed) {
			v.Deciding = i
		}
		if allowed {
			v.Wait, v.Borrowed = max(v.Wait, s.Wait), v.Borrowed || s.borrowed
		}
		if v.Degraded == 0 || ownerFailed(s.Degraded) && !ownerFailed(v.Degraded) {
			v.Degraded = s.Degraded
		}
	}
	if !enforced {
		return // shadows are reported, the reason stays what it was: no_policy, exempt or blocked
	}
	v.Allowed, v.Reason = allowed, OK
	deciding := &v.Limits[v.Deciding]
	if ownerFailed(deciding.Degraded) {
		v.Degraded = deciding.Degraded
	}
	if !allowed {
		v.Reason = Limited
		if spec := deciding.Policy.Spec(); spec != nil {
			v.By = spec.By
		}
		if deciding.Unavailable() {
			v.Reason = Unavailable
		}
	}
}

// ownerFailed reports whether a reason says that the full owner did not decide. Such a reason outranks
// [bucket.Cold] and [bucket.Region] in a verdict.
func ownerFailed(d bucket.Degraded) bool { return d != 0 && d != bucket.Cold && d != bucket.Region }

// fits reports whether all enforcing limits of the verdict had room.
func (v *Verdict) fits() bool {
	return !slices.ContainsFunc(v.Limits, func(s LimitStatus) bool { return !s.Shadow && !s.Allowed })
}

// outranks reports whether s decides rather than before, an earlier limit. Denied: the
// refusing one with the longest retry_after decides, never being the longest;
// allowed: the one with the least remaining. Equals keep document order.
func (s *LimitStatus) outranks(before *LimitStatus, allowed bool) bool {
	if allowed {
		return s.Remaining < before.Remaining
	}
	if s.Allowed != before.Allowed {
		return before.Allowed
	}
	if s.Allowed || before.RetryAfter == bucket.Never {
		return false
	}
	return s.RetryAfter == bucket.Never || s.RetryAfter > before.RetryAfter
}

// Unavailable reports whether the fail_mode refused, rather than a count.
func (s *LimitStatus) Unavailable() bool {
	return s.Degraded == bucket.Closed || s.Degraded == bucket.Memory && s.Limit.Rule.FailMode == bucket.FailClosed
}

// Response returns what the policy that decided wants HTTP servers to answer to the denied
// request, nil for the usual answer.
func (v *Verdict) Response() *document.Response {
	if v.Allowed || v.Reason != Limited || v.Deciding < 0 {
		return nil
	}
	if spec := v.Limits[v.Deciding].Policy.Spec(); spec != nil { // limits of requests have none
		return spec.Response
	}
	return nil
}

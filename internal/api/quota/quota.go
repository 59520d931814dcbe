// Package quota takes from a verdict of the limiter what its client may know: the enforcing
// limits, in the form that package httpverdict writes.
//
// Its functions are safe for concurrent use.
package quota

import (
	"github.com/weir-io/weir/internal/api/httpverdict"
	"github.com/weir-io/weir/internal/limiter"
)

// Of returns what a client may know of v, which was decided at a time of the limiter's clock. The
// limit that decided is the first of Limits, which are appended to limits.
func Of(v *limiter.Verdict, at int64, limits []httpverdict.Limit) httpverdict.Verdict {
	if v.Deciding >= 0 {
		limits = append(limits, limitOf(&v.Limits[v.Deciding], at))
	}
	for i := range v.Limits {
		if i != v.Deciding && !v.Limits[i].Shadow {
			limits = append(limits, limitOf(&v.Limits[i], at))
		}
	}
	said := httpverdict.Verdict{Allowed: v.Allowed, Unavailable: v.Reason == limiter.Unavailable, Limits: limits, BlockedFor: v.BlockedFor}
	if r := v.Response(); r != nil {
		said.Response = &httpverdict.Response{Status: r.Status, ContentType: r.ContentType, Body: r.Body, Headers: map[string]string{}}
		for _, h := range r.Headers {
			said.Response.Headers[h.Name] = h.Value
		}
	}
	return said
}

func limitOf(s *limiter.LimitStatus, at int64) httpverdict.Limit {
	numbers := &s.Limit.Rule.Limit
	return httpverdict.Limit{
		Policy: s.Policy.Name, Name: s.Limit.Name, Algorithm: numbers.Algorithm.String(),
		Allowed: s.Allowed, Most: s.Status.Limit, Remaining: s.Remaining,
		Window: numbers.Window(at), Reset: s.Reset, RetryAfter: s.RetryAfter,
	}
}

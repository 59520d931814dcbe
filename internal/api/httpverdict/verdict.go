package httpverdict

import (
	"iter"
	"math"
	"strconv"
	"strings"
	"time"
)

// Never is the RetryAfter of a request that can never be admitted.
const Never time.Duration = -1

// A Limit is what one limit says of a request. Leave out the limits of shadow policies: clients
// must not see them.
type Limit struct {
	Policy, Name string // 1 to 64 characters of A-Z a-z 0-9 _ . : -
	Algorithm    string // as the protocol has it: token_bucket, fixed_window, …
	Allowed      bool
	Most         int64         // hits that can be had at once
	Remaining    int64         // hits that would fit now
	Window       time.Duration // in which Most hits come back; 0 = not known, or none
	Reset        time.Duration // until Remaining is Most, if nothing more comes
	RetryAfter   time.Duration // until this very request would fit; Never if it cannot
}

// A Verdict is what a client may know of the answer to its request.
type Verdict struct {
	Allowed bool
	// Unavailable is set if no node may decide and the policy admits nothing undecided: the
	// client did not exceed a quota.
	Unavailable bool
	Limits      []Limit // the one that decided first; none if no limit applies
	// Response is what the policy that denied wants to be answered; nil for the usual answer.
	Response *Response
	// BlockedFor is the time until the block of a request without Limits ends; 0 if it has no end.
	BlockedFor time.Duration
	// ReleasesPermits is set if permits come back when their requests end, so that their ttl says nothing of the wait.
	ReleasesPermits bool
}

// A Response is an answer to a denied request. Fields that are unset change nothing.
type Response struct {
	Status      int
	ContentType string // of Body
	Body        string
	Headers     map[string]string
}

// Options change which fields are written. The zero value is ready.
type Options struct {
	// Legacy adds X-RateLimit-Limit, -Remaining and -Reset (in seconds) of the limit that
	// decided.
	Legacy bool
	// Beside is the value of RateLimit that the answer already has. Its names are not used again.
	Beside string
}

// Bounds of the fields, since servers refuse large heads: nginx reads 4 KiB of them.
const (
	maxLimits = 8
	maxField  = 800 // bytes of a field's value
)

// Waits in seconds.
const (
	// permitWait is the wait for a permit that another request will release.
	permitWait = 2
	// longestRetry is the longest wait for which a client should sleep. Those of models would sleep for a month.
	longestRetry = 120
)

// Fields yields the response fields of v as name and value: RateLimit-Policy and RateLimit
// if a limit applies, Retry-After if waiting helps, X-Should-Retry unless a short wait does, and those of Response.
func (v *Verdict) Fields(o Options) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		if len(v.Limits) > 0 && !v.Unavailable {
			policies, limits := v.quotas(o.Beside)
			if !yield("RateLimit-Policy", policies) || !yield("RateLimit", limits) {
				return
			}
			first := &v.Limits[0]
			if o.Legacy && (!yield("X-RateLimit-Limit", integer(first.Most)) ||
				!yield("X-RateLimit-Remaining", integer(min(first.Remaining, first.Most))) ||
				!yield("X-RateLimit-Reset", integer(Seconds(first.Reset)))) {
				return
			}
		}
		if after := v.RetryAfter(); after > 0 && !yield("Retry-After", integer(after)) {
			return
		}
		if v.discouragesRetry() && !yield("X-Should-Retry", "false") {
			return
		}
		if v.Response != nil && !v.Allowed {
			for name, value := range v.Response.Headers {
				if !yield(name, value) {
					return
				}
			}
		}
	}
}

// discouragesRetry reports whether no short wait helps a denied request, and its Response does not decide on retries.
func (v *Verdict) discouragesRetry() bool {
	if after := v.RetryAfter(); v.Allowed || (after > 0 && after <= longestRetry) {
		return false
	}
	if v.Response != nil {
		for name := range v.Response.Headers {
			if strings.EqualFold(name, "X-Should-Retry") {
				return false
			}
		}
	}
	return true
}

// RetryAfter returns the seconds after which the client should come again, rounded up and
// at least 1 for a denied request, or 0 if it was allowed or waiting does not help.
func (v *Verdict) RetryAfter() int64 {
	switch {
	case v.Allowed:
		return 0
	case v.Unavailable:
		return 1 // about what a cluster needs to get over the loss of a node
	case len(v.Limits) == 0 && v.BlockedFor > 0:
		return Seconds(v.BlockedFor)
	case len(v.Limits) == 0 || v.Limits[0].RetryAfter < 0:
		return 0
	}
	wait := max(Seconds(v.Limits[0].RetryAfter), 1)
	if !v.ReleasesPermits || !v.Limits[0].hasPermits() {
		return wait
	}
	wait = min(wait, permitWait)
	for i := range v.Limits {
		if l := &v.Limits[i]; !l.Allowed && !l.hasPermits() {
			wait = max(wait, Seconds(l.RetryAfter))
		}
	}
	return wait
}

func (l *Limit) hasPermits() bool { return l.Algorithm == "concurrency" && l.Most > 0 }

// quotas returns the values of RateLimit-Policy and RateLimit.
func (v *Verdict) quotas(beside string) (policies, limits string) {
	q, r := make([]byte, 0, 128), make([]byte, 0, 128)
	retry := v.RetryAfter()
	for i := range v.Limits[:min(len(v.Limits), maxLimits)] {
		l := &v.Limits[i]
		name, qEnd, rEnd := v.name(i), len(q), len(r)
		if beside != "" {
			name = unusedName(name, beside+string(r))
		}
		q = appendParameter(appendItem(q, name), ";q=", l.quota())
		if l.Algorithm == "concurrency" {
			q = append(q, `;qu="concurrent-requests"`...)
		} else if w := Seconds(l.Window); w > 0 {
			q = appendParameter(q, ";w=", w)
		}
		r = appendParameter(appendItem(r, name), ";r=", min(l.Remaining, l.Most))
		// A t after Retry-After is left out: a shorter one would promise quota too early.
		if t, ok := l.next(); ok && (retry == 0 || t <= retry) {
			r = appendParameter(r, ";t=", t)
		}
		r = appendParameter(r, ";a=", min(l.Remaining, l.Most))
		if w := l.effectiveWindow(); w > 0 && (retry == 0 || w <= retry) {
			r = appendParameter(r, ";w=", w)
		}
		if i > 0 && max(len(q), len(r)) > maxField {
			return string(q[:qEnd]), string(r[:rEnd])
		}
	}
	return string(q), string(r)
}

// quota returns the hits that come back in the window as the field tells it, which is in whole seconds.
func (l *Limit) quota() int64 {
	if l.Window <= 0 || l.Window%time.Second == 0 {
		return l.Most
	}
	exact := float64(l.Most) * float64(Seconds(l.Window)) * float64(time.Second) / float64(l.Window)
	// Window is rounded to a nanosecond: 3/s with a burst of 1 comes to 2.99999999.
	if whole := math.Ceil(exact); whole-exact <= exact/float64(l.Window) {
		exact = whole
	}
	return max(int64(min(exact, 1e15)), l.Most) // the rounding of floats must not make it less than what remains
}

// appendItem appends a name to a list of RFC 9651.
func appendItem(list []byte, name string) []byte {
	if len(list) > 0 {
		list = append(list, ", "...)
	}
	if strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }) {
		return strconv.AppendQuote(list, name)
	}
	return append(append(append(list, '"'), name...), '"')
}

func appendParameter(b []byte, key string, n int64) []byte {
	return strconv.AppendInt(append(b, key...), clamp(n), 10)
}

// next returns the seconds until more quota is there, if that is known.
func (l *Limit) next() (t int64, ok bool) {
	switch {
	case !l.Allowed && l.RetryAfter >= 0:
		return max(Seconds(l.RetryAfter), 1), true
	case l.Remaining >= l.Most:
		return 0, false // nothing is missing
	case l.Algorithm == "fixed_window" && l.Reset > 0: // a prepaid balance has no reset
		return max(Seconds(l.Reset), 1), true
	case (l.Algorithm == "token_bucket" || l.Algorithm == "leaky_bucket") && l.Window > 0:
		// All but one of the missing hits come back after the next one.
		later := float64(l.Window) / float64(l.Most) * float64(l.Most-l.Remaining-1)
		return max(Seconds(l.Reset-time.Duration(later)), 1), true
	}
	return 0, false
}

// effectiveWindow returns the seconds over which the remaining quota has to last, or 0 if that is not known. A client
// that spreads the quota over them does not exceed the limit's average rate.
func (l *Limit) effectiveWindow() int64 {
	t, known := l.next()
	switch {
	case l.Algorithm == "concurrency" || l.Most <= 0:
		return 0
	case !l.Allowed:
		return t
	case !known:
		t = Seconds(l.Reset)
	}
	return max(t, int64(math.Ceil(l.Window.Seconds()*float64(min(l.Remaining, l.Most))/float64(l.Most))))
}

// Seconds returns d in whole seconds, rounded up, so that a client that waits as long is never early.
func Seconds(d time.Duration) int64 {
	s := int64(d / time.Second)
	if d%time.Second > 0 {
		s++
	}
	return s
}

// clamp returns the nearest number that a field can have: not negative, at most 15 digits.
func clamp(n int64) int64 { return min(max(n, 0), 999_999_999_999_999) }

func integer(n int64) string { return strconv.FormatInt(clamp(n), 10) }

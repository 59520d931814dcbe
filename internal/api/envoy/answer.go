package envoy

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/api/httpverdict"
	"github.com/weir-io/weir/internal/api/quota"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

// Headers says which header fields the clients behind Envoy get.
type Headers uint8

// The kinds of header fields.
const (
	Standard Headers = iota // RateLimit-Policy, RateLimit, and Retry-After if the call is refused
	Legacy                  // RateLimit-Limit, RateLimit-Remaining and RateLimit-Reset
	None
)

var headerNames = [...]string{Standard: "standard", Legacy: "legacy", None: "none"}

// UnmarshalText reads standard, legacy or none.
func (h *Headers) UnmarshalText(text []byte) error {
	for i, name := range headerNames {
		if strings.EqualFold(string(text), name) {
			*h = Headers(i)
			return nil
		}
	}
	return fmt.Errorf("%q is not standard, legacy or none", text)
}

// String returns the word that settings have for h.
func (h Headers) String() string { return headerNames[h] }

// An answer is an encoded RateLimitResponse.
type answer []byte

var _ grpccodec.Writer = answer(nil)

// WriteMessage hands the answer to gRPC.
func (a answer) WriteMessage() (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(a)}, nil
}

// Codes of a call and of each descriptor.
const (
	codeOK        = 1
	codeOverLimit = 2
)

func codeOf(over bool) uint64 {
	if over {
		return codeOverLimit
	}
	return codeOK
}

// answer encodes the answer to a call that was decided.
func (s *Service) answer(c *call) answer {
	b := appendVarint(make([]byte, 0, 192+64*len(c.descriptors)), 1, codeOf(c.refused))
	var scratch [128]byte
	for i := range c.descriptors {
		b = protowire.AppendTag(b, 2, protowire.BytesType)
		b = protowire.AppendBytes(b, appendStatus(scratch[:0], !c.asked(i).Allowed, c.verdict(i)))
	}
	if r := c.deciding().Response(); c.refused && r != nil && r.Body != "" {
		b = appendBody(appendHeader(b, "Content-Type", r.ContentType), r.Body)
	}
	switch s.cfg.Headers {
	case Standard:
		v := quota.Of(c.deciding(), c.batch.At, c.limits[:0])
		c.limits = v.Limits
		for name, value := range v.Fields(httpverdict.Options{}) {
			b = appendHeader(b, name, value)
		}
	case Legacy:
		if v := c.deciding(); v.Deciding >= 0 {
			l := &v.Limits[v.Deciding]
			b = appendHeader(b, "RateLimit-Limit", strconv.FormatInt(l.Status.Limit, 10))
			b = appendHeader(b, "RateLimit-Remaining", strconv.FormatInt(l.Remaining, 10))
			b = appendHeader(b, "RateLimit-Reset", strconv.FormatInt(httpverdict.Seconds(untilReset(l)), 10))
		}
	}
	return b
}

// refusal encodes the answer to a call in which the cost of a descriptor is not a number. That
// descriptor is over the limit: an error would let the request pass.
func refusal(c *call) answer {
	b := appendVarint(nil, 1, codeOverLimit)
	for i := range c.descriptors {
		b = protowire.AppendTag(b, 2, protowire.BytesType)
		b = protowire.AppendBytes(b, appendVarint(nil, 1, codeOf(badCost(*c.asked(i)))))
	}
	return b
}

// excessive encodes the answer to a call that is beyond a bound.
func excessive(c *call) answer {
	return appendBody(appendVarint(nil, 1, codeOverLimit), "the rate limit check of this request has more than "+c.excess+"\n")
}

// ambiguousPath encodes the answer to a call whose path is ambiguous.
func ambiguousPath(cause urlpath.Cause) answer {
	return appendBody(appendVarint(nil, 1, codeOverLimit), string(cause)+"\n")
}

// appendBody appends raw_body, which Envoy sends to its client.
func appendBody(b []byte, body string) []byte {
	return protowire.AppendString(protowire.AppendTag(b, 5, protowire.BytesType), body)
}

func badCost(v limiter.Verdict) bool { return v.Err != nil && v.Err.BadCost }

// deciding returns the verdict that the header fields tell of: of a refused call the one with the
// longest wait, else the one with the least left.
func (c *call) deciding() *limiter.Verdict {
	best := &noLimit
	for i := range c.batch.Verdicts {
		if v := &c.batch.Verdicts[i]; before(v, best) {
			best = v
		}
	}
	return best
}

func before(a, b *limiter.Verdict) bool {
	if a.Reason == limiter.Blocked && b.Reason == limiter.Blocked {
		return b.BlockedFor != 0 && (a.BlockedFor == 0 || a.BlockedFor > b.BlockedFor)
	}
	if a.Allowed != b.Allowed || a.Deciding < 0 || b.Deciding < 0 {
		return !a.Allowed && b.Allowed || a.Allowed == b.Allowed && a.Deciding >= 0 && b.Deciding < 0
	}
	x, y := &a.Limits[a.Deciding], &b.Limits[b.Deciding]
	if a.Allowed {
		return x.Remaining < y.Remaining
	}
	return uint64(x.RetryAfter) > uint64(y.RetryAfter) // Never is the longest
}

// appendStatus appends a DescriptorStatus.
func appendStatus(b []byte, over bool, v *limiter.Verdict) []byte {
	b = appendVarint(b, 1, codeOf(over))
	var l *limiter.LimitStatus
	switch {
	case v.Deciding >= 0:
		l = &v.Limits[v.Deciding]
	case len(v.Limits) > 0: // of a shadow policy
		l = &v.Limits[0]
	case v.Reason == limiter.Exempt:
		return appendVarint(b, 3, math.MaxUint32)
	default:
		return b
	}
	var limit [96]byte
	b = protowire.AppendTag(b, 2, protowire.BytesType)
	b = protowire.AppendBytes(b, appendLimit(limit[:0], l))
	b = appendVarint(b, 3, uint64(min(l.Remaining, math.MaxUint32)))
	var reset [12]byte
	b = protowire.AppendTag(b, 4, protowire.BytesType)
	return protowire.AppendBytes(b, appendVarint(reset[:0], 1, uint64(httpverdict.Seconds(untilReset(l))))) // a Duration
}

// untilReset returns the time that clients get as the reset. They wait for it after a refusal, so it is then the wait.
func untilReset(l *limiter.LimitStatus) time.Duration {
	if !l.Allowed && l.RetryAfter > 0 {
		return l.RetryAfter
	}
	return l.Reset
}

// appendLimit appends a RateLimit.
func appendLimit(b []byte, s *limiter.LimitStatus) []byte {
	count, unit, multiplier := perUnit(&s.Limit.Rule.Limit)
	if r := s.Limit.Rule; r.Signal != 0 && r.Limit.Most() > 0 { // the owner has scaled the rate as it has the burst
		count = uint64(min(math.Ceil(float64(count)*float64(s.Status.Limit)/float64(r.Limit.Most())), math.MaxUint32))
	}
	b = appendVarint(b, 1, count)
	b = appendVarint(b, 2, unit)
	b = protowire.AppendTag(b, 3, protowire.BytesType)
	b = protowire.AppendString(b, limitName(s.Policy))
	if multiplier > 1 {
		var wrapped [12]byte
		b = protowire.AppendTag(b, 4, protowire.BytesType)
		b = protowire.AppendBytes(b, appendVarint(wrapped[:0], 1, multiplier)) // a UInt32Value
	}
	return b
}

// limitName returns the name that Envoy is told: the policy's label envoy.name, or else its name. A limit
// that the descriptor brought along has none.
func limitName(p *policy.CompiledPolicy) string {
	spec := p.Spec()
	if spec == nil {
		return ""
	}
	for _, l := range spec.Labels {
		if l.Name == "envoy.name" {
			return l.Value
		}
	}
	return p.Name
}

// units are RateLimitResponse.RateLimit.Unit, the longest first.
var units = [...]struct {
	period time.Duration
	number uint64
}{{365 * day, 6}, {30 * day, 5}, {7 * day, 7}, {day, 4}, {time.Hour, 3}, {time.Minute, 2}, {time.Second, 1}}

// calendarUnits are the same by the calendar's.
var calendarUnits = [...]uint64{bucket.Minute: 2, bucket.Hour: 3, bucket.Day: 4, bucket.Week: 7, bucket.Month: 5, bucket.Year: 6, bucket.Prepaid: 0}

// perUnit returns a limit as requests in a number of units, by the longest unit that divides its
// period. Permits have no unit.
func perUnit(l *bucket.Limit) (count, unit, multiplier uint64) {
	count = uint64(l.Count)
	switch {
	case l.Calendar != 0:
		return min(count, math.MaxUint32), calendarUnits[l.Calendar], 1
	case l.Period == 0:
		return min(count, math.MaxUint32), 0, 1
	}
	period := l.Period
	if period%time.Second != 0 { // as many periods as make whole seconds
		n := time.Second / gcd(period, time.Second)
		period, count = period*n, count*uint64(n)
	}
	for _, u := range units {
		if period%u.period == 0 {
			return min(count, math.MaxUint32), u.number, uint64(period / u.period)
		}
	}
	return min(count, math.MaxUint32), 1, 1 // not reached: a second divides all
}

func gcd(a, b time.Duration) time.Duration {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

func appendVarint(b []byte, num protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), v)
}

// appendHeader appends a HeaderValue that Envoy adds to its client's response.
func appendHeader(b []byte, name, value string) []byte {
	var scratch [256]byte
	h := protowire.AppendString(protowire.AppendTag(scratch[:0], 1, protowire.BytesType), name)
	h = protowire.AppendString(protowire.AppendTag(h, 2, protowire.BytesType), value)
	return protowire.AppendBytes(protowire.AppendTag(b, 3, protowire.BytesType), h)
}

// By hand: generated code allocates a struct for each message of a batch (ADR 0005).

package codec

import (
	"encoding/binary"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/applied"
	"github.com/weir-io/weir/internal/policy/document"
)

// leastBytes returns the fewest bytes that a limit takes in an answer, whatever its bucket says.
func leastBytes(s *limiter.LimitStatus) int {
	// Two bytes for each of: tag and length, allowed or retry_after, mode or reason, algorithm, and the heads of both names.
	n := 12 + len(s.Policy.Name) + len(s.Limit.Name)
	l := &s.Limit.Rule.Limit
	if most := l.Most(); most > 0 {
		n += 2 * (1 + protowire.SizeVarint(uint64(most))) // limit; remaining if the bucket is whole, else reset
		if l.Algorithm != bucket.Concurrency {
			n += 10 // window
		}
	}
	return n
}

// appendAnswer appends the answer of the frame's kind.
func (f *Frame) appendAnswer(b []byte) []byte {
	if f.kind == Check {
		return f.AppendVerdict(b, 0)
	}
	responses := byte(bytes1)
	if f.kind == Stream {
		responses = byte(bytes2)
		b = appendVarint(b, byte(varint1), f.id)
		if f.Err != nil {
			return appendError(b, tagStreamError, f.Err)
		}
	}
	var repeats applied.Repeats
	sameAs, shared := f.sameAs[:0], false
	for i := 0; i < len(f.Batch.Verdicts) && len(b) <= bounds.MaxAnswer; i++ { // stop early if the answer is too large
		if i > 0 && len(b) > smallAnswer && cap(b)-len(b) < smallAnswer {
			whole := min(len(b)/i*len(f.Batch.Verdicts), bounds.MaxAnswer) // if the other verdicts are alike
			b = append(make([]byte, 0, max(whole+whole/8, 2*len(b))), b...)
		}
		described := f.Batch.Verdicts[i].Description
		if f.sharesDescriptions {
			earlier := repeats.Earlier(described, i+1)
			sameAs = binary.AppendUvarint(sameAs, uint64(earlier))
			if earlier > 0 {
				described, shared = nil, true
			}
		}
		var at int
		b, at = open(b, responses)
		b = f.appendVerdict(b, i, described)
		b = closed(b, at)
	}
	f.sameAs = sameAs
	if shared {
		b = protowire.AppendBytes(append(b, tagSameDescriptionAs), sameAs)
	}
	if f.wantsHints && f.AppendHints != nil {
		b = f.AppendHints(b, &f.Batch)
	}
	return b
}

// Tags of CheckResponse and LimitStatus.
const (
	tagAllowed    = 1<<3 | byte(protowire.VarintType)
	tagReason     = 2<<3 | byte(protowire.VarintType)
	tagLimit      = 6<<3 | byte(protowire.VarintType)
	tagRemaining  = 7<<3 | byte(protowire.VarintType)
	tagReset      = 8<<3 | byte(protowire.Fixed64Type)
	tagRetryAfter = 9<<3 | byte(protowire.Fixed64Type)
	tagWait       = 10<<3 | byte(protowire.Fixed64Type)
	tagDegraded   = 11<<3 | byte(protowire.VarintType)
	tagVersion    = 12<<3 | byte(protowire.VarintType)
	tagOthers     = 13<<3 | byte(protowire.BytesType)
	tagDegradedBy = 14<<3 | byte(protowire.VarintType)
	tagPermit     = 15<<3 | byte(protowire.BytesType)

	// Number 16 is the first whose tag has two bytes: these, and tag16.
	tagError       = 0x80 | 0<<3 | byte(protowire.BytesType)
	tagMode        = 0x80 | 0<<3 | byte(protowire.VarintType)
	tagReservation = 0x80 | 1<<3 | byte(protowire.BytesType)
	tagWindow      = 0x80 | 2<<3 | byte(protowire.Fixed64Type) // of CheckResponse
	tagLimitWindow = 0x80 | 1<<3 | byte(protowire.Fixed64Type) // of LimitStatus
	tagBy          = 0x80 | 3<<3 | byte(protowire.BytesType)
	tagResponse    = 0x80 | 4<<3 | byte(protowire.BytesType)
	tagTurn        = 0x80 | 9<<3 | byte(protowire.BytesType)
	tagBorrowed    = 0x80 | 14<<3 | byte(protowire.VarintType)
	tag16          = 1
	// The second byte is tag32 from number 32 on.
	tagRepeated = 0x80 | 9<<3 | byte(protowire.VarintType)
	tag32       = 2

	// These are of CheckStreamResponse.
	tagStreamError       = 3<<3 | byte(protowire.BytesType)
	tagSameDescriptionAs = 6<<3 | byte(protowire.BytesType)
)

// AppendVerdict appends the i-th verdict as a CheckResponse, for answers that have it among
// other things.
func (f *Frame) AppendVerdict(b []byte, i int) []byte {
	return f.appendVerdict(b, i, f.Batch.Verdicts[i].Description)
}

// appendVerdict appends the i-th verdict as a CheckResponse, with a description unless that is nil.
func (f *Frame) appendVerdict(b []byte, i int, described *applied.Description) []byte {
	v := &f.Batch.Verdicts[i]
	if v.Err != nil {
		return appendError(append(b, tagError), tag16, v.Err)
	}
	if v.Allowed {
		b = append(b, tagAllowed, 1)
	}
	b = append(b, tagReason, byte(v.Reason))
	var deciding *limiter.LimitStatus
	if v.Deciding >= 0 {
		deciding = &v.Limits[v.Deciding]
		b = appendNumbers(b, deciding, f.limits.of(deciding))
	}
	b = appendSeconds(b, tagRetryAfter, v.BlockedFor)
	b = appendSeconds(b, tagWait, v.Wait)
	if v.Degraded != 0 {
		b = append(b, tagDegraded, 1)
	}
	b = appendVarint(b, tagVersion, uint64(f.Batch.VersionOf(v)))
	if len(v.Limits) > 1 || deciding == nil {
		b = f.appendOthers(b, v)
	}
	if v.Degraded != 0 {
		b = append(b, tagDegradedBy, byte(v.Degraded))
	}
	if deciding != nil && deciding.HasPermit() {
		b = appendPermit(b, deciding)
	}
	if r := &f.Batch.Requests[i]; r.Reserve && (v.Allowed || r.Peek) {
		var at int
		b, at = open(append(b, tagReservation), tag16)
		b = closed(v.AppendReservation(b), at)
	}
	if deciding != nil {
		b = appendWindow(b, tagWindow, deciding, f.limits.of(deciding), f.Batch.At)
	}
	if v.By != "" {
		b = protowire.AppendString(append(b, tagBy, tag16), v.By)
	}
	if r := v.Response(); r != nil {
		var at int
		b, at = open(append(b, tagResponse), tag16)
		b = closed(appendResponse(b, r), at)
	}
	if described != nil {
		b = appendDescription(b, described)
	}
	if turn := v.AppendTurn(nil); len(turn) > 0 {
		b = protowire.AppendBytes(append(b, tagTurn, tag16), turn)
	}
	if v.Borrowed {
		b = append(b, tagBorrowed, tag16, 1)
	}
	if v.PathReadings {
		b = append(protowire.AppendTag(b, 40, protowire.VarintType), 1)
	}
	if v.Repeated {
		b = append(b, tagRepeated, tag32, 1)
	}
	if v.Metered {
		b = append(protowire.AppendTag(b, 42, protowire.VarintType), 1)
	}
	if v.Estimated {
		b = append(protowire.AppendTag(b, 43, protowire.VarintType), 1)
	}
	return b
}

// appendResponse appends a Response.
func appendResponse(b []byte, r *document.Response) []byte {
	b = appendVarint(b, byte(varint1), uint64(r.Status))
	if r.Body != "" {
		b = protowire.AppendString(append(b, byte(bytes2)), r.ContentType)
		b = protowire.AppendString(append(b, 3<<3|byte(protowire.BytesType)), r.Body)
	}
	for _, h := range r.Headers {
		var at int
		b, at = open(b, 4<<3|byte(protowire.BytesType))
		b = protowire.AppendString(append(b, byte(bytes1)), h.Name)
		b = protowire.AppendString(append(b, byte(bytes2)), h.Value)
		b = closed(b, at)
	}
	return b
}

// appendWindow appends the seconds in which limit hits come back.
func appendWindow(b []byte, tag byte, s *limiter.LimitStatus, fields *limitField, at int64) []byte {
	seconds := fields.windowAt(s, at)
	if seconds == 0 {
		return b
	}
	return binary.LittleEndian.AppendUint64(append(b, tag, tag16), seconds)
}

// appendOthers appends the limits beside the deciding one.
func (f *Frame) appendOthers(b []byte, v *limiter.Verdict) []byte {
	for i := range v.Limits {
		if i == v.Deciding {
			continue
		}
		var at int
		b, at = open(b, tagOthers)
		b = appendLimitStatus(b, &v.Limits[i], f.limits.of(&v.Limits[i]), f.Batch.At)
		b = closed(b, at)
	}
	return b
}

// AppendLimitStatus appends a LimitStatus as of at, by the limiter's clock.
func AppendLimitStatus(b []byte, s *limiter.LimitStatus, at int64) []byte {
	return appendLimitStatus(b, s, new(limitFields).of(s), at)
}

func appendLimitStatus(b []byte, s *limiter.LimitStatus, fields *limitField, at int64) []byte {
	if s.Allowed {
		b = append(b, tagAllowed, 1)
	}
	b = appendNumbers(b, s, fields)
	b = appendSeconds(b, tagWait, s.Wait)
	if s.Degraded != 0 {
		b = append(b, tagDegraded, 1, tagDegradedBy, byte(s.Degraded))
	}
	if s.HasPermit() {
		b = appendPermit(b, s)
	}
	b = append(b, tagMode, tag16, byte(s.Mode()))
	return appendWindow(b, tagLimitWindow, s, fields, at)
}

// appendNumbers appends the fields that CheckResponse and LimitStatus have alike: 3 to 9.
func appendNumbers(b []byte, s *limiter.LimitStatus, fields *limitField) []byte {
	b = append(b, fields.fields...)
	if s.Status.Limit != s.Limit.Rule.Limit.Most() {
		b = append(b, tagLimit) // a newer version's number decided: the last one counts
		b = binary.AppendUvarint(b, uint64(s.Status.Limit))
	}
	b = appendVarint(b, tagRemaining, uint64(s.Remaining))
	b = appendSeconds(b, tagReset, s.Reset)
	return appendSeconds(b, tagRetryAfter, s.RetryAfter)
}

func appendPermit(b []byte, s *limiter.LimitStatus) []byte {
	b, at := open(b, tagPermit)
	return closed(s.AppendPermit(b), at)
}

// appendError appends an ItemError as the field of a tag.
func appendError(b []byte, tag byte, e *limiter.Error) []byte {
	b, at := open(b, tag)
	b = appendVarint(b, 1<<3|byte(protowire.VarintType), uint64(e.Code))
	b = append(b, 2<<3|byte(protowire.BytesType))
	b = protowire.AppendString(b, e.Message)
	if e.Field != "" {
		b = append(b, 3<<3|byte(protowire.BytesType))
		b = protowire.AppendString(b, e.Field)
	}
	if e.Reason != "" {
		b = append(b, 4<<3|byte(protowire.BytesType))
		b = protowire.AppendString(b, e.Reason)
	}
	return closed(b, at)
}

func appendVarint(b []byte, tag byte, v uint64) []byte {
	if v == 0 {
		return b
	}
	b = append(b, tag)
	return binary.AppendUvarint(b, v)
}

// appendSeconds appends a time as a double.
func appendSeconds(b []byte, tag byte, d time.Duration) []byte {
	if d == 0 {
		return b
	}
	b = append(b, tag)
	return binary.LittleEndian.AppendUint64(b, math.Float64bits(seconds(d)))
}

// seconds is d in seconds, -1 for never.
func seconds(d time.Duration) float64 {
	if d == bucket.Never {
		return -1
	}
	return d.Seconds()
}

// open appends a tag and room for a length below 128, and returns where the field
// begins.
func open(b []byte, tag byte) ([]byte, int) {
	b = append(b, tag, 0)
	return b, len(b)
}

// closed writes the length of what was appended since open, and makes room for it if one
// byte is not enough.
func closed(b []byte, at int) []byte {
	n := len(b) - at
	if n < 0x80 {
		b[at-1] = byte(n)
		return b
	}
	size := protowire.SizeVarint(uint64(n))
	for range size - 1 {
		b = append(b, 0)
	}
	copy(b[at+size-1:], b[at:at+n])
	binary.PutUvarint(b[at-1:], uint64(n))
	return b
}

package httpapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy/document"
)

// appendVerdict appends the i-th verdict of a batch as JSON, in the words of CheckResponse.
func appendVerdict(b []byte, batch *limiter.Batch, i int) []byte {
	v := &batch.Verdicts[i]
	b = append(b, `{"allowed":`...)
	b = strconv.AppendBool(b, v.Allowed)
	b = append(b, `,"reason":"`...)
	b = append(b, v.Reason.String()...)
	b = append(b, '"')
	var deciding *limiter.LimitStatus
	if v.Deciding >= 0 {
		deciding = &v.Limits[v.Deciding]
		b = appendLimit(b, deciding, v.Wait, batch.At)
	}
	if v.BlockedFor > 0 {
		b = appendSeconds(append(b, `,"retry_after":`...), v.BlockedFor)
	}
	b = append(b, `,"degraded":`...)
	b = strconv.AppendBool(b, v.Degraded != 0)
	if v.Degraded != 0 {
		b = appendString(append(b, `,"degraded_reason":`...), limiter.DegradedName(v.Degraded))
	}
	b = append(b, `,"policy_version":`...)
	b = strconv.AppendUint(b, uint64(batch.VersionOf(v)), 10)
	b = append(b, `,"others":[`...)
	first := true
	for i := range v.Limits {
		if i == v.Deciding {
			continue
		}
		if !first {
			b = append(b, ',')
		}
		first = false
		b = appendOther(b, &v.Limits[i], batch.At)
	}
	b = append(b, ']')
	if deciding != nil && deciding.HasPermit() {
		b = appendPermit(b, deciding)
	}
	if r := &batch.Requests[i]; r.Reserve && (v.Allowed || r.Peek) {
		b = appendBytes(append(b, `,"reservation":`...), v.AppendReservation(nil))
	}
	if turn := v.AppendTurn(nil); len(turn) > 0 {
		b = appendBytes(append(b, `,"turn":`...), turn)
	}
	if v.Borrowed {
		b = append(b, `,"borrowed":true`...)
	}
	if v.Repeated {
		b = append(b, `,"repeated":true`...)
	}
	if v.PathReadings {
		b = append(b, `,"path_readings":true`...)
	}
	if v.Metered {
		b = append(b, `,"metered":true`...)
	}
	if v.Estimated {
		b = append(b, `,"estimated":true`...)
	}
	if v.By != "" {
		b = appendString(append(b, `,"by":`...), v.By)
	}
	if r := v.Response(); r != nil {
		b = appendResponse(append(b, `,"response":`...), r)
	}
	if v.Description != nil {
		b = appendDescription(append(b, `,"description":`...), v.Description)
	}
	return append(b, '}')
}

// appendResponse appends what a denied request is to be answered.
func appendResponse(b []byte, r *document.Response) []byte {
	b = strconv.AppendInt(append(b, `{"status":`...), int64(cmp.Or(r.Status, http.StatusTooManyRequests)), 10)
	if r.Body != "" {
		b = appendString(append(b, `,"content_type":`...), r.ContentType)
		b = appendString(append(b, `,"body":`...), r.Body)
	}
	for i, h := range r.Headers {
		if i == 0 {
			b = append(b, `,"headers":{`...)
		} else {
			b = append(b, ',')
		}
		b = appendString(append(appendString(b, h.Name), ':'), h.Value)
		if i == len(r.Headers)-1 {
			b = append(b, '}')
		}
	}
	return append(b, '}')
}

// appendOther appends a limit beside the deciding one.
func appendOther(b []byte, s *limiter.LimitStatus, at int64) []byte {
	b = append(b, `{"allowed":`...)
	b = strconv.AppendBool(b, s.Allowed)
	b = appendLimit(b, s, s.Wait, at)
	if s.Degraded != 0 {
		b = append(b, `,"degraded":true,"degraded_reason":`...)
		b = appendString(b, limiter.DegradedName(s.Degraded))
	}
	if s.HasPermit() {
		b = appendPermit(b, s)
	}
	return append(append(append(b, `,"mode":"`...), modeName(s.Mode())...), `"}`...)
}

func modeName(m document.Mode) string {
	if m == document.Shadow {
		return "shadow"
	}
	return "enforce"
}

// appendLimit appends the fields that say what a limit has left, from policy to window.
func appendLimit(b []byte, s *limiter.LimitStatus, wait time.Duration, at int64) []byte {
	b = appendString(append(b, `,"policy":`...), s.Policy.Name)
	b = appendString(append(b, `,"limit_name":`...), s.Limit.Name)
	b = appendString(append(b, `,"algorithm":`...), s.Limit.Rule.Limit.Algorithm.String())
	b = strconv.AppendInt(append(b, `,"limit":`...), s.Status.Limit, 10)
	b = strconv.AppendInt(append(b, `,"remaining":`...), s.Remaining, 10)
	b = appendSeconds(append(b, `,"reset":`...), s.Reset)
	b = appendSeconds(append(b, `,"retry_after":`...), s.RetryAfter)
	b = appendSeconds(append(b, `,"wait":`...), wait)
	return appendSeconds(append(b, `,"window":`...), s.Window(at))
}

func appendPermit(b []byte, s *limiter.LimitStatus) []byte {
	return appendBytes(append(b, `,"permit":`...), s.AppendPermit(nil))
}

// appendBytes appends bytes in base64.
func appendBytes(b, raw []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(b, '"'), raw), '"')
}

// appendSeconds appends a time in seconds with as many decimals as it has, -1 for
// never.
func appendSeconds(b []byte, d time.Duration) []byte {
	if d == bucket.Never {
		return append(b, "-1"...)
	}
	b = strconv.AppendInt(b, int64(d/time.Second), 10)
	rest := int64(d % time.Second)
	if rest == 0 {
		return b
	}
	b = append(b, '.')
	for unit := int64(time.Second / 10); rest > 0; unit /= 10 {
		b = append(b, '0'+byte(rest/unit))
		rest %= unit
	}
	return b
}

// appendString appends a string in quotes.
func appendString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c >= 0x7f || c == '"' || c == '\\' {
			quoted, err := json.Marshal(s)
			if err != nil { // no string has one
				return append(b, `""`...)
			}
			return append(b, quoted...)
		}
	}
	return append(append(append(b, '"'), s...), '"')
}

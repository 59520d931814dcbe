package codec

// This file converts the generated messages of a caller in the same process, without encoding them. It must agree with
// decode.go and encode.go.

import (
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// AddRequest appends a request to the frame's batch. The key of its limit must not change until the frame is released.
func (f *Frame) AddRequest(in *weirv1.CheckRequest) {
	first := len(f.attributes)
	for _, a := range in.GetAttributes()[:min(len(in.GetAttributes()), bounds.MaxAttributes+1)] { // one too many is enough to refuse it
		f.attributes = append(f.attributes, policy.Attribute{Key: a.GetKey(), Value: a.GetValue()})
	}
	f.Batch.Requests = append(f.Batch.Requests, limiter.Request{
		Domain: in.GetDomain(), Attributes: f.attributes[first:len(f.attributes):len(f.attributes)], Hits: int64(in.GetHits()),
		Peek: in.GetPeek(), Reserve: in.GetReserve(), Describe: in.GetDescribe(), Quiet: in.GetQuiet(), Imported: in.GetImported(),
		Requests: in.GetRequests(), Age: in.GetAge(), CheckID: in.GetCheckId(), CheckAge: in.GetCheckAge(), Rules: in.GetRules(),
		IdempotencyKey: in.GetIdempotencyKey(), ReservationID: in.GetReservationId(),
		Elsewhere: limiter.Elsewhere{Allowed: in.GetAllowedLocally(), Denied: in.GetDeniedLocally()},
	})
	r := &f.Batch.Requests[len(f.Batch.Requests)-1]
	if l := in.GetLimit(); l != nil {
		r.Inline = &f.firstInline
		if len(f.Batch.Requests) > 1 {
			r.Inline = new(limiter.Inline)
		}
		*r.Inline = limiter.Inline{Name: l.GetName(), Key: view(l.GetKey())}
		r.Err = setNumbers(r.Inline, uint64(l.GetAlgorithm()), l.GetCount(), l.GetPeriod(), l.GetBurst(), l.GetAnchor())
	}
	if in.GetMaxWait() != 0 {
		r.SetMaxWait(in.GetMaxWait())
	}
	r.SetIntent(in.GetReport(), in.GetRefund())
}

// CopyVerdict writes the i-th verdict to an empty message, which stays valid after the frame is released. It allocates
// nothing for a plain verdict of one limit.
func (f *Frame) CopyVerdict(out *weirv1.CheckResponse, i int) {
	r, v := &f.Batch.Requests[i], &f.Batch.Verdicts[i]
	if e := v.Err; e != nil {
		out.Error = &weirv1.ItemError{Code: int32(e.Code), Message: e.Message, Field: e.Field, Reason: e.Reason}
		return
	}
	out.Allowed, out.Reason, out.By = v.Allowed, weirv1.Reason(v.Reason), v.By
	out.Degraded, out.DegradedReason = v.Degraded != 0, weirv1.DegradedReason(v.Degraded)
	out.Borrowed, out.PathReadings, out.Repeated, out.Metered = v.Borrowed, v.PathReadings, v.Repeated, v.Metered
	out.Estimated = v.Estimated
	out.PolicyVersion, out.Wait = uint64(f.Batch.VersionOf(v)), seconds(v.Wait)
	for place := range v.Limits {
		s := &v.Limits[place]
		if place != v.Deciding {
			out.Others = append(out.Others, statusMessage(s, f.Batch.At))
			continue
		}
		out.Policy, out.LimitName, out.Algorithm = s.Policy.Name, s.Limit.Name, weirv1.Algorithm(s.Limit.Rule.Limit.Algorithm)
		out.Limit, out.Remaining, out.Permit = uint64(s.Status.Limit), uint64(s.Remaining), permitOf(s)
		out.Reset_, out.RetryAfter, out.Window = seconds(s.Reset), seconds(s.RetryAfter), s.Window(f.Batch.At).Seconds()
	}
	if v.BlockedFor != 0 {
		out.RetryAfter = seconds(v.BlockedFor)
	}
	if r.Reserve && (v.Allowed || r.Peek) {
		out.Reservation = v.AppendReservation(nil)
	}
	out.Turn = v.AppendTurn(nil)
	if response := v.Response(); response != nil {
		out.Response = responseMessage(response)
	}
	if v.Description != nil {
		out.Description = descriptionMessage(v.Description)
	}
}

// statusMessage converts a status as of at, by the limiter's clock.
func statusMessage(s *limiter.LimitStatus, at int64) *weirv1.LimitStatus {
	return &weirv1.LimitStatus{
		Allowed: s.Allowed, Policy: s.Policy.Name, LimitName: s.Limit.Name, Algorithm: weirv1.Algorithm(s.Limit.Rule.Limit.Algorithm),
		Limit: uint64(s.Status.Limit), Remaining: uint64(s.Remaining), Permit: permitOf(s), Mode: weirv1.Mode(s.Mode()),
		Reset_: seconds(s.Reset), RetryAfter: seconds(s.RetryAfter), Wait: seconds(s.Wait), Window: s.Window(at).Seconds(),
		Degraded: s.Degraded != 0, DegradedReason: weirv1.DegradedReason(s.Degraded),
	}
}

func permitOf(s *limiter.LimitStatus) []byte {
	if !s.HasPermit() {
		return nil
	}
	return s.AppendPermit(nil)
}

func responseMessage(r *document.Response) *weirv1.Response {
	out := &weirv1.Response{Status: uint32(r.Status)}
	if r.Body != "" {
		out.ContentType, out.Body = r.ContentType, r.Body
	}
	if len(r.Headers) > 0 {
		out.Headers = make(map[string]string, len(r.Headers))
	}
	for _, h := range r.Headers {
		out.Headers[h.Name] = h.Value
	}
	return out
}

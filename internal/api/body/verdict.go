// Package body has the JSON of weir as Go types: the bodies of the HTTP API, which
// `weir … -o json` prints too.
//
// Each type is made from the message of the protocol that says the same. The HTTP server
// writes verdicts by hand, without these types, because it writes them for every check; a
// test in package httpapi compares the two. Pure: no I/O, clock or goroutine.
package body

import (
	"cmp"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Verdict is the answer to a check. The fields from Policy to Window are absent if no
// limit decided, except for the RetryAfter of a block that ends.
type Verdict struct {
	Allowed        bool      `json:"allowed"`
	Reason         string    `json:"reason"`
	Policy         string    `json:"policy,omitempty"`
	LimitName      string    `json:"limit_name,omitempty"`
	Algorithm      string    `json:"algorithm,omitempty"`
	Limit          *uint64   `json:"limit,omitempty"`
	Remaining      *uint64   `json:"remaining,omitempty"`
	Reset          *float64  `json:"reset,omitempty"`       // seconds
	RetryAfter     *float64  `json:"retry_after,omitempty"` // seconds, -1 for never
	Wait           *float64  `json:"wait,omitempty"`        // seconds
	Window         *float64  `json:"window,omitempty"`      // seconds in which limit hits come back
	Degraded       bool      `json:"degraded"`
	DegradedReason string    `json:"degraded_reason,omitempty"`
	PolicyVersion  uint64    `json:"policy_version"`
	Others         []Limit   `json:"others"`
	Permit         []byte    `json:"permit,omitempty"`
	Reservation    []byte    `json:"reservation,omitempty"`
	Turn           []byte    `json:"turn,omitempty"`
	Borrowed       bool      `json:"borrowed,omitempty"`
	Repeated       bool      `json:"repeated,omitempty"`
	PathReadings   bool      `json:"path_readings,omitempty"`
	Metered        bool      `json:"metered,omitempty"`
	Estimated      bool      `json:"estimated,omitempty"`
	By             string    `json:"by,omitempty"`       // what decided if no limit did
	Response       *Response `json:"response,omitempty"` // to be answered to a denied request
}

// A Response is what an HTTP server is to answer.
type Response struct {
	Status      uint32            `json:"status"`
	ContentType string            `json:"content_type,omitempty"`
	Body        string            `json:"body,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
}

// A Limit is what one limit says of a check.
type Limit struct {
	Allowed        bool    `json:"allowed"`
	Policy         string  `json:"policy"`
	LimitName      string  `json:"limit_name"`
	Algorithm      string  `json:"algorithm"`
	Limit          uint64  `json:"limit"`
	Remaining      uint64  `json:"remaining"`
	Reset          float64 `json:"reset"`       // seconds
	RetryAfter     float64 `json:"retry_after"` // seconds, -1 for never
	Wait           float64 `json:"wait"`        // seconds
	Window         float64 `json:"window"`      // seconds in which limit hits come back
	Degraded       bool    `json:"degraded,omitempty"`
	DegradedReason string  `json:"degraded_reason,omitempty"`
	Permit         []byte  `json:"permit,omitempty"`
	Mode           string  `json:"mode"`
}

// OfCheck returns the body of a verdict.
func OfCheck(r *weirv1.CheckResponse) Verdict {
	v := Verdict{
		Allowed: r.GetAllowed(), Reason: weirv1.Word(r.GetReason()),
		Degraded: r.GetDegraded(), DegradedReason: weirv1.Word(r.GetDegradedReason()),
		PolicyVersion: r.GetPolicyVersion(), Permit: r.GetPermit(), Reservation: r.GetReservation(), Others: make([]Limit, 0, len(r.GetOthers())),
	}
	if r.GetPolicy() != "" {
		v.Policy, v.LimitName, v.Algorithm = r.GetPolicy(), r.GetLimitName(), weirv1.Word(r.GetAlgorithm())
		v.Limit, v.Remaining = new(r.GetLimit()), new(r.GetRemaining())
		v.Reset, v.RetryAfter, v.Wait, v.Window = new(r.GetReset_()), new(r.GetRetryAfter()), new(r.GetWait()), new(r.GetWindow())
	}
	for _, o := range r.GetOthers() {
		v.Others = append(v.Others, OfLimit(o))
	}
	if r.GetRetryAfter() > 0 {
		v.RetryAfter = new(r.GetRetryAfter())
	}
	v.Turn = r.GetTurn()
	v.By, v.Borrowed, v.Repeated, v.Estimated = r.GetBy(), r.GetBorrowed(), r.GetRepeated(), r.GetEstimated()
	v.PathReadings, v.Metered = r.GetPathReadings(), r.GetMetered()
	if a := r.GetResponse(); a != nil {
		v.Response = &Response{cmp.Or(a.GetStatus(), 429), a.GetContentType(), a.GetBody(), a.GetHeaders()}
	}
	return v
}

// OfLimit returns the body of one limit's status.
func OfLimit(l *weirv1.LimitStatus) Limit {
	return Limit{
		Allowed: l.GetAllowed(), Policy: l.GetPolicy(), LimitName: l.GetLimitName(), Algorithm: weirv1.Word(l.GetAlgorithm()),
		Limit: l.GetLimit(), Remaining: l.GetRemaining(), Reset: l.GetReset_(), RetryAfter: l.GetRetryAfter(), Wait: l.GetWait(), Window: l.GetWindow(),
		Degraded: l.GetDegraded(), DegradedReason: weirv1.Word(l.GetDegradedReason()), Permit: l.GetPermit(), Mode: weirv1.Word(l.GetMode()),
	}
}

package httpverdict

import (
	"encoding/json"
	"fmt"
)

// Problem types of draft-ietf-httpapi-ratelimit-headers.
const (
	typeQuota    = "https://iana.org/assignments/http-problem-types#quota-exceeded"
	typeCapacity = "https://iana.org/assignments/http-problem-types#temporary-reduced-capacity"
)

// ContentType is that of [Verdict.Problem].
const ContentType = "application/problem+json"

// Statuses of denials.
const (
	statusDenied      = 429 // Too Many Requests
	statusUnavailable = 503 // Service Unavailable
)

// A problem is a body as RFC 9457 has it.
type problem struct {
	Type     string   `json:"type"`
	Title    string   `json:"title"`
	Status   int      `json:"status"`
	Detail   string   `json:"detail"`
	Violated []string `json:"violated-policies,omitempty"`
	// Error repeats Detail where the clients of OpenAI and Anthropic look for it.
	Error struct {
		Message string `json:"message"`
	} `json:"error"`
}

// Status returns the status of a denial: that of Response, 429, or 503
// if no node may decide. Of an allowed request it is 200.
func (v *Verdict) Status() int {
	switch {
	case v.Allowed:
		return 200
	case v.Unavailable:
		return statusUnavailable
	case v.Response != nil && v.Response.Status != 0:
		return v.Response.Status
	}
	return statusDenied
}

// StatusMalformed is that of a request of which a part cannot be told apart from others.
const StatusMalformed = 400 // Bad Request

// Malformed returns the body of an answer to a request of which a part, as "path", cannot be
// told apart from others.
func Malformed(status int, part string) []byte {
	return problem{Type: "about:blank", Title: "Bad request", Status: status,
		Detail: "the " + part + " of the request is malformed or there twice: it cannot be told apart from others"}.text()
}

// Refusal returns the body of a response to a request that is refused for a cause, such as "the path has a dot segment".
func Refusal(status int, cause string) []byte {
	return problem{Type: "about:blank", Title: "Bad request", Status: status, Detail: cause}.text()
}

// Body returns the body of a denial with a status, which is mostly that of Status, and its
// type: that of Response, or a problem document.
func (v *Verdict) Body(status int) (contentType string, body []byte) {
	if v.Response != nil && v.Response.Body != "" && !v.Unavailable {
		return v.Response.ContentType, []byte(v.Response.Body)
	}
	return ContentType, v.Problem(status)
}

// Problem returns the problem document of a denial with a status, which is mostly that of Status.
func (v *Verdict) Problem(status int) []byte {
	p := problem{Type: typeQuota, Title: "Too many requests", Status: status}
	for i := range v.Limits[:min(len(v.Limits), maxLimits)] {
		if l := &v.Limits[i]; !l.Allowed {
			p.Violated = append(p.Violated, v.name(i))
		}
	}
	switch {
	case v.Unavailable:
		p = problem{Type: typeCapacity, Title: "Temporarily reduced capacity", Status: status,
			Detail: "the request cannot be counted at the moment, and its policy admits nothing uncounted"}
	case (len(v.Limits) == 0 || v.Limits[0].Most == 0) && v.RetryAfter() > 0:
		p.Detail = "requests like this one are not admitted at present: try again in " + waitInWords(v.RetryAfter())
	case len(v.Limits) == 0 || v.Limits[0].Most == 0:
		p.Detail = "requests like this one are not admitted: it will not help to repeat it"
	case v.Limits[0].RetryAfter < 0 && v.Limits[0].Algorithm == "fixed_window" && v.Limits[0].Window == 0:
		p.Detail = fmt.Sprintf("the prepaid balance has %d left, less than this request needs: add credit", v.Limits[0].Remaining)
	case v.Limits[0].RetryAfter < 0:
		p.Detail = fmt.Sprintf("the limit admits %d at once, less than this request needs: it will not help to repeat it",
			v.Limits[0].Most)
	default:
		p.Detail = fmt.Sprintf("the limit of %s is reached: try again in %s", v.Limits[0].inWords(), waitInWords(v.RetryAfter()))
	}
	return p.text()
}

func (p problem) text() []byte {
	p.Error.Message = p.Detail
	body, err := json.Marshal(p)
	if err != nil {
		panic("httpverdict: texts and numbers have no JSON: " + err.Error())
	}
	return append(body, '\n')
}

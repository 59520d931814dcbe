package problem

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/limiter"
)

// RetryAfter is the Retry-After header, in seconds, of a node that starts, is overloaded or has
// no quorum.
const RetryAfter = "1"

// A document is an error over HTTP, as defined by RFC 9457.
type document struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
	Field  string `json:"field,omitempty"`
	Reason string `json:"reason,omitempty"`
}

var httpStatus = map[limiter.Code]int{
	limiter.InvalidArgument: http.StatusBadRequest, limiter.DeadlineExceeded: http.StatusGatewayTimeout,
	limiter.NotFound: http.StatusNotFound, TooLarge: http.StatusRequestEntityTooLarge, Stale: http.StatusConflict,
	unimplemented: http.StatusNotImplemented, limiter.Internal: http.StatusInternalServerError,
	limiter.Shed: http.StatusServiceUnavailable, Conflict: http.StatusConflict,
	limiter.Unauthenticated: http.StatusUnauthorized, limiter.PermissionDenied: http.StatusForbidden,
}

// Write answers an HTTP request with an error.
func Write(w http.ResponseWriter, e *limiter.Error) {
	if problems := e.Problems; len(problems) > 0 {
		more := map[string]any{"problems": problems}
		if e.Reason != "" {
			more["reason"] = e.Reason
		}
		WriteWith(w, &limiter.Error{Code: e.Code, Message: e.Message, Field: e.Field}, more)
		return
	}
	write(w, document{Status: HTTPStatus(e), Detail: e.Message, Field: e.Field, Reason: e.Reason})
}

// HTTPStatus returns the status of the answer to a request that ends in an error.
func HTTPStatus(e *limiter.Error) int {
	return cmp.Or(httpStatus[e.Code], http.StatusInternalServerError)
}

// WriteWith answers an HTTP request with an error and the members of v, a struct, beside it.
func WriteWith(w http.ResponseWriter, e *limiter.Error, v any) {
	status := httpStatus[e.Code]
	more, err := json.Marshal(v)
	all := map[string]any{}
	if err == nil {
		err = json.Unmarshal(more, &all)
	}
	if err != nil || status == 0 {
		Write(w, e)
		return
	}
	all["type"], all["title"], all["status"], all["detail"] = "about:blank", http.StatusText(status), status, e.Message
	if e.Field != "" {
		all["field"] = e.Field
	}
	WriteJSON(w, status, "application/problem+json", all)
}

// WriteStatus answers an HTTP request with a status that no error of the limiter has. field
// names what was wrong and may be empty.
func WriteStatus(w http.ResponseWriter, status int, detail, field string) {
	write(w, document{Status: status, Detail: detail, Field: field})
}

func write(w http.ResponseWriter, d document) {
	noverdict.Report(w, strings.TrimPrefix(d.Field+": "+d.Detail, ": "))
	d.Type, d.Title = "about:blank", http.StatusText(d.Status)
	if d.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", RetryAfter)
	}
	if d.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="weir"`)
	}
	WriteJSON(w, d.Status, "application/problem+json", d)
}

// WriteJSON answers an HTTP request with v as JSON.
func WriteJSON(w http.ResponseWriter, status int, contentType string, v any) {
	body, err := json.Marshal(v)
	if err != nil { // v is of a type that has no JSON
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // an error means that the client has disconnected
}

// ReadJSON reads a body of one JSON object. Fields that v lacks, and fields given twice, are an error.
func ReadJSON(w http.ResponseWriter, r *http.Request, limit int64, v any) *limiter.Error {
	raw, bad := ReadBody(w, r, limit, nil)
	if bad != nil {
		return bad
	}
	if err := strictjson.Decode(raw, v); err != nil {
		return &limiter.Error{Code: limiter.InvalidArgument, Message: "the body is no JSON of this request: " + err.Error()}
	}
	return nil
}

// ReadBody reads the body of an HTTP request, of at most limit bytes, and appends it to b.
func ReadBody(w http.ResponseWriter, r *http.Request, limit int64, b []byte) ([]byte, *limiter.Error) {
	body := http.MaxBytesReader(w, r.Body, limit)
	for {
		if len(b) == cap(b) {
			b = append(b, 0)[:len(b)]
		}
		n, err := body.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		switch {
		case err == nil:
		case errors.Is(err, io.EOF):
			return b, nil
		default:
			if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
				return b, &limiter.Error{Code: TooLarge, Message: fmt.Sprintf("the body is larger than %d bytes, the most that is accepted here", limit)}
			}
			return b, &limiter.Error{Code: limiter.InvalidArgument, Message: "the body could not be read to its end: " + err.Error()}
		}
	}
}

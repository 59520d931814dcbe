package httpapi

import (
	"net/http"
	"sync"

	"github.com/weir-io/weir/internal/api/admission"
)

// A checkWriter is the writer of a route by which callers ask for verdicts. Package problem tells it of each error.
type checkWriter struct {
	http.ResponseWriter
	request *http.Request
	route   string
}

var checkWriters = sync.Pool{New: func() any { return new(checkWriter) }}

// Unwrap returns the writer beneath, as [http.ResponseController] needs it.
func (w *checkWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// NoVerdict records that the request, or a part of it, gets no verdict.
func (w *checkWriter) NoVerdict(reason string) {
	admission.OfHTTP(w.request).NoVerdict(w.route, reason)
}

// recordingErrors returns a handler that records which callers get an error from next.
func recordingErrors(route string, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		recording := checkWriters.Get().(*checkWriter)
		*recording = checkWriter{w, r, route}
		next(recording, r)
		*recording = checkWriter{}
		checkWriters.Put(recording)
	}
}

// recordUnrouted records a request that reaches no handler, if it may be meant as a check. Health checks and browsers send
// other methods.
func recordUnrouted(r *http.Request, reason string) {
	if r.Method == http.MethodPost || r.URL.Query().Has("domain") {
		admission.OfHTTP(r).NoVerdict("HTTP", reason)
	}
}

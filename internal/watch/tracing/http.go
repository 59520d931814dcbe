package tracing

import (
	"net/http"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
)

// Route returns a handler whose requests are traced. path is the pattern of the route: the path of a request may
// name a client. The nil Tracer returns next.
func (t *Tracer) Route(method, path string, next http.HandlerFunc) http.HandlerFunc {
	if t == nil {
		return next
	}
	name := method + " " + path
	return func(w http.ResponseWriter, r *http.Request) {
		parent := only(r.Header["Traceparent"])
		if !t.wanted(parent) {
			next(w, r)
			return
		}
		ctx, span := t.begin(r.Context(), name, parent, r.Header["Tracestate"])
		if span == nil {
			next(w, r)
			return
		}
		answer := &statusWriter{ResponseWriter: w, status: http.StatusOK}
		next(answer, r.WithContext(ctx))
		span.SetAttributes(
			attribute.String("http.request.method", method), attribute.String("http.route", path),
			attribute.Int("http.response.status_code", answer.status),
		)
		if answer.status >= http.StatusInternalServerError {
			span.SetStatus(codes.Error, "")
		}
		span.End()
	}
}

// A statusWriter notes the status of an answer.
type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets event streams flush and set deadlines.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

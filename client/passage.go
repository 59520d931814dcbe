package client

import (
	"context"
	"net/http"
	"reflect"
	"slices"
	"sync/atomic"
)

// A passage records that a request has entered a limiter, which is a middleware or an interceptor. It is stored in the
// request's context, with the limiter as its key. It lets the request enter that limiter once more without counting.
// That entry has a passage too, so nested routers count a request once, while n calls from a handler take n hits.
type passage struct {
	request Request
	// requestHeader and responseHeader identify an HTTP request and its response. They are nil in interceptors.
	requestHeader, responseHeader http.Header
	// handlers lists the limited handlers that the request has entered since it was counted. It is nil in interceptors.
	handlers []*http.Handler
	// verdict is set before the request goes on. It stays nil if no node has answered.
	verdict *Verdict
	// closed is set once the request has entered the limiter again, or has left it.
	closed atomic.Bool
}

// passageOf returns the innermost passage through a limiter, or nil.
func passageOf(ctx context.Context, limiter any) *passage {
	p, _ := ctx.Value(limiter).(*passage)
	return p
}

// continues reports whether outer has admitted the same check for other handlers, and is still open. In that case it
// closes outer.
func (p *passage) continues(outer *passage) bool {
	admitted := outer.verdict == nil || outer.verdict.Allowed
	recursive := slices.ContainsFunc(p.handlers, func(h *http.Handler) bool { return slices.Contains(outer.handlers, h) })
	return admitted && !recursive && reflect.DeepEqual(p.request, outer.request) && !outer.closed.Swap(true)
}

// inherit gives p the verdict of outer, and returns a context with p and that verdict.
func (p *passage) inherit(ctx context.Context, limiter any, outer *passage) context.Context {
	p.verdict, p.handlers = outer.verdict, slices.Concat(outer.handlers, p.handlers)
	if p.verdict != nil {
		ctx = context.WithValue(ctx, verdictKey{}, *p.verdict)
	}
	return context.WithValue(ctx, limiter, p)
}

// close makes later entries count. Frameworks such as gin keep a context after the middleware that made it has
// returned. p may be nil.
func (p *passage) close() {
	if p != nil {
		p.closed.Store(true)
	}
}

// sameExchange reports whether two passages belong to one HTTP request, and not to a request and its subrequest.
// A middleware that counts by the response also needs both to have the same response.
func (m *middleware) sameExchange(a, b *passage) bool {
	if sameMap(a.responseHeader, b.responseHeader) {
		return true
	}
	return !m.opts.byResponse() && sameMap(a.requestHeader, b.requestHeader)
}

func sameMap(a, b http.Header) bool {
	return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer()
}

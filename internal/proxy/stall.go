package proxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"time"
)

// A stallGuard gives a deadline to each read of a request's body and each write of its answer. The server's own
// timeouts bound whole requests, and would end long streams. Time spent waiting for the service does not count.
type stallGuard struct {
	http.ResponseWriter
	control *http.ResponseController
	timeout time.Duration
	gone    <-chan struct{}    // closed when the client has left
	cancel  context.CancelFunc // of the request
	drains  bool               // the server reads what the handler leaves of the body, as for HTTP/1

	mu    sync.Mutex
	ended bool // guarded by mu; the transport may still read the body then, but control must not be used
}

// guardStalls returns the writer and the request to go on with. Call [stallGuard.end] before the handler returns.
func guardStalls(w http.ResponseWriter, r *http.Request, timeout time.Duration) (*stallGuard, *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	g := &stallGuard{
		ResponseWriter: w, control: http.NewResponseController(w), timeout: timeout, gone: r.Context().Done(), cancel: cancel,
	}
	r = r.WithContext(ctx)
	if r.ContentLength != 0 {
		r.Body, g.drains = guardedBody{r.Body, g}, r.ProtoMajor == 1
	}
	if g.drains { // the body of a denied request is read before the denial is sent
		g.set(g.control.SetReadDeadline, time.Now().Add(timeout))
	}
	return g, r
}

// set sets a deadline, unless the request has ended.
func (g *stallGuard) set(deadline func(time.Time) error, at time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.ended {
		_ = deadline(at) // fails if the connection is closed, or if a wrapper hides the server's writer
	}
}

// arm sets a deadline, and returns the function that takes it away.
func (g *stallGuard) arm(deadline func(time.Time) error) (disarm func()) {
	g.set(deadline, time.Now().Add(g.timeout))
	return func() { g.set(deadline, time.Time{}) }
}

// end bounds what the server reads and writes after the handler has returned.
func (g *stallGuard) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer g.cancel()
	g.ended = true
	select {
	case <-g.gone: // also after an interrupted read of HTTP/1
		if !g.drains {
			return // a deadline would keep a closed stream of HTTP/2 in memory
		}
	default:
	}
	at := time.Now().Add(g.timeout)
	if g.drains {
		_ = g.control.SetReadDeadline(at) // as in set
	}
	_ = g.control.SetWriteDeadline(at)
}

// WriteHeader sends the head of an answer. That of an interim answer is written at once.
func (g *stallGuard) WriteHeader(status int) {
	if status < http.StatusOK {
		defer g.arm(g.control.SetWriteDeadline)()
	}
	g.ResponseWriter.WriteHeader(status)
}

// Write sends a part of the body.
func (g *stallGuard) Write(b []byte) (int, error) {
	defer g.arm(g.control.SetWriteDeadline)()
	return g.ResponseWriter.Write(b)
}

// FlushError sends what is buffered.
func (g *stallGuard) FlushError() error {
	defer g.arm(g.control.SetWriteDeadline)()
	return g.control.Flush()
}

// Unwrap lets http.ResponseController reach the server's writer.
func (g *stallGuard) Unwrap() http.ResponseWriter { return g.ResponseWriter }

// A guardedBody is the body of a request under a stallGuard.
type guardedBody struct {
	io.ReadCloser
	guard *stallGuard
}

// withoutStallGuard returns a body for which the caller sets the read deadline. Its guard, if it has one, sets none
// from then on.
func withoutStallGuard(body io.ReadCloser) io.ReadCloser {
	guarded, ok := body.(guardedBody)
	if !ok {
		return body
	}
	guarded.guard.drains = false
	return guarded.ReadCloser
}

func (b guardedBody) Read(p []byte) (int, error) {
	disarm := b.guard.arm(b.guard.control.SetReadDeadline)
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		b.guard.cancel() // the client is at fault, and not the service
	} else {
		disarm()
	}
	return n, err
}

// Close closes the body, for which the server may read the rest of it.
func (b guardedBody) Close() error {
	if b.guard.drains {
		defer b.guard.arm(b.guard.control.SetReadDeadline)()
	}
	return b.ReadCloser.Close()
}

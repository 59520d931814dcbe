package fastpath

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"time"
)

// watchDelay is how long a handler waits before its connection is watched. Most waits for a turn end sooner.
const watchDelay = 5 * time.Millisecond

// A connContext is the context of all requests of a connection, and ends with that. To notice a disconnect takes a
// goroutine and a read, so the connection is watched only while a handler waits for something.
type connContext struct {
	context.Context
	cancel context.CancelFunc
	conn   *conn
	// watched gets a token when watch ends.
	watched chan struct{}
	// kept belongs to the handlers. See [Kept].
	kept any

	// mu guards the remaining fields.
	mu sync.Mutex
	// handling is true between begin and end.
	handling bool
	// timer starts watch. It is nil unless Done was called since begin.
	timer *time.Timer
}

func newConnContext(base context.Context, c *conn) *connContext {
	ctx, cancel := context.WithCancel(base)
	return &connContext{Context: ctx, cancel: cancel, conn: c, watched: make(chan struct{}, 1)}
}

// Kept returns a place in which a handler can keep something for the next request of the same connection. It returns nil
// unless the request has the context that the fast path gave it. Such requests come one at a time, share that context, and
// may be changed by their handlers.
func Kept(r *http.Request) *any {
	if x, ok := r.Context().(*connContext); ok {
		return &x.kept
	}
	return nil
}

// Done returns the channel that is closed when the context ends.
func (x *connContext) Done() <-chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.handling && x.timer == nil {
		x.timer = time.AfterFunc(watchDelay, x.watch)
	}
	return x.Context.Done()
}

// watch cancels the context if the connection ends before the client sends anything more.
func (x *connContext) watch() {
	x.mu.Lock()
	if x.handling { // otherwise end sets the deadline
		x.conn.resumeReads()
	}
	x.mu.Unlock()
	err := x.conn.read()
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, io.ErrShortBuffer) {
		x.cancel()
	}
	x.watched <- struct{}{}
}

// begin allows watch to read the connection.
func (x *connContext) begin() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.handling = true
}

// end takes the connection back from watch.
func (x *connContext) end() {
	x.mu.Lock()
	timer := x.timer
	x.handling, x.timer = false, nil
	x.mu.Unlock()
	if timer != nil && !timer.Stop() {
		x.conn.setReadDeadline(time.Unix(1, 0))
		<-x.watched
		x.conn.renewDeadlines(time.Now())
	}
}

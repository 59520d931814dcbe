package fastpath

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"
)

// watchDelay is how long a handler waits before its connection is watched. Most forwarded checks are answered sooner.
const watchDelay = 5 * time.Millisecond

// A requestContext ends when its request is answered or its client disconnects. To notice a disconnect takes a goroutine
// and a read, so the connection is watched only if the handler waits for something.
type requestContext struct {
	context.Context
	cancel context.CancelFunc
	conn   *conn

	// arming is used up by the first of Done and end.
	arming sync.Once
	// timer starts watch. It is nil unless Done was called before end.
	timer *time.Timer
	// watching counts the pending or running watch.
	watching sync.WaitGroup
}

func newRequestContext(c *conn) *requestContext {
	ctx, cancel := context.WithCancel(c.base)
	return &requestContext{Context: ctx, cancel: cancel, conn: c}
}

// Done returns the channel that is closed when the context ends.
func (x *requestContext) Done() <-chan struct{} {
	x.arming.Do(func() {
		x.watching.Add(1)
		x.timer = time.AfterFunc(watchDelay, x.watch)
	})
	return x.Context.Done()
}

// watch cancels the context if the connection ends before the client sends anything more.
func (x *requestContext) watch() {
	defer x.watching.Done()
	err := x.conn.read()
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, io.ErrShortBuffer) {
		x.cancel()
	}
}

// end cancels the context, and takes the connection back from watch.
func (x *requestContext) end() {
	x.cancel()
	x.arming.Do(func() {})
	if x.timer != nil && !x.timer.Stop() {
		x.conn.setReadDeadline(time.Unix(1, 0))
		x.watching.Wait()
		x.conn.renewDeadlines(time.Now())
	}
}

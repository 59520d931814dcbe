package fastpath

import (
	"time"

	"github.com/weir-io/weir/internal/base/socket"
)

// A read right after an answer nearly always finds nothing, because the client waits for that answer. A busy connection
// skips this system call and waits for the next request at once. That wait may miss a request or the client's close if
// it came before the answer, so its deadline is short, and a read follows it.
const (
	// longestWait bounds a wait without a read. It is the longest delay of a request that was missed.
	longestWait = 10 * time.Millisecond
	// readsBeforeSkip is how many answers are followed by a read: at first, after a wait that timed out, and after a
	// pipelined request.
	readsBeforeSkip = 100
)

// A sender has what a connection needs to skip the read after an answer.
type sender struct {
	// waiter is nil if the connection cannot wait without a read.
	waiter socket.Waiter
	// flush sends the connection's answer.
	flush func() error
	// reads is how many more answers are followed by a read.
	reads int
	// deadline is the connection's read deadline while that is the short one of a wait, and zero otherwise.
	deadline time.Time
}

func newSender(c *conn) sender {
	lowest := c.raw
	if c.pooled != nil {
		lowest = c.pooled.Conn
	}
	waiter, _ := lowest.(socket.Waiter)
	return sender{waiter: waiter, flush: c.answer.send, reads: readsBeforeSkip}
}

// shortened reports whether the connection's read deadline is that of a wait.
func (s *sender) shortened() bool { return !s.deadline.IsZero() }

// send sends the finished answer. It may then wait for the next request, for at most longestWait.
func (c *conn) send() error {
	s := &c.sender
	if pipelined := len(c.in) > 0; pipelined {
		c.resumeReads()
	}
	if s.reads > 0 || s.waiter == nil || c.answer.last {
		s.reads = max(s.reads-1, 0)
		return s.flush()
	}
	// Moving the deadline for each request would cost half of what the skipped read saves.
	if !s.shortened() || time.Until(s.deadline) < longestWait/2 {
		s.deadline = time.Now().Add(longestWait)
		_ = c.raw.SetReadDeadline(s.deadline) // if it is closed, the write says so
	}
	timedOut, err := s.waiter.WaitAfter(s.flush)
	if timedOut { // the next read need not time out too, since TLS may have buffered the request
		c.resumeReads()
	}
	return err
}

// resumeReads has the next answers followed by a read, and gives the connection its idle timeout back.
func (c *conn) resumeReads() {
	s := &c.sender
	s.reads = readsBeforeSkip
	if s.shortened() {
		s.deadline = time.Time{}
		_ = c.raw.SetReadDeadline(c.renewed.Add(c.server.standard.IdleTimeout)) // if it is closed, the next read says so
	}
}

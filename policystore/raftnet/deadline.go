package raftnet

import "time"

const (
	piece    = 64 << 10  // bytes that are written under one deadline
	buffered = 8 << 20   // bytes that may still be in the buffers of the network when a write returns
	slowest  = 512 << 10 // bytes a second at which they arrive and are stored, at least
)

// SetDeadline begins a message: raft calls it before each.
func (c *stream) SetDeadline(t time.Time) error {
	c.deadline, c.timeout, c.written = t, time.Until(t), 0
	return c.Conn.SetDeadline(t)
}

// Write writes a part of a message. After each piece the message has its whole timeout again, and the time
// that its buffered bytes need. So a slow link carries a message of any size, and a dead one is given up.
func (c *stream) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var wrote int
		wrote, err = c.Conn.Write(b[n:min(n+piece, len(b))])
		n, c.written = n+wrote, min(c.written+wrote, buffered)
		if err == nil && c.written >= piece && !c.deadline.IsZero() {
			c.deadline = time.Now().Add(c.timeout + time.Duration(c.written)*time.Second/slowest)
			err = c.Conn.SetDeadline(c.deadline)
		}
	}
	return n, err
}

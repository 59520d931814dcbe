// Package sse writes server-sent events to one reader. A reader that does not read holds up its own handler
// alone, and only until a deadline.
package sse

import (
	"bytes"
	"context"
	"net/http"
	"sync"
	"time"
)

// writeTime is how long a reader may take for one write.
const writeTime = 30 * time.Second

// lastTime is what remains of that once the stream's context has ended.
const lastTime = 200 * time.Millisecond

// A Writer is one stream. It is used by the goroutine of its handler.
type Writer struct {
	w       http.ResponseWriter
	control *http.ResponseController
	pending []byte
	stop    func() bool

	mu    sync.Mutex
	ended bool // guarded by mu: the deadline stays as it is
}

// Open answers a request with a stream, which [Writer.Flush] begins. A write that hangs fails soon after ctx
// ends. The handler calls [Writer.Close] before it returns.
func Open(ctx context.Context, w http.ResponseWriter) *Writer {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would hold events back
	s := &Writer{w: w, control: http.NewResponseController(w), pending: []byte("retry: 1000\n\n")}
	s.stop = context.AfterFunc(ctx, func() { s.allow(lastTime, true) })
	return s
}

// allow sets the deadline of writes, unless the last one was set.
func (s *Writer) allow(d time.Duration, last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		_ = s.control.SetWriteDeadline(time.Now().Add(d)) // it fails if the connection is gone, and so does the write
		s.ended = last
	}
}

// Add adds an event to those that Flush sends. id may be empty; it and name have no line ends.
func (s *Writer) Add(id, name string, data []byte) {
	if id != "" {
		s.pending = appendField(s.pending, "id: ", id)
	}
	s.pending = appendField(s.pending, "event: ", name)
	if bytes.ContainsRune(data, '\r') {
		data = bytes.ReplaceAll(data, []byte("\r"), nil)
	}
	for line := range bytes.SplitSeq(data, []byte("\n")) {
		s.pending = appendField(s.pending, "data: ", line)
	}
	s.pending = append(s.pending, '\n')
}

func appendField[T string | []byte](b []byte, start string, value T) []byte {
	return append(append(append(b, start...), value...), '\n')
}

// Pending returns the bytes that Flush would send.
func (s *Writer) Pending() int { return len(s.pending) }

// Flush sends the events that were added, or else a comment, which keeps proxies from closing the connection.
func (s *Writer) Flush() error {
	if len(s.pending) == 0 {
		s.pending = append(s.pending, ":\n\n"...)
	}
	s.allow(writeTime, false)
	_, err := s.w.Write(s.pending)
	if s.pending = s.pending[:0]; err != nil {
		return err
	}
	return s.control.Flush()
}

// Close lets go of the connection.
func (s *Writer) Close() {
	s.stop()
	s.allow(lastTime, true)
}

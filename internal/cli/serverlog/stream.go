package serverlog

import (
	"io"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/file/jsonlog"
)

const (
	queueMemory = 512 << 10 // bytes; half of them wait while the other half is written
	writeWait   = 10 * time.Millisecond
)

// A Stream is a writer behind a queue.
type Stream struct {
	queue  *jsonlog.Log
	target *target
}

func newStream(w io.Writer, dropped jsonlog.Counter, droppedLine func(int64) []byte) *Stream {
	if _, isFile := w.(*os.File); isFile {
		jsonlog.SurviveBrokenPipes()
	}
	t := &target{w: w}
	cfg := jsonlog.Config{Memory: queueMemory, Dropped: dropped, DroppedLine: droppedLine, Logger: slog.New(slog.DiscardHandler)}
	return &Stream{queue: jsonlog.New(t, cfg), target: t}
}

// Write queues whole lines, and never fails. Unless the reader is behind, it waits briefly until they are written. A panic
// or a signal that ends the process then loses no line.
func (s *Stream) Write(lines []byte) (int, error) {
	written, behind := s.target.written.Next(), s.target.writing.Load()
	s.queue.Put(lines, true)
	if !behind {
		select {
		case <-written:
		case <-time.After(writeWait):
		}
	}
	return len(lines), nil
}

// A target is a writer that shows the state of its writes.
type target struct {
	w               io.Writer
	writing, failed atomic.Bool
	written         broadcast.Broadcast
}

// Write implements [io.Writer].
func (t *target) Write(lines []byte) (int, error) {
	t.writing.Store(true)
	n, err := t.w.Write(lines)
	t.failed.Store(err != nil)
	t.writing.Store(false)
	t.written.Send()
	return n, err
}

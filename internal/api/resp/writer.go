package resp

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/security/certs"
)

const (
	// maxUnread is how many bytes of answers wait for a client before it is no longer read.
	maxUnread = 1 << 20
	// writePatience is how long a connection waits for its client to read before it reads on itself:
	// clients may send a whole pipeline before they read the first answer.
	writePatience = 20 * time.Millisecond
	// writeChunk is how many bytes a client must take within admission.AnswerTimeout.
	writeChunk = 64 << 10
)

// A writer sends answers. While the client does not read, it keeps them and has a goroutine send
// them.
type writer struct {
	conn net.Conn
	wg   sync.WaitGroup // of drain

	mu      sync.Mutex
	changed *sync.Cond     // told when less waits, or err is set
	unread  []byte         // guarded by mu: what drain sends next
	waiting int            // guarded by mu: bytes that are not sent, those of unread and what drain sends now
	hold    admission.Hold // guarded by mu: of as many bytes
	active  bool           // guarded by mu: drain runs
	err     error          // guarded by mu: of drain
}

// write sends b or keeps a copy of it. It blocks while too much waits for the client.
func (w *writer) write(b []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.active && w.err == nil {
		// TLS cannot go on after a write that has timed out, so drain sends all of its answers.
		if _, secure := w.conn.(*certs.Conn); !secure {
			_ = w.conn.SetWriteDeadline(time.Now().Add(writePatience))
			n, err := w.conn.Write(b)
			if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
				return err
			}
			b = b[n:]
		}
		w.active = true
		w.wg.Go(w.drain)
	}
	for w.err == nil {
		if w.waiting == 0 {
			w.hold.Resize(int64(len(b)))
			break
		}
		if w.waiting+len(b) <= maxUnread && w.hold.Grow(int64(len(b))) {
			break
		}
		w.changed.Wait()
	}
	w.waiting += len(b)
	w.unread = append(w.unread, b...)
	return w.err
}

// drain sends what waits until nothing does.
func (w *writer) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.err == nil && w.waiting > 0 {
		b := w.unread
		w.unread = nil
		for len(b) > 0 && w.err == nil {
			chunk := b[:min(len(b), writeChunk)]
			w.mu.Unlock()
			_ = w.conn.SetWriteDeadline(time.Now().Add(admission.AnswerTimeout))
			_, err := w.conn.Write(chunk)
			w.mu.Lock()
			b, w.err = b[len(chunk):], err
			w.waiting -= len(chunk)
			w.hold.Resize(int64(w.waiting))
			w.changed.Broadcast()
		}
	}
	w.active = false
}

// finish waits until all that was written is sent, or cannot be, and frees the memory.
func (w *writer) finish() {
	w.wg.Wait()
	w.hold.Release()
}

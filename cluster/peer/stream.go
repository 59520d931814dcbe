package peer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/wire"
)

const (
	writeTime  = 5 * time.Second // for one write; a node that does not read so long is gone
	readBuffer = 32 << 10        // bytes
)

// A Stream carries messages of package wire between two nodes. It has a connection of its own,
// because gRPC's overhead for a small message exceeds the cost of deciding it. Each message is
// prefixed with its length in four bytes.
//
// One goroutine may receive while others send.
type Stream struct {
	Process event.Process // at the other end
	conn    net.Conn
	in      *bufio.Reader
	message []byte // the newest

	mu  sync.Mutex
	out []byte // guarded by mu; memory of what is written
}

func newStream(c net.Conn, at event.Process) *Stream {
	return &Stream{Process: at, conn: c, in: bufio.NewReaderSize(c, readBuffer)}
}

// ErrTooLarge is wrapped by the error for a message above [wire.MaxBytes]. The stream cannot go on.
var ErrTooLarge = errors.New("the message is too large")

// Receive returns the next message. It is valid until the next call.
func (s *Stream) Receive() ([]byte, error) {
	head, err := s.in.Peek(4)
	if err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(head))
	if size > wire.MaxBytes {
		return nil, fmt.Errorf("%w: %d bytes, at most %d are allowed", ErrTooLarge, size, wire.MaxBytes)
	}
	if _, err := s.in.Discard(4); err != nil {
		return nil, err
	}
	s.message = slices.Grow(s.message[:0], size)[:size]
	if _, err := io.ReadFull(s.in, s.message); err != nil {
		return nil, err
	}
	return s.message, nil
}

// Send sends messages, all in one write.
func (s *Stream) Send(messages ...[]byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out = s.out[:0]
	for _, m := range messages {
		s.out = append(binary.BigEndian.AppendUint32(s.out, uint32(len(m))), m...)
	}
	if err := s.conn.SetWriteDeadline(time.Now().Add(writeTime)); err != nil {
		return err
	}
	_, err := s.conn.Write(s.out)
	return err
}

// Close ends the stream at both ends. It may be called again, and concurrently with other methods.
func (s *Stream) Close() { _ = s.conn.Close() } // what is lost was not answered, and both ends know it

// streams are the open streams that other nodes began.
type streams struct {
	mu     sync.Mutex
	open   map[*Stream]struct{} // guarded by mu
	closed bool                 // guarded by mu
	wg     sync.WaitGroup       // their handlers; added to under mu while !closed
}

// maxStreams bounds the streams that other nodes have open here.
const maxStreams = 4096

// begin runs handle for a stream, unless the streams are closed or too many.
func (s *streams) begin(stream *Stream, handle func(*Stream)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.open) >= maxStreams {
		return false
	}
	if s.open == nil {
		s.open = map[*Stream]struct{}{}
	}
	s.open[stream] = struct{}{}
	s.wg.Go(func() {
		defer func() {
			stream.Close()
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.open, stream)
		}()
		handle(stream)
	})
	return true
}

// close ends all streams and waits for their handlers.
func (s *streams) close() {
	s.mu.Lock()
	s.closed = true
	for stream := range s.open {
		stream.Close()
	}
	s.mu.Unlock()
	s.wg.Wait()
}

// ServeStreams runs handle for each stream that another node begins, in a goroutine of its own,
// until CloseStreams is called.
func (l *Listener) ServeStreams(handle func(*Stream)) {
	for {
		c, err := l.checks.Accept()
		if err != nil {
			return
		}
		if s := newStream(c, c.(*greeted).from); !l.streams.begin(s, handle) {
			s.Close()
		}
	}
}

// FinishStreams takes no more streams and waits until all have ended by themselves, or
// CloseStreams is called.
func (l *Listener) FinishStreams() {
	_ = l.checks.Close() // always nil
	l.streams.mu.Lock()
	l.streams.closed = true
	l.streams.mu.Unlock()
	l.streams.wg.Wait()
}

// CloseStreams ends the streams that other nodes began, and waits until their handlers have
// returned. It may be called again.
func (l *Listener) CloseStreams() {
	_ = l.checks.Close() // always nil
	l.streams.close()
}

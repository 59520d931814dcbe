package peer

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/cluster/event"
)

// openTimeout bounds how long a stream may take to open: it takes two round trips.
const openTimeout = 2*event.MaxRoundTrip + 200*time.Millisecond

// OpenStream opens a stream to a process of another node.
func (i *Identity) OpenStream(ctx context.Context, to event.Process, addr string) (*Stream, error) {
	c, err := i.dial(ctx, addr, to, forChecks)
	if err != nil {
		return nil, err
	}
	return newStream(c, to), nil
}

// A sender carries the frames of an outbox over a peer's stream, one stream after the
// other. It opens the first when there is something to send.
type sender struct {
	out    *outbox
	dial   func(ctx context.Context) (*Stream, error)
	log    *slog.Logger
	stream atomic.Pointer[Stream] // the newest; nil before the first

	handshake time.Duration // what TLS adds to openTimeout
	timer     *time.Timer   // of pause
}

// run sends until ctx ends. Items that are not answered by then are given up.
func (s *sender) run(ctx context.Context) {
	defer s.out.close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.out.wake:
		}
		s.connected(ctx)
	}
}

// cut closes the stream, so that the sender opens a new one.
func (s *sender) cut() {
	if stream := s.stream.Load(); stream != nil {
		stream.Close()
	}
}

// connected sends over one stream after the other as long as they open. A frame whose
// stream broke is sent once more under its number, by which the receiver knows whether it has
// decided it.
func (s *sender) connected(ctx context.Context) {
	var again [][]byte
	for ctx.Err() == nil {
		stream, err := s.open(ctx)
		if err != nil {
			s.log.Debug("stream to peer does not open", "err", err)
			s.out.giveUp()
			return
		}
		err = s.converse(ctx, stream, again)
		if ctx.Err() == nil {
			s.log.Debug("stream to peer broke", "err", err)
		}
		again = s.out.resend()
		if len(again) == 0 && s.out.size() == 0 {
			return
		}
	}
}

func (s *sender) open(ctx context.Context) (*Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout+s.handshake)
	defer cancel()
	stream, err := s.dial(ctx)
	if err != nil {
		return nil, fmt.Errorf("open a stream: %w", err)
	}
	s.stream.Store(stream)
	return stream, nil
}

// converse sends the frames of an earlier stream again and then what waits, until the stream
// breaks or ctx ends, and returns why. The stream is closed then, and no goroutine reads it.
func (s *sender) converse(ctx context.Context, stream *Stream, again [][]byte) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer context.AfterFunc(ctx, stream.Close)()
	read := make(chan struct{})
	go func() {
		defer close(read)
		cancel(s.read(stream))
	}()
	err := stream.Send(append([][]byte{s.out.mark()}, again...)...)
	s.out.use(stream)
	for idle := 0; err == nil && ctx.Err() == nil; {
		var wait time.Duration
		if wait, err = s.out.send(false); err != nil {
			break
		}
		if idle++; wait > 0 {
			idle = 0
		}
		s.pause(ctx, idle < looksIdle)
	}
	s.out.use(nil)
	cancel(err)
	stream.Close()
	<-read
	return context.Cause(ctx)
}

// looksIdle is how often the sender looks again with nothing to send, before it sleeps until it is
// woken.
const looksIdle = 50

// pause waits until the sender is woken. With again it waits no longer than lookEvery.
func (s *sender) pause(ctx context.Context, again bool) {
	if !again {
		select {
		case <-s.out.wake:
		case <-ctx.Done():
		}
		return
	}
	s.out.watch(true)
	defer s.out.watch(false)
	if s.timer == nil {
		s.timer = time.NewTimer(lookEvery)
	} else {
		s.timer.Reset(lookEvery)
	}
	defer s.timer.Stop()
	select {
	case <-s.out.wake:
	case <-s.timer.C:
	case <-ctx.Done():
	}
}

// read takes in answers until the stream ends, and returns why it did.
func (s *sender) read(stream *Stream) error {
	for {
		part, err := stream.Receive()
		if err != nil {
			return err
		}
		if err := s.out.answer(part); err != nil {
			return fmt.Errorf("read responses: %w", err)
		}
	}
}

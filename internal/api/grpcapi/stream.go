// Channels bound the batches of a stream: x/sync/semaphore allocates whenever a caller has to wait.

package grpcapi

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxInFlight is how many batches of one stream are decided or wait to be sent at a time. The
// next one is read only after that, so a client that does not read its answers cannot send more.
const maxInFlight = 16

// keptWorkers is how many goroutines a stream keeps to answer its batches, because a new one has to grow its stack.
// The Go client usually has at most two batches in flight.
const keptWorkers = 2

// A job is a batch that has been read and admitted.
type job struct {
	ctx   context.Context
	frame *codec.Frame
}

// A checkStream is one CheckStream call.
type checkStream struct {
	server   *Server
	stream   grpc.ServerStream
	admitted *admittedStream // nil if its batches skip the guard
	ctx      context.Context
	client   *admission.Client
	slots    chan struct{} // one for each batch in flight, and one for the reader
	stalled  chan struct{} // closed by patience

	mu       sync.Mutex
	ended    bool           // guarded by mu: no batch may begin
	inFlight sync.WaitGroup // batches; Add only while mu is held and ended is false

	// turn holds a token while an answer is encoded and sent, so at most one encoded answer of a
	// stream waits for gRPC to take it. Its holder may use patience and err.
	turn     chan struct{}
	patience *time.Timer // runs while an answer is sent
	err      error       // of the first answer that could not be sent
}

// handleStream answers the batches of a stream until the client ends it or the server shuts
// down: then every batch that was read is answered first.
func handleStream(srv any, stream grpc.ServerStream) error {
	server := srv.(*Server)
	s := &checkStream{
		server: server, stream: stream, ctx: noDeadline{stream.Context()}, client: admission.Of(stream.Context()),
		slots: make(chan struct{}, maxInFlight+1), stalled: make(chan struct{}), turn: make(chan struct{}, 1),
	}
	if admitted, ok := stream.(*admittedStream); ok { // a batch that was decided gets its answer
		s.stream, s.admitted = admitted.ServerStream, admitted
	}
	s.patience = time.AfterFunc(admission.AnswerTimeout, sync.OnceFunc(func() { close(s.stalled) }))
	s.patience.Stop()
	end := make(chan error, 1)
	server.wg.Go(func() { end <- s.read() }) // ends with the call: RecvMsg returns after the handler
	var err error
	leaving := false
	select {
	case err = <-end:
	case <-server.draining:
		leaving = true
		err = problem.Status(&limiter.Error{Code: limiter.Shed, Message: "the node is leaving: continue at another node; checks without a response were not decided"})
	case <-s.stalled: // handled below
	}
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	answered := make(chan struct{})
	server.wg.Go(func() { s.inFlight.Wait(); close(answered) })
	select {
	case <-answered:
	case <-s.stalled: // the answers in flight fail once the handler has returned
		return problem.Status(&limiter.Error{Code: limiter.Shed, Message: "a response was not read within " + admission.AnswerTimeout.String() + ": read responses while sending"})
	}
	if leaving && s.err == nil {
		stream.SetTrailer(metadata.Pairs(weirv1.UndecidedTrailer, "true"))
	}
	if err == nil {
		err = s.err
	}
	return err
}

// read reads batches. Each is answered by an idle worker or a new goroutine, so none waits for another.
func (s *checkStream) read() error {
	recv := s.stream.RecvMsg
	jobs := make(chan job) // closing it ends the workers
	defer close(jobs)
	for workers := 0; ; {
		select {
		case s.slots <- struct{}{}:
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
		select { // a client that does not take its answers is not read
		case s.turn <- struct{}{}:
			<-s.turn
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
		f, err := codec.Receive(s.ctx, codec.Stream, s.client, recv)
		if err != nil {
			f.Release()
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		ctx, err := s.admit()
		if err != nil || !s.begin() {
			f.Release()
			return err
		}
		select {
		case jobs <- job{ctx, f}:
		default:
			if workers < keptWorkers {
				workers++
				s.server.wg.Go(func() { s.work(job{ctx, f}, jobs) })
			} else {
				go s.answer(ctx, f)
			}
		}
	}
}

// work answers one batch, and then those of a channel until that is closed.
func (s *checkStream) work(first job, further <-chan job) {
	s.answer(first.ctx, first.frame)
	for j := range further {
		s.answer(j.ctx, j.frame)
	}
}

// admit returns the context for a batch that has arrived, or the error that ends the stream.
func (s *checkStream) admit() (context.Context, error) {
	if s.admitted == nil {
		return s.ctx, nil
	}
	ctx, err := s.admitted.renew()
	return noDeadline{ctx}, err
}

// begin reports whether a batch may begin, and counts it.
func (s *checkStream) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.inFlight.Add(1)
	}
	return !s.ended
}

// answer decides a batch and sends its answer, or why there is none. The memory of the requests
// is released before the answer is sent.
func (s *checkStream) answer(ctx context.Context, f *codec.Frame) {
	defer func() { <-s.slots; s.inFlight.Done() }()
	ctx, end := s.server.tracer.GRPC(ctx, "weir.v1.Limiter/CheckStream")
	f.Err = s.server.decide(ctx, f)
	f.Leave()
	s.turn <- struct{}{} // free within AnswerTimeout: then the stream ends, and sending fails
	defer func() { <-s.turn }()
	if f.Batch.Shed != nil && s.ctx.Err() == nil { // batches with too many limits for the budget pass one at a time
		f.Err = nil
		f.Err = s.server.decide(ctx, f)
		f.CountShed()
	}
	if end != nil && f.Err != nil {
		end(problem.Status(f.Err))
	} else if end != nil {
		end(nil)
	}
	if f.Err != nil {
		recordError(ctx, f.Err)
	}
	f.AppendHints = s.server.hints
	a, _ := f.Answer() // an error is the answer of a stream
	s.patience.Reset(admission.AnswerTimeout)
	defer s.patience.Stop()
	if err := s.stream.SendMsg(a); err != nil && s.err == nil {
		s.err = err
	}
}

// noDeadline is the context of a stream, whose deadline does not apply to its batches.
type noDeadline struct{ context.Context }

func (noDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

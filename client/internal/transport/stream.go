package transport

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/bounds"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// framesAhead is how many frames may wait for their answer before the checks that come
	// next are gathered: one that the node decides and one that travels. More would be
	// smaller frames, each with a cost of its own.
	framesAhead = 2
	// mostFrames is how many frames may be under way at all: as many as a node decides at a
	// time for one stream.
	mostFrames = 16
	// frameBytes bounds a frame: half of what a node reads, since sizes are estimates.
	frameBytes = bounds.MaxMessage / 2
)

// A stream carries the checks of all callers to one node: a CheckStream of the protocol that
// lives as long as the client, and begins again with the next check when it broke.
//
// A check is sent at once if the stream is idle. Otherwise the checks that gather while
// frames are under way share the next one. There is no timer: the frames grow with the load.
// A frame that a later one has overtaken waits for something slow, as an owner that died, and
// does not hold the others back. Neither do slow frames hold back a check whose caller hurries it.
// Reservations may wait for a replica, so they have frames of their own, which hold back no other check.
type stream struct {
	conn *grpc.ClientConn
	wake chan struct{} // tells the sender that there may be something to send

	key func(context.Context) (string, error) // the client's; nil = none

	mu      sync.Mutex
	stop    context.CancelCauseFunc // of the stream under way; nil = none is; guarded by mu
	waiting []*question             // not sent yet; guarded by mu
	frames  map[uint64][]*question  // under way, by id; guarded by mu
	urgent  bool                    // a check that waits was hurried; guarded by mu
	last    uint64                  // id of the newest frame; guarded by mu
	passed  uint64                  // the newest id that was answered; guarded by mu
	heard   time.Time               // when the last answer came; guarded by mu
	spared  time.Time               // when giveUp last kept the stream open; guarded by mu
	began   string                  // the key with which the stream under way began; guarded by mu
	refusal error                   // of the client's credential, by the last stream; guarded by mu
	retryAt time.Time               // until then, checks get refusal and no stream begins; guarded by mu
	held    time.Duration           // how long the last refusal stood; 0 once a stream is answered; guarded by mu

	undecided bool // the node ended the stream, and decided no frame without an answer; run reads it after receive
}

// A question is a check that waits for its answer.
type question struct {
	request *weirv1.CheckRequest
	answer  chan answer // holds one
	// wantsHint has the frame of the check ask for hints.
	wantsHint bool
	// sent is set when the check is put into a frame, and cleared if the node refuses that frame.
	sent atomic.Bool
	// outdated is set if the stream's credential was good at first and is refused now. The client may have a newer one.
	outdated atomic.Bool
	// closed is set once the caller has its answer or has stopped waiting.
	closed atomic.Bool
	// late gets an answer that comes after that. It must not block.
	late LateHandler
}

// deliver hands an answer to the caller, or to late.
func (q *question) deliver(a answer) {
	if q.closed.CompareAndSwap(false, true) {
		q.answer <- a
	} else {
		q.late(a.response)
	}
}

// unrepeatable reports whether the node may have counted a check that must not count twice.
func (q *question) unrepeatable() bool { return q.countsEachTime() && q.sent.Load() }

// countsEachTime reports whether the check is a reservation or a report, which must reach only one node.
func (q *question) countsEachTime() bool { return q.request.GetReserve() || q.request.GetReport() }

func (q *question) reserves() bool { return q.request.GetReserve() }

type answer struct {
	response *weirv1.CheckResponse
	err      error             // a status
	hint     *weirv1.OwnerHint // may be nil
}

// ask adds a check to the next frame.
func (s *stream) ask(life *Life, q *question) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != nil && time.Now().Before(s.retryAt) {
		q.deliver(answer{err: s.refusal})
		return
	}
	firstOfKind := len(s.waiting) == 0 || s.waiting[len(s.waiting)-1].reserves() != q.reserves()
	s.waiting, s.refusal = append(s.waiting, q), nil
	if s.stop == nil {
		ctx, stop := context.WithCancelCause(life.Context)
		s.stop, s.frames, s.passed = stop, map[uint64][]*question{}, s.last
		if !life.Go(func(context.Context) { s.run(ctx, stop) }) {
			stop(nil)
			s.stop, s.waiting = nil, nil
			q.deliver(answer{err: ErrClosed})
		}
	} else if firstOfKind && s.free(q.reserves()) {
		s.notify()
	}
}

// hurry sends a check that still waits, however many frames are ahead of it, up to mostFrames.
func (s *stream) hurry(q *question) {
	if q.sent.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.urgent = len(s.waiting) > 0
	s.notify()
}

// forget withdraws a check whose caller has stopped waiting, if it was not sent.
func (s *stream) forget(q *question) {
	if q.closed.Swap(true) {
		q.late((<-q.answer).response)
	}
	s.withdraw(q)
}

// withdraw removes a check that waits for a frame, and reports false if it does not.
func (s *stream) withdraw(q *question) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.waiting, q)
	if i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
	}
	return i >= 0
}

// silentSince reports whether the node has answered nothing since a moment.
func (s *stream) silentSince(at time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.heard.After(at)
}

// hear notes an answer of the node that came outside the stream.
func (s *stream) hear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard = time.Now()
}

// giveUp fails the checks that wait for a frame with err, and ends the stream. It does nothing while a caller waits for a
// check that was sent. If a reservation or a booking is under way, the stream stays open for its late answer, but not twice
// without any answer in between.
func (s *stream) giveUp(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var sent []*question
	for _, questions := range s.frames {
		sent = append(sent, questions...)
	}
	if slices.ContainsFunc(sent, func(q *question) bool { return !q.closed.Load() }) {
		return
	}
	reserves := slices.ContainsFunc(sent, func(q *question) bool { return q.request.GetReserve() || q.request.GetMaxWait() > 0 })
	if reserves && !s.spared.After(s.heard) {
		for _, q := range s.waiting {
			q.deliver(answer{err: err})
		}
		s.spared, s.waiting = time.Now(), nil
	} else if s.stop != nil {
		s.stop(err)
	}
}

// renew ends the stream under way if the client has another key than the stream began with.
func (s *stream) renew(ctx context.Context) {
	key := s.presentKey(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stop != nil && key != "" && s.began != "" && key != s.began {
		s.stop(status.Error(codes.Unauthenticated, "the client's key has changed"))
	}
}

// presentKey returns the client's key, "" if it has none.
func (s *stream) presentKey(ctx context.Context) string {
	if s.key == nil {
		return ""
	}
	key, _ := s.key(ctx) // calls report its error
	return key
}

// free reports whether a frame of reservations may be sent, or one of other checks. The caller holds mu.
func (s *stream) free(reserves bool) bool {
	fresh, most := 0, mostFrames
	for id, frame := range s.frames {
		if id > s.passed && frame[0].reserves() == reserves {
			fresh++
		}
	}
	if reserves && !s.urgent {
		most -= framesAhead
	}
	return (fresh < framesAhead || s.urgent) && len(s.frames) < most
}

// notify wakes the sender.
func (s *stream) notify() {
	select {
	case s.wake <- struct{}{}:
	default: // it will look anyway
	}
}

// run opens the stream and sends until it breaks, then fails what was under way.
func (s *stream) run(ctx context.Context, stop context.CancelCauseFunc) {
	key := s.presentKey(ctx)
	s.mu.Lock()
	before := s.passed
	s.began = key
	s.mu.Unlock()
	err := s.send(ctx, stop)
	if cause := context.Cause(ctx); cause != nil && status.Code(cause) != codes.Unknown {
		err = cause // why it was ended says more than that it was
	}
	if status.Code(err) == codes.Canceled || status.Code(err) == codes.Unknown {
		err = status.Error(codes.Unavailable, "the stream ended: "+status.Convert(err).Message())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	refused := Refuses(status.Code(err))
	outdated := refused && s.passed > before
	if s.passed > before {
		s.held = 0
	} else if refused {
		s.held = min(max(2*s.held, refusedFor), LongestRefusal)
		s.refusal, s.retryAt = err, time.Now().Add(s.held)
	}
	for _, questions := range s.frames {
		for _, q := range questions {
			q.sent.Store(!s.undecided)
			q.outdated.Store(outdated)
			q.deliver(answer{err: err})
		}
	}
	for _, q := range s.waiting {
		q.outdated.Store(outdated)
		q.deliver(answer{err: err})
	}
	s.stop, s.frames, s.waiting, s.undecided, s.began = nil, nil, nil, false, ""
}

// send sends frames, and returns why no more can be sent after the receiver has ended.
func (s *stream) send(ctx context.Context, stop context.CancelCauseFunc) error {
	defer stop(nil)
	for {
		if err := s.sendOnOneCall(ctx, stop); !errors.Is(err, errCallIsOld) {
			return err
		}
		key := s.presentKey(ctx)
		s.mu.Lock()
		s.began = key
		s.mu.Unlock()
	}
}

// CallAge is after how long a stream goes on in a new call. A node asks its clients to leave old connections, and only a
// new call does that. Only tests change it.
var CallAge = time.Minute

var errCallIsOld = errors.New("the call of the stream is old")

// betweenFrames reports whether checks wait and no frame is under way, so that the call can end without a loss.
func (s *stream) betweenFrames() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.frames) == 0 && len(s.waiting) > 0
}

// sendOnOneCall is send for one CheckStream call. It returns errCallIsOld if it has ended that call for its age.
func (s *stream) sendOnOneCall(ctx context.Context, stop context.CancelCauseFunc) error {
	call, end := context.WithCancelCause(ctx)
	defer end(nil)
	calls, err := weirv1.NewLimiterClient(s.conn).CheckStream(call)
	if err != nil {
		return err
	}
	var receiver sync.WaitGroup
	var broken error // set before ctx ends by the receiver
	receiver.Go(func() {
		broken = s.receive(calls)
		if !errors.Is(context.Cause(call), errCallIsOld) {
			stop(broken)
		}
	})
	defer receiver.Wait()
	for began, used := time.Now(), false; ; {
		if used && time.Since(began) > CallAge && s.betweenFrames() {
			end(errCallIsOld)
			return errCallIsOld
		}
		frame := s.next()
		if frame == nil {
			select {
			case <-s.wake:
				continue
			case <-ctx.Done():
				receiver.Wait()
				return broken
			}
		}
		used = true
		if err := calls.Send(frame); err != nil {
			receiver.Wait() // it knows why
			return broken
		}
	}
}

// next makes the next frame of what waits; there is none if nothing waits or too much is
// under way.
func (s *stream) next() *weirv1.CheckStreamRequest {
	runtime.Gosched() // callers that are ready to ask come into this frame
	s.mu.Lock()
	defer s.mu.Unlock()
	frame := s.takeFrame()
	if len(frame) == 0 {
		return nil
	}
	if len(s.waiting) == 0 {
		s.waiting, s.urgent = nil, false
	}
	s.last++
	message := &weirv1.CheckStreamRequest{Id: s.last, Requests: make([]*weirv1.CheckRequest, len(frame)), ShareDescriptions: true}
	for i, q := range frame {
		message.Requests[i], message.Hints = q.request, message.Hints || q.wantsHint
		q.sent.Store(true)
	}
	s.frames[s.last] = frame
	return message
}

// takeFrame removes the checks of the next frame from those that wait. The caller holds mu.
func (s *stream) takeFrame() []*question {
	if len(s.waiting) == 0 {
		return nil
	}
	reserves := s.waiting[0].reserves()
	if !s.free(reserves) {
		reserves = !reserves
	}
	ofKind := func(q *question) bool { return q.reserves() == reserves }
	if !s.free(reserves) || !slices.ContainsFunc(s.waiting, ofKind) {
		return nil
	}
	var left []*question
	frame, size := s.waiting[:0], 0
	for _, q := range s.waiting {
		if ofKind(q) {
			size += sizeOf(q.request)
		}
		full := len(frame) == bounds.MaxItems || (len(frame) > 0 && size > frameBytes)
		if ofKind(q) && !full {
			frame = append(frame, q)
		} else {
			left = append(left, q)
		}
	}
	s.waiting = left
	return frame
}

// sizeOf estimates the bytes of a request, not too low.
func sizeOf(r *weirv1.CheckRequest) int {
	n := len(r.GetDomain()) + 64
	for _, a := range r.GetAttributes() {
		n += len(a.GetKey()) + len(a.GetValue()) + 16
	}
	if l := r.GetLimit(); l != nil {
		n += len(l.GetName()) + len(l.GetKey()) + 64
	}
	return n
}

// receive hands answers out until the stream ends, and returns why it did.
func (s *stream) receive(calls grpc.BidiStreamingClient[weirv1.CheckStreamRequest, weirv1.CheckStreamResponse]) error {
	for {
		r, err := calls.Recv()
		if err != nil {
			s.undecided = len(calls.Trailer().Get(weirv1.UndecidedTrailer)) > 0
			return err
		}
		s.mu.Lock()
		questions, known := s.frames[r.GetId()]
		delete(s.frames, r.GetId())
		s.passed, s.heard = max(s.passed, r.GetId()), time.Now()
		if len(s.waiting) > 0 {
			s.notify()
		}
		s.mu.Unlock()
		if !known {
			return status.Errorf(codes.Internal, "a response to frame %d, which was not sent", r.GetId())
		}
		refused := ItemError(r.GetError())
		if refused == nil && len(r.GetResponses()) != len(questions) {
			refused = status.Errorf(codes.Internal, "%d verdicts for %d requests", len(r.GetResponses()), len(questions))
		}
		resolveDescriptions(r)
		hints := r.GetHints() // in the order of their places
		for i, q := range questions {
			if refused != nil {
				q.sent.Store(r.GetError() == nil)
				q.deliver(answer{err: refused})
				continue
			}
			a := answer{response: r.GetResponses()[i]}
			if len(hints) > 0 && hints[0].GetPlace() == uint32(i) {
				a.hint, hints = hints[0], hints[1:]
			}
			q.deliver(a)
		}
	}
}

// resolveDescriptions gives each verdict that refers to an earlier one the same description.
func resolveDescriptions(r *weirv1.CheckStreamResponse) {
	responses := r.GetResponses()
	for i, earlier := range r.GetSameDescriptionAs() {
		if i < len(responses) && earlier > 0 && earlier <= uint32(i) {
			responses[i].Description = responses[earlier-1].GetDescription()
		}
	}
}

package forward

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/condition"
)

// maxWaiting is how many frames of one stream may wait at once: for a table, a hand-over, a lease or an owner.
const maxWaiting = exchange.MaxFlights

// Serve answers the frames of one stream until it ends.
func (f *Forwarder) Serve(stream *peer.Stream) {
	s := &frameServer{forwarder: f, receiver: new(route.Receiver), rules: bucket.RuleReader{Intern: f.cfg.Stores.Own.Intern}, out: stream}
	if s.box = f.inboxes.open(stream.Process); s.box == nil {
		f.cfg.Control.StreamRefused()
		f.cfg.Logger.Warn("stream of an earlier process of a node refused", "peer", stream.Process.ID, "boot", stream.Process.Boot,
			condition.Repeats)
		return
	}
	defer f.inboxes.close(s.box)
	s.ctx, s.stop = context.WithCancel(context.Background())
	defer s.waiting.Wait()
	defer s.stop()
	frame := new(wire.Frame)
	for {
		message, err := stream.Receive()
		if err == nil {
			err = frame.Read(message, &s.rules)
		} else if !errors.Is(err, peer.ErrTooLarge) {
			return // the sender has disconnected, or will come on another stream
		}
		if err != nil {
			f.cfg.Control.StreamRefused()
			f.cfg.Logger.Warn("stream of another node ended: a frame cannot be read", "peer", stream.Process.ID, "err", err,
				condition.Repeats)
			return
		}
		if len(frame.Items) == 0 { // it only tells the time
			f.inboxes.age(s.box, frame.Sent, f.since())
			continue
		}
		kept, err := s.serve(frame)
		if err != nil {
			return
		}
		if kept {
			frame, s.receiver = new(wire.Frame), new(route.Receiver)
		}
	}
}

// A frameServer answers the frames of one stream. One goroutine uses it, but for the
// frames that wait.
type frameServer struct {
	forwarder *Forwarder
	rules     bucket.RuleReader
	box       *exchange.Inbox // guarded by forwarder.inboxes
	out       *peer.Stream

	receiver *route.Receiver

	ctx     context.Context // of the stream
	stop    context.CancelFunc
	waiting sync.WaitGroup // frames with items that wait
	count   atomic.Int32   // of these
	held    atomic.Int32   // parts that wait for replicas; they are in waiting too
}

// serve answers a frame: what can be decided now in one part, the rest in later ones. kept says that the frame
// and the receiver are still in use for those.
func (s *frameServer) serve(frame *wire.Frame) (kept bool, err error) {
	f, receiver := s.forwarder, s.receiver
	m := f.moment(s.ctx)
	r, fate, parts, age := f.inboxes.begin(s.box, frame, m.Since, s.out)
	switch fate {
	case exchange.Stale:
		return false, s.out.Send(frame.AnswerAll(m.View.Table.Epoch, wire.Stale))
	case exchange.Known:
		return false, s.out.Send(parts...)
	}
	spans := f.traceFrame(frame, s.out.Process.ID)
	receiver.Begin(&f.routing, frame, m.Since, age, s.count.Load() < maxWaiting)
	receiver.Decide(&m, r.Memory)
	m = f.moment(s.ctx)
	part, todo := receiver.Confirm(&m)
	spans.answered(frame, part)
	s.sendHeld(receiver, frame, r, spans)
	if !todo.Done {
		f.inboxes.share(r)
	}
	err = f.inboxes.add(s.box, r, part).Send(part)
	if !todo.Done {
		s.count.Add(1)
		s.waiting.Go(func() {
			defer s.count.Add(-1)
			s.serveLater(receiver, frame, r, todo, spans)
		})
	}
	return !todo.Done, err
}

// serveLater answers the items of a frame that had to wait.
func (s *frameServer) serveLater(receiver *route.Receiver, frame *wire.Frame, r *exchange.Received, todo route.Todo, spans frameSpans) {
	f := s.forwarder
	var news <-chan struct{}
	for !todo.Done {
		news = f.do(s.ctx, todo, news)
		m := f.moment(s.ctx)
		f.inboxes.cancel(s.box, frame, m.Since)
		receiver.Decide(&m, nil)
		m = f.moment(s.ctx)
		var part []byte
		if part, todo = receiver.Confirm(&m); part != nil {
			spans.answered(frame, part)
			s.sendHeld(receiver, frame, r, spans)
			_ = f.inboxes.add(s.box, r, part).Send(part) // the stream's end is its reader's to see
		}
	}
}

package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/condition"
)

// maxWaiting is how many frames of one stream may wait at once: for a table, a hand-over, a lease or an owner.
const maxWaiting = exchange.MaxFlights

// serveFrames answers the frames of one stream until it ends.
func (n *Node) serveFrames(stream *peer.Stream) {
	s := &frameServer{node: n, receiver: new(route.Receiver), rules: bucket.RuleReader{Intern: n.stores.Own.Intern}, out: stream}
	if s.box = n.inboxes.open(stream.Process); s.box == nil {
		n.control.StreamRefused()
		n.log.Warn("stream of an earlier process of a node refused", "peer", stream.Process.ID, "boot", stream.Process.Boot,
			condition.Repeats)
		return
	}
	defer n.inboxes.close(s.box)
	s.ctx, s.stop = context.WithCancel(context.Background())
	defer s.waiting.Wait()
	defer s.stop()
	f := new(wire.Frame)
	for {
		message, err := stream.Receive()
		if err == nil {
			err = f.Read(message, &s.rules)
		} else if !errors.Is(err, peer.ErrTooLarge) {
			return // the sender has disconnected, or will come on another stream
		}
		if err != nil {
			n.control.StreamRefused()
			n.log.Warn("stream of another node ended: a frame cannot be read", "peer", stream.Process.ID, "err", err,
				condition.Repeats)
			return
		}
		if len(f.Items) == 0 { // it only tells the time
			n.inboxes.age(s.box, f.Sent, time.Since(n.began))
			continue
		}
		kept, err := s.serve(f)
		if err != nil {
			return
		}
		if kept {
			f, s.receiver = new(wire.Frame), new(route.Receiver)
		}
	}
}

// A frameServer answers the frames of one stream. One goroutine uses it, but for the
// frames that wait.
type frameServer struct {
	node  *Node
	rules bucket.RuleReader
	box   *exchange.Inbox // guarded by node.inboxes
	out   *peer.Stream

	receiver *route.Receiver

	ctx     context.Context // of the stream
	stop    context.CancelFunc
	waiting sync.WaitGroup // frames with items that wait
	count   atomic.Int32   // of these
	held    atomic.Int32   // parts that wait for replicas; they are in waiting too
}

// serve answers a frame: what can be decided now in one part, the rest in later ones. kept says that f
// and the receiver are still in use for those.
func (s *frameServer) serve(f *wire.Frame) (kept bool, err error) {
	n, receiver := s.node, s.receiver
	m := n.moment(s.ctx)
	r, fate, parts, age := n.inboxes.begin(s.box, f, m.Since, s.out)
	switch fate {
	case exchange.Stale:
		return false, s.out.Send(f.AnswerAll(m.View.Table.Epoch, wire.Stale))
	case exchange.Known:
		return false, s.out.Send(parts...)
	}
	spans := n.traceFrame(f, s.out.Process.ID)
	receiver.Begin(&n.routing, f, m.Since, age, s.count.Load() < maxWaiting)
	receiver.Decide(&m, r.Memory)
	m = n.moment(s.ctx)
	part, todo := receiver.Confirm(&m)
	spans.answered(f, part)
	s.sendHeld(receiver, f, r, spans)
	if !todo.Done {
		n.inboxes.share(r)
	}
	err = n.inboxes.add(s.box, r, part).Send(part)
	if !todo.Done {
		s.count.Add(1)
		s.waiting.Go(func() {
			defer s.count.Add(-1)
			s.serveLater(receiver, f, r, todo, spans)
		})
	}
	return !todo.Done, err
}

// serveLater answers the items of a frame that had to wait.
func (s *frameServer) serveLater(receiver *route.Receiver, f *wire.Frame, r *exchange.Received, todo route.Todo, spans frameSpans) {
	n := s.node
	var news <-chan struct{}
	for !todo.Done {
		news = n.do(s.ctx, todo, news)
		m := n.moment(s.ctx)
		n.inboxes.cancel(s.box, f, m.Since)
		receiver.Decide(&m, nil)
		m = n.moment(s.ctx)
		var part []byte
		if part, todo = receiver.Confirm(&m); part != nil {
			spans.answered(f, part)
			s.sendHeld(receiver, f, r, spans)
			_ = n.inboxes.add(s.box, r, part).Send(part) // the stream's end is its reader's to see
		}
	}
}

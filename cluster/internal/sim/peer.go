package sim

import (
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/missrate"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/cluster/internal/wire"
)

// How a node finds out whether a peer is there, as in package peer.
const (
	pingEvery   = 250 * time.Millisecond
	silentAfter = 2 // pings in a row without an answer
)

// A peer is one process as another one talks to it: pings, and a stream of frames with both its ends.
type peer struct {
	from, to *node
	missed   int         // pings
	clocks   skew.Sample // of the newest answer
	leased   bool        // as the newest answer said
	breaker  exchange.Breaker
	misses   missrate.Window
	out      *exchange.Outbox
	in       exchange.Inbox // in the memory of to
	stream   int            // rises when the stream breaks
	looks    bool           // the sender will look at out again
	waiting  int            // frames at to
}

var _ route.Peer = (*peer)(nil)

func (p *peer) Process() event.Process { return p.to.self }
func (p *peer) MayReach() bool         { return !p.silent() && p.breaker.MayPass(p.from.since()) }
func (p *peer) Steady() bool           { return p.breaker.Steady(p.from.since()) }
func (p *peer) silent() bool           { return p.missed >= silentAfter+p.from.w.cfg.LatePings }

func (p *peer) Reachable() bool {
	reachable := !p.silent() && p.breaker.Pass(p.from.since())
	if !reachable {
		p.misses.Add(p.from.since(), 0, 1)
	}
	return reachable
}

// peer returns how the node talks to a process.
func (n *node) peer(to *node) *peer {
	if i := slices.IndexFunc(n.peers, func(p *peer) bool { return p.to == to }); i >= 0 {
		return n.peers[i]
	}
	p := &peer{from: n, to: to, out: exchange.NewOutbox(0)}
	p.in.Age(n.since(), to.since()) // the first frame of a stream tells the time
	n.peers = append(n.peers, p)
	return p
}

// linked reports whether a connection between both ends works.
func (p *peer) linked() bool {
	w, a, b := p.from.w, p.from.self.ID, p.to.self.ID
	return w.connected(a, b) && w.connected(b, a)
}

// ping notes whether the peer answers. The machine of a dead process refuses connections at once.
func (p *peer) ping() {
	switch {
	case !p.linked() || p.to.paused && !p.to.dead:
		p.missed++
	case p.to.dead:
		p.missed = silentAfter + p.from.w.cfg.LatePings
	default:
		p.missed, p.leased = 0, p.to.leased()
		if cfg := &p.from.w.cfg; cfg.Drift == 0 && cfg.Broken != clocksNotCompared {
			here, there := p.from.clock(), p.to.clock()
			p.clocks = p.from.w.overTheWay(skew.Sample{Of: p.to.self, Sent: here, Received: here, Wall: there.Wall, Now: there.Now})
		}
	}
}

// finish resumes the callers of finished calls.
func (p *peer) finish(calls []*exchange.Call) {
	for _, c := range calls {
		p.from.after(0, c.Waiter.(func()))
	}
}

// pump sends the next frame, if one may leave.
func (p *peer) pump() {
	if p.to.dead && p.linked() {
		p.finish(p.out.GiveUp())
		return
	}
	if frame, _, _ := p.out.Next(p.from.since()); frame != nil {
		p.send(frame)
	}
	if !p.out.Idle() && !p.looks {
		p.looks = true
		p.from.after(20*time.Millisecond, func() { p.looks = false; p.pump() })
	}
}

// send has a frame arrive, even if its stream breaks meanwhile.
func (p *peer) send(frame []byte) {
	frame, stream := slices.Clone(frame), p.stream
	p.from.w.send(p.from, p.to.self, checks+lane(stream%2), func(*node) { p.serve(frame, stream) })
}

// answer sends a part back. It is lost if its stream has broken.
func (p *peer) answer(part []byte, stream int) {
	part = slices.Clone(part)
	p.to.w.send(p.to, p.from.self, answers, func(*node) {
		if stream != p.stream {
			return
		}
		finished, err := p.out.Answer(part)
		if err != nil {
			p.from.w.fail("%v cannot read an answer: %v", p.from.self, err)
		}
		p.finish(finished)
		p.pump()
	})
}

// reconnect breaks the stream, and sends the frames without an answer again on a new one.
func (p *peer) reconnect() {
	p.stream++
	frames, finished := p.out.Resend(p.from.since())
	p.finish(finished)
	for _, frame := range frames {
		p.send(frame)
	}
}

// serve answers a frame at its receiver, as cluster.Node does.
func (p *peer) serve(message []byte, stream int) {
	n, w, f := p.to, p.to.w, new(wire.Frame)
	if err := f.Read(message, &n.rules); err != nil {
		w.fail("%v cannot read a frame: %v", n.self, err)
		return
	}
	age := p.in.Age(f.Sent, n.since())
	received, fate, parts := p.in.Begin(&f.Header, n.since(), stream)
	switch {
	case fate == exchange.Stale:
		p.answer(f.AnswerAll(n.table.Epoch, wire.Stale), stream)
		return
	case fate == exchange.Known && w.cfg.Broken != noMemoryOfAnswers:
		w.reach(answeredFromMemory)
		received.Stream = p.stream
		for _, part := range parts {
			p.answer(part, p.stream)
		}
		return
	}
	received.Share()
	r := new(route.Receiver)
	r.Begin(&n.routing, f, n.since(), age, p.waiting < exchange.MaxFlights)
	p.waiting++
	p.round(r, f, received, nil)
}

// round is one round of a receiver. parked has the items that met a hand-over in the round before.
func (p *peer) round(r *route.Receiver, f *wire.Frame, received *exchange.Received, parked []uint32) {
	n, w := p.to, p.to.w
	if before := takes(f); f.Cancels > 0 || w.cfg.Broken != cancelNotRemembered {
		if p.in.Cancel(f, n.since()); takes(f) < before {
			w.reach(cancelBeforeTake)
		}
	}
	m := n.moment()
	w.cfg.Broken.frame(n, f, &m)
	n.interrupt(func() { r.Decide(&m, nil) }, func() {
		later := n.momentAfter(&m)
		part, todo := r.Confirm(&later)
		if part != nil {
			n.judgePart(&m, f, part)
			w.watchParked(part, parked)
			p.in.Add(received, part)
			p.answer(part, received.Stream.(int))
		}
		if todo.Done {
			p.waiting--
			return
		}
		stopped := n.stoppedItems(f)
		n.do(todo, new(caller), func() { p.round(r, f, received, stopped) })
	})
}

// takes returns how many items of a frame are takes.
func takes(f *wire.Frame) (n int) {
	for i := range f.Items {
		if f.Items[i].Kind == wire.Take {
			n++
		}
	}
	return n
}

package forward

import (
	"context"
	"sort"

	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/cluster/peer"
)

// A Tracer makes the spans of checks that travel between nodes. None of its functions may block.
type Tracer interface {
	// Ask begins the span of a caller's items for a peer. end is nil if the caller is not traced.
	Ask(ctx context.Context, peer string, items int) (parent [24]byte, end func(outcome string, failed bool))
	// Answer begins the span of items that a peer has sent with the parent that its Ask returned.
	Answer(parent [24]byte, peer string, items int) (end func(outcome string, failed bool))
}

var outcomeNames = [...]string{
	0: "no_answer", wire.NotOwner: "not_owner", wire.Behind: "behind", wire.NoRight: "no_right",
	wire.Silent: "silent", wire.Shed: "shed", wire.Late: "late", wire.Stale: "stale",
}

// A hopSpan is the span of one caller's items at one end of a hop.
type hopSpan struct {
	end       func(outcome string, failed bool)
	left      int    // items without an outcome
	undecided string // outcome of the first item that was not decided
	failed    bool
	asked     bool // an item was a take or a peek
	denied    bool
}

// note takes the outcome of one item, and ends the span with the last.
func (s *hopSpan) note(kind wire.Kind, outcome wire.Outcome, allowed bool) {
	switch {
	case outcome != wire.Decided && s.undecided == "":
		s.undecided, s.failed = outcomeNames[outcome], outcome != wire.NotOwner && outcome != wire.Behind
	case kind == wire.Take || kind == wire.Peek:
		s.asked, s.denied = true, s.denied || !allowed
	}
	if s.left--; s.left != 0 {
		return
	}
	switch {
	case s.undecided != "":
		s.end(s.undecided, s.failed)
	case s.denied:
		s.end("denied", false)
	case s.asked:
		s.end("allowed", false)
	default:
		s.end("done", false)
	}
}

// traceCalls begins a span for each call before it is sent. It returns nil if the caller is not traced.
func (f *Forwarder) traceCalls(ctx context.Context, calls []*route.Call) (spans []hopSpan) {
	if f.cfg.Tracer == nil {
		return nil
	}
	for _, c := range calls {
		parent, end := f.cfg.Tracer.Ask(ctx, c.To.(*peer.Peer).Process().ID, len(c.Items))
		if end == nil {
			return nil
		}
		c.Parent, spans = parent, append(spans, hopSpan{end: end, left: len(c.Items)})
	}
	return spans
}

// awaited ends the span of a call that its caller waits for no longer.
func (s *hopSpan) awaited(c *route.Call) {
	if c.End == route.Left { // the outbox may still write its items
		s.end(outcomeNames[0], true)
		return
	}
	for i := range c.Items {
		if it := &c.Items[i]; it.Lost {
			s.note(it.Kind, 0, false)
		} else {
			s.note(it.Kind, it.Outcome, it.Allowed)
		}
	}
}

// frameSpans has a span for each trace of a frame.
type frameSpans []hopSpan

// traceFrame begins the spans of a frame that has arrived. It returns nil if there are none.
func (f *Forwarder) traceFrame(frame *wire.Frame, from string) (spans frameSpans) {
	if f.cfg.Tracer == nil {
		return nil
	}
	for _, t := range frame.Traces {
		items := int(t.End - t.First)
		spans = append(spans, hopSpan{end: f.cfg.Tracer.Answer(t.Parent, from, items), left: items})
	}
	return spans
}

// answered ends the spans whose last items are answered in a part that this node wrote.
func (spans frameSpans) answered(frame *wire.Frame, part []byte) {
	if len(spans) == 0 {
		return
	}
	p, err := wire.ReadPart(part)
	if err != nil {
		return
	}
	var a wire.Answer
	for more, err := p.Next(&a); more && err == nil; more, err = p.Next(&a) {
		i := sort.Search(len(spans), func(i int) bool { return frame.Traces[i].End > a.Place })
		if i < len(spans) && frame.Traces[i].First <= a.Place {
			spans[i].note(frame.Items[a.Place].Kind, a.Outcome, a.Allowed)
		}
	}
}

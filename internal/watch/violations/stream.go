package violations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"weak"

	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	maxStreams = 1024 // of a node
	maxEvents  = 64   // that Next takes from the buffer at once; a blocked reader holds them
	maxEventID = 128  // bytes
)

// The kinds of events.
const (
	kindViolation = "violation"
	kindUpdate    = "update"
	kindEnd       = "end"
	kindDropped   = "dropped"
)

var errEnded = &limiter.Error{Code: limiter.Shed, Message: "the stream has ended, as its node stops: open it at another node"}

// A position is all that is kept of a reader. It is the id of the event that the reader got last.
type position struct {
	epoch uint64
	next  uint64 // the number of the next event
	start uint64 // the number of the first event of those that it has read without a gap
	// A reader that could not resume is first told of the open episodes with numbers up to known.
	known, told uint64
}

const positionFormat = "%x-%x-%x-%x-%x"

func (p position) String() string {
	id := make([]byte, 0, maxEventID)
	for _, n := range [...]uint64{p.epoch, p.next, p.start, p.known, p.told} {
		id = strconv.AppendUint(append(id, '-'), n, 16)
	}
	return string(id[1:])
}

// A Stream is one reader's place among the events. The first event that it gives of an episode is a violation,
// also if the episode is older than the stream.
type Stream struct {
	tracker *Tracker
	filter  filter

	// The feed's mutex guards the rest.
	at     position
	lost   bool // the id that it came with is not of this run
	closed bool
}

// Follow opens a stream, which the caller closes.
func (t *Tracker) Follow(ctx context.Context, in *weirv1.StreamViolationsRequest) (*Stream, error) {
	filter, err := t.filter(ctx, in.GetDomain(), in.GetPolicy(), in.GetAttribute(), in.GetCustomer())
	if err != nil {
		return nil, err
	}
	id := in.GetLastEventId()
	if len(id) > maxEventID {
		return nil, watch.Invalid("last_event_id", "%.32q is too long: give the id of an event, or none", id)
	}
	f := t.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.stopped:
		return nil, errEnded
	case f.readers == maxStreams:
		t.cfg.Shed.Add(shed.Streams)
		return nil, &limiter.Error{Code: limiter.Shed, Message: fmt.Sprintf(
			"this node has %d streams of violations, which is the most: close one, or ask another node", maxStreams)}
	}
	f.readers++
	f.startLocked(t.cfg.Clock.Now())
	s := &Stream{tracker: t, filter: filter, at: position{epoch: f.epoch, next: f.head(), start: f.head()}}
	if id != "" {
		p := &s.at
		_, err := fmt.Sscanf(id, positionFormat, &p.epoch, &p.next, &p.start, &p.known, &p.told)
		s.lost = err != nil || p.epoch != f.epoch || p.next > f.head()
	}
	return s, nil
}

// Close ends the stream.
func (s *Stream) Close() {
	f := s.tracker.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	if !s.closed {
		s.closed, f.readers, f.left = true, f.readers-1, s.tracker.cfg.Clock.Now()
		f.news.Send()
	}
}

// A delivery is an event for one reader.
type delivery struct {
	*event
	kind  string
	after position
}

// Next waits for events. If ctx ends first it returns its error, and may be called again.
// Any other error says that the stream is over.
func (s *Stream) Next(ctx context.Context) ([]*weirv1.ViolationEvent, error) {
	taken, err := s.await(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]*weirv1.ViolationEvent, len(taken))
	for i, d := range taken {
		out[i] = &weirv1.ViolationEvent{Id: d.after.String(), Event: d.kind, Dropped: d.dropped}
		if d.kind != kindDropped {
			out[i].Violation = s.tracker.violation(&d.sum, d.ended)
		}
	}
	return out, nil
}

// An Encoded is a ViolationEvent whose violation is encoded.
type Encoded struct {
	ID, Event string
	// Violation is shared with other readers. It is nil if events were dropped.
	Violation []byte
	Dropped   uint64
}

// NextEncoded is Next for readers that all pass the same encode. They share its result for each event.
func (s *Stream) NextEncoded(ctx context.Context, encode func(*weirv1.Violation) []byte) ([]Encoded, error) {
	taken, err := s.await(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]Encoded, len(taken))
	for i, d := range taken {
		out[i] = Encoded{ID: d.after.String(), Event: d.kind, Dropped: d.dropped}
		if d.kind != kindDropped {
			out[i].Violation = s.tracker.encoded(d.event, encode)
		}
	}
	return out, nil
}

// encoded returns the encoded violation of an event.
func (t *Tracker) encoded(ev *event, encode func(*weirv1.Violation) []byte) []byte {
	ev.encoding.Lock()
	defer ev.encoding.Unlock()
	data := ev.encoded.Value()
	if data == nil {
		data = new(encode(t.violation(&ev.sum, ev.ended)))
		ev.encoded = weak.Make(data)
	}
	return *data
}

// await is take that waits for at least one event.
func (s *Stream) await(ctx context.Context) ([]delivery, error) {
	for {
		news := s.tracker.feed.news.Next()
		taken, err := s.take()
		if err != nil || len(taken) > 0 {
			return taken, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-news:
		}
	}
}

// take returns the next events, and moves the stream behind them.
func (s *Stream) take() (taken []delivery, err error) {
	f := s.tracker.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case s.closed || f.stopped:
		return nil, errEnded
	case !f.loaded:
		return nil, nil
	case s.lost:
		s.lost, s.at = false, position{epoch: f.epoch, next: f.head(), start: f.head(), known: f.count}
		taken = append(taken, delivery{&event{}, kindDropped, s.at})
	case s.at.next < f.oldest:
		missed := f.oldest - s.at.next
		f.droppedReader.Add(float64(missed))
		if !s.filter.all() {
			missed = 0 // how many of them matched is not known
		}
		s.at = position{epoch: f.epoch, next: f.oldest, start: f.oldest}
		taken = append(taken, delivery{&event{dropped: missed}, kindDropped, s.at})
	}
	if s.at.told < s.at.known {
		taken = s.takeOpen(taken)
	}
	for s.at.next < f.head() && len(taken) < maxEvents {
		taken = s.takeEvent(taken, f.events[s.at.next-f.oldest])
	}
	return taken, nil
}

// takeOpen appends the next of the open episodes that a reader which could not resume is told of.
func (s *Stream) takeOpen(taken []delivery) []delivery {
	var open []*episode
	for _, e := range s.tracker.feed.view {
		if e.number > s.at.told && e.number <= s.at.known && s.filter.matches(e.text) {
			open = append(open, e)
		}
	}
	slices.SortFunc(open, func(a, b *episode) int { return cmp.Compare(a.number, b.number) })
	for _, e := range open {
		if len(taken) == maxEvents {
			return taken
		}
		s.at.told = e.number
		taken = append(taken, delivery{e.event(), kindViolation, s.at})
	}
	s.at.told = s.at.known
	return taken
}

// takeEvent appends what the next event of the buffer means for the reader.
func (s *Stream) takeEvent(taken []delivery, ev *event) []delivery {
	before := s.at
	s.at.next++
	first := ev.before < s.at.start && ev.episode > s.at.known
	switch {
	case ev.dropped > 0 && watch.Covers(s.filter.Domains, string(ev.text.domain())):
		if s.filter.Policy != "" || s.filter.Labels != nil {
			ev = &event{}
		}
		return append(taken, delivery{ev, kindDropped, s.at})
	case ev.dropped > 0 || ev.erased && (first || !ev.ended) || !s.filter.matches(ev.text):
		return taken
	case ev.ended && first:
		return append(taken, delivery{ev, kindViolation, before}, delivery{ev, kindEnd, s.at})
	case ev.ended:
		return append(taken, delivery{ev, kindEnd, s.at})
	case first:
		return append(taken, delivery{ev, kindViolation, s.at})
	}
	return append(taken, delivery{ev, kindUpdate, s.at})
}

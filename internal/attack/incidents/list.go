package incidents

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	usualLimit, maxLimit = 100, 1000 // incidents of a list
	maxStreams           = 256       // of a node
	maxAtOnce            = 8         // incidents that Next returns; a blocked reader holds them
)

// conflict is the code of a call that the state of the cluster forbids: FAILED_PRECONDITION.
const conflict limiter.Code = 9

var (
	errNoNames = &limiter.Error{
		Code: conflict, Message: "this node looks for no attacks, since it keeps no text of checks: start it without --key-names=false",
	}
	errEnded = &limiter.Error{Code: limiter.Shed, Message: "the stream has ended, as its node stops: open it at another node"}
)

// blind reports whether this node may keep nothing that detection needs.
func (t *Tracker) blind() bool { return t.cfg.Namer.NoText() }

// domains returns the domains that a question is about, as [watch.Domains] does.
func (t *Tracker) domains(ctx context.Context, named string) ([]string, error) {
	switch {
	case t.blind():
		return nil, errNoNames
	case len(named) > bounds.MaxName:
		return nil, watch.Invalid("domain", "has %d bytes, more than any name: give a name as policies have it", len(named))
	}
	return watch.Domains(ctx, named)
}

// List returns incidents as they were last judged: the open ones first, then the newest. It asks no member.
func (t *Tracker) List(ctx context.Context, in *weirv1.ListIncidentsRequest) (*weirv1.ListIncidentsResponse, error) {
	domains, err := t.domains(ctx, in.GetDomain())
	if err != nil {
		return nil, err
	}
	limit, err := watch.Limit(in.GetLimit(), usualLimit, maxLimit)
	if err != nil {
		return nil, err
	}
	kind := strings.Join(strings.Fields(strings.ToLower(in.GetKind())), "_") // pages show it as words
	if err := validKind(kind); err != nil {
		return nil, err
	}
	b, id := t.current(), strings.ToLower(in.GetId())
	out := &weirv1.ListIncidentsResponse{Missing: slices.Clone(b.Missing)}
	if !b.Judged.IsZero() {
		out.Judged = timestamppb.New(b.Judged)
	}
	for _, m := range b.incidents {
		wanted := (id == "" || m.GetId() == id) && (kind == "" || m.GetKind() == kind) &&
			(!in.GetOpen() || m.GetState() == Open)
		if wanted && watch.Covers(domains, m.GetDomain()) && len(out.Incidents) < limit {
			out.Incidents = append(out.Incidents, proto.CloneOf(m))
		}
	}
	return out, nil
}

func validKind(kind string) error {
	var names []string
	for _, k := range detect.Kinds() {
		names = append(names, string(k))
	}
	if kind == "" || slices.Contains(names, kind) {
		return nil
	}
	return watch.Invalid("kind", "%.32q is not one of %s", kind, strings.Join(names, ", "))
}

// A Stream is one reader of incidents. It belongs to one goroutine. A reader that falls behind gets each
// incident as it is by then.
type Stream struct {
	tracker *Tracker
	domains []string
	told    map[string]uint64 // the hash of each incident as the reader knows it, by id
	closed  bool
}

// Stream opens a stream of the open incidents, and then of each one that begins, changes or ends. The caller
// closes it.
func (t *Tracker) Stream(ctx context.Context, in *weirv1.StreamIncidentsRequest) (*Stream, error) {
	domains, err := t.domains(ctx, in.GetDomain())
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.stopped:
		return nil, errEnded
	case t.streams == maxStreams:
		t.cfg.Shed.Add(shed.Streams)
		return nil, &limiter.Error{Code: limiter.Shed, Message: fmt.Sprintf(
			"this node has %d streams of incidents, which is the most: close one, or ask another node", maxStreams)}
	}
	t.streams++
	s := &Stream{tracker: t, domains: domains, told: map[string]uint64{}}
	for i, m := range t.board.incidents {
		if m.GetState() != Open {
			s.told[m.GetId()] = t.board.sums[i]
		}
	}
	return s, nil
}

// Close ends the stream.
func (s *Stream) Close() {
	s.tracker.mu.Lock()
	defer s.tracker.mu.Unlock()
	if !s.closed {
		s.closed = true
		s.tracker.streams--
	}
}

// Next waits for incidents, which the caller must not change. If ctx ends first it returns its error, and may be
// called again. Any other error says that the stream is over.
func (s *Stream) Next(ctx context.Context) ([]*weirv1.Incident, error) {
	for t := s.tracker; ; {
		news := t.news.Next()
		t.mu.Lock()
		b, over := t.board, t.stopped || s.closed
		t.mu.Unlock()
		if over {
			return nil, errEnded
		}
		if changed := s.take(b); len(changed) > 0 {
			return changed, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-news:
		}
	}
}

// take returns incidents of a board that the reader does not know as they are, the oldest first.
func (s *Stream) take(b *board) (changed []*weirv1.Incident) {
	told := make(map[string]uint64, len(b.incidents))
	for i, m := range slices.Backward(b.incidents) {
		sum := s.told[m.GetId()]
		if sum != b.sums[i] && len(changed) < maxAtOnce && watch.Covers(s.domains, m.GetDomain()) {
			changed, sum = append(changed, m), b.sums[i]
		}
		told[m.GetId()] = sum
	}
	s.told = told
	return changed
}

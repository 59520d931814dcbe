package watchapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/api/sse"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/watch/violations"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// heartbeat is the longest silence of a stream. A revoked key keeps a silent stream open for so long.
const heartbeat = 5 * time.Second

// maxUnsent is how many bytes of events are gathered for one write.
const maxUnsent = 32 << 10

var errStopping = &limiter.Error{Code: limiter.Shed, Message: "the node is stopping: follow another one"}

// Lasting returns a context for a stream, which also ends when the node stops.
func (s *Service) Lasting(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.stopping, cancel)
	return ctx, func() { stop(); cancel() }
}

// follow passes the events of violations to send until it fails, ctx ends, or the caller's rights change. It
// calls send without events once the stream is open, and after each silence of a heartbeat.
func (s *Service) follow(ctx context.Context, in *weirv1.StreamViolationsRequest, send func([]*weirv1.ViolationEvent) error) error {
	stream, err := s.openViolations(ctx, in)
	if err != nil {
		return err
	}
	defer stream.Close()
	return relay(ctx, s, stream.Next, send)
}

// followJSON is follow with the violations in JSON.
func (s *Service) followJSON(ctx context.Context, in *weirv1.StreamViolationsRequest, send func([]violations.Encoded) error) error {
	stream, err := s.openViolations(ctx, in)
	if err != nil {
		return err
	}
	defer stream.Close()
	next := func(ctx context.Context) ([]violations.Encoded, error) {
		return stream.NextEncoded(ctx, func(v *weirv1.Violation) []byte { return render.JSON(v) })
	}
	return relay(ctx, s, next, send)
}

func (s *Service) openViolations(ctx context.Context, in *weirv1.StreamViolationsRequest) (*violations.Stream, error) {
	if err := validNames(in.GetDomain(), in.GetPolicy()); err != nil {
		return nil, err
	}
	return answer(ctx, s, in, s.cfg.Violations.Follow)
}

// relay passes what next returns to send, as [Service.follow] describes.
func relay[E any](ctx context.Context, s *Service, next func(context.Context) ([]E, error), send func([]E) error) (err error) {
	var events []E
	for {
		if s.stopping.Err() != nil {
			return errStopping
		}
		if refused := access.Recheck(ctx); refused != nil {
			return refused
		}
		if err := errors.Join(ctx.Err(), send(events)); err != nil {
			return err
		}
		wait, cancel := context.WithTimeout(ctx, heartbeat)
		events, err = next(wait)
		silent := wait.Err() != nil
		if cancel(); err != nil && !silent {
			return err
		}
	}
}

// streamHTTP answers GET /v1/violations/stream.
func (s *Service) streamHTTP(w http.ResponseWriter, r *http.Request) {
	in := &weirv1.StreamViolationsRequest{}
	if _, err := s.readQuery(r, in); err != nil {
		problem.Write(w, problem.Of(err))
		return
	}
	if id := r.Header.Get("Last-Event-ID"); id != "" { // a browser that connects again has a newer one than its address
		in.LastEventId = id
	}
	serveStream(s, w, r, in, s.followJSON, sendEvents)
}

// serveStream answers with the events of follow, or with its error if the stream does not open.
func serveStream[Q, E any](
	s *Service, w http.ResponseWriter, r *http.Request, in Q,
	follow func(context.Context, Q, func([]E) error) error, send func(*sse.Writer, []E) error,
) {
	ctx, cancel := s.Lasting(r.Context())
	defer cancel()
	var out *sse.Writer // nil until the stream is open
	err := follow(ctx, in, func(events []E) error {
		if out == nil {
			out = sse.Open(ctx, w)
		}
		if r.Method == http.MethodHead {
			return http.ErrBodyNotAllowed
		}
		return send(out, events)
	})
	if out == nil {
		problem.Write(w, problem.Of(err))
		return
	}
	out.Close()
}

// sendEvents writes events. The data of one is its violation, or how many events were dropped.
func sendEvents(out *sse.Writer, events []violations.Encoded) error {
	for _, e := range events {
		if out.Pending() > maxUnsent {
			if err := out.Flush(); err != nil {
				return err
			}
		}
		if e.Violation != nil {
			out.Add(e.ID, e.Event, e.Violation)
		} else {
			out.Add(e.ID, e.Event, fmt.Appendf(nil, `{"dropped":%d}`, e.Dropped))
		}
	}
	return out.Flush()
}

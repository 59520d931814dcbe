package watchcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// probePause lies between two calls that tell whether the node of a stream still answers. A stream is
	// silent both if nothing is denied and if its network is gone.
	probePause = 10 * time.Second
	// The pause before a new connection doubles between these.
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
)

// errOutput ends a follower whose output cannot be written. Package console reports the cause.
var errOutput = errors.New("the output cannot be written")

// A follower prints the stream of violations, over one connection after the other.
type follower struct {
	cmd  *Violations
	s    *console.Streams
	list *weirv1.ListViolationsRequest // the filters

	began   bool     // a stream was opened
	lost    bool     // its loss was told, and no node has answered since
	lastID  string   // of the newest event
	missing []string // as last told
}

// run follows until ctx ends, or an error comes that no retry mends.
func (f *follower) run(ctx context.Context) error {
	if err := f.cmd.Load(); err != nil {
		return err
	}
	if len(f.cmd.Addr) == 0 {
		return console.Usage("--addr: give the gRPC address of a node")
	}
	var failures []error // before the first stream
	for turn, pause := 0, firstPause; ; turn++ {
		at, start := f.cmd.Flags, time.Now()
		at.Addr = []string{at.Addr[turn%len(at.Addr)]}
		err := f.followAt(ctx, &at)
		switch {
		case ctx.Err() != nil:
			return nil
		case final(err):
			return err
		case !f.began:
			if failures = append(failures, err); len(failures) == len(f.cmd.Addr) {
				return errors.Join(failures...)
			}
			continue
		case !f.lost:
			f.lost = true
			f.s.Warn("the stream broke, and is opened again: %v", err)
		}
		if time.Since(start) > f.cmd.Timeout+lastPause {
			pause = firstPause
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
			pause = min(2*pause, lastPause)
		}
	}
}

// final reports whether another try would end in the same error.
func final(err error) bool {
	_, misused := errors.AsType[*console.Exit](err)
	return misused || errors.Is(err, errOutput) || nodes.Refused(err)
}

// followAt prints the stream of one node until it breaks.
func (f *follower) followAt(ctx context.Context, at *nodes.Flags) error {
	if err := f.probe(ctx, at); err != nil {
		return err
	}
	c, err := at.Client(at.Addr)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the stream has ended
	var reader sync.WaitGroup
	defer reader.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	late := time.AfterFunc(at.Timeout, func() { cancel(nil) })
	defer late.Stop()
	stream, err := weirv1.NewWatchClient(c.Conn()).StreamViolations(ctx, &weirv1.StreamViolationsRequest{
		Domain: f.list.GetDomain(), Policy: f.list.GetPolicy(), Attribute: f.list.GetAttribute(), Customer: f.list.GetCustomer(),
		LastEventId: f.lastID,
	})
	if err != nil {
		return nodes.Explained(err)
	}
	if header, _ := stream.Header(); header == nil { // the node has refused the stream, and receive says why
		return receive(ctx, stream, at.Addr[0], nil)
	}
	late.Stop()
	if err := f.opened(ctx, at); err != nil {
		return err
	}
	events := make(chan *weirv1.ViolationEvent)
	reader.Go(func() { cancel(receive(ctx, stream, at.Addr[0], events)) })
	probes := time.NewTicker(probePause)
	defer probes.Stop()
	for err == nil {
		select {
		case e := <-events:
			err = f.print(e)
		case <-probes.C:
			err = f.probe(ctx, at)
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return err
}

// receive passes on the events of a stream, and returns why it ended.
func receive(ctx context.Context, stream grpc.ServerStreamingClient[weirv1.ViolationEvent], addr string, to chan<- *weirv1.ViolationEvent) error {
	for {
		e, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return fmt.Errorf("%s has ended it", addr)
		case status.Code(err) == codes.Unavailable:
			return fmt.Errorf("%s: %s", addr, status.Convert(err).Message())
		case err != nil:
			return nodes.Misasked(nodes.Explain(err, addr))
		}
		select {
		case to <- e:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// probe makes a call with the filters of the stream, and tells if other members are missing than before.
func (f *follower) probe(ctx context.Context, at *nodes.Flags) error {
	r, err := ask(ctx, at, nodes.Service.ListViolations, &weirv1.ListViolationsRequest{
		Domain: f.list.GetDomain(), Policy: f.list.GetPolicy(), Attribute: f.list.GetAttribute(), Customer: f.list.GetCustomer(),
		Limit: 1,
	})
	if err == nil && !slices.Equal(r.GetMissing(), f.missing) {
		f.missing = r.GetMissing()
		if warnMissing(f.s, f.missing); len(f.missing) == 0 {
			f.note("all members respond again")
		}
	}
	return err
}

// opened tells that a stream is open. Before the first one, it prints the list that --since asks for.
func (f *follower) opened(ctx context.Context, at *nodes.Flags) error {
	if f.began && f.lastID == "" {
		f.s.Warn("events since the stream broke are missing: weir violations --since lists their violations")
	}
	if !f.began && f.list.GetSince() != nil {
		if err := f.printList(ctx, at); err != nil {
			return err
		}
	}
	f.began, f.lost = true, false
	f.note("following violations at %s; Ctrl-C ends it", at.Addr[0])
	return nil
}

// printList prints the violations of the list as events without an id, the oldest first.
func (f *follower) printList(ctx context.Context, at *nodes.Flags) error {
	r, err := list(ctx, at, f.list)
	if err != nil {
		return err
	}
	if r.GetNextCursor() != "" {
		f.s.Warn("only the newest %d earlier violations are shown: raise --limit", len(r.GetViolations()))
	}
	for _, v := range slices.Backward(r.GetViolations()) {
		e := &weirv1.ViolationEvent{Event: "violation", Violation: v}
		if v.GetEnded() {
			e.Event = "end"
		}
		if err := f.print(e); err != nil {
			return err
		}
	}
	return nil
}

func (f *follower) print(e *weirv1.ViolationEvent) (err error) {
	if e.GetId() != "" {
		f.lastID = e.GetId()
	}
	switch {
	case e.GetEvent() != "dropped":
	case e.GetDropped() == 0:
		f.s.Warn("events may have been dropped: weir violations --since lists their violations")
	default:
		f.s.Warn("%s dropped: narrow the filters, or read faster", console.Counted(e.GetDropped(), "event"))
	}
	if v := e.GetViolation(); f.s.JSON {
		err = f.s.PrintJSONLine(render.JSON(e))
	} else if v != nil {
		_, err = io.WriteString(f.s.Out, printable.Sprintf("%s  %-9s  %7s denied  %-7s  %s/%s  %s\n", timeText(v.GetLast()), e.GetEvent(),
			console.Grouped(v.GetDenied()), reasonText(v), v.GetDomain(), v.GetPolicy(), namedKey(v)))
	}
	if err != nil {
		return errOutput
	}
	return nil
}

// note prints a line for people. With JSON, standard error has only warnings and errors.
func (f *follower) note(format string, args ...any) {
	if !f.s.JSON {
		f.s.Note(format, args...)
	}
}

package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weir-io/weir/internal/audit/chain"
	"github.com/weir-io/weir/internal/auth"
	"github.com/weir-io/weir/policystore"
)

// How long a change waits for its record, if the call allows twice as long.
const (
	namedWait   = 5 * time.Second
	unnamedWait = time.Second
)

// ErrUnrecorded is wrapped by the error of a change that was not made because its record could not be.
var ErrUnrecorded = errors.New("nothing was changed, because the audit log did not take the record")

// A Recorder puts changes that are no entries of the replicated log into the chain. A nil Recorder only makes them.
type Recorder struct {
	Store  *policystore.Store
	Access *AccessLog
}

// Do records a change and then makes it; of r it takes action, object, before, after and reason. The record has the
// outcome accepted. If change fails, a second one has the outcome failed.
//
// A change is refused while an audit file cannot be written, and a principal's also without a leader. Otherwise a
// change that gets no record is noted in the access log.
func (c *Recorder) Do(ctx context.Context, r chain.Record, change func() error) error {
	if c == nil {
		return change()
	}
	r.Actor, r.Outcome = cmp.Or(r.Actor, policystore.Anonymous), "accepted"
	if err := c.note(ctx, r); err != nil {
		return fmt.Errorf("%w: %w", ErrUnrecorded, err)
	}
	err := change()
	if err != nil {
		r.Outcome, r.Reason = "failed", err.Error()
		_ = c.note(context.WithoutCancel(ctx), r) // the error of the change says more
	}
	return err
}

func (c *Recorder) note(ctx context.Context, r chain.Record) error {
	caller := cmp.Or(auth.CallerOf(ctx), &auth.Caller{})
	named, wait := caller.Name != "", unnamedWait
	if named {
		wait = namedWait
	}
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	err := c.Store.Note(ctx, r, named)
	if err == nil {
		return nil
	}
	refused := errors.Is(err, policystore.ErrAudit) || named && !errors.Is(err, policystore.ErrUnknown)
	event := auth.Event{
		Actor: caller.Name, Credential: caller.Credential, Address: caller.Address, Action: r.Action, Object: r.Object,
		Outcome: "unrecorded", Reason: err.Error(),
	}
	if refused {
		event.Outcome = "denied"
	} else {
		err = nil
	}
	c.Access.Record(event)
	return err
}

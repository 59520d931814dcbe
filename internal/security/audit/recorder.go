package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/policystore"
)

// How long a change waits for its record, if the call allows twice as long.
const (
	neededWait = 5 * time.Second
	shortWait  = time.Second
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
	named := caller(ctx).Name != ""
	missed := c.note(ctx, r, named)
	switch {
	case errors.Is(missed, policystore.ErrAudit), named && missed != nil:
		c.logAccess(ctx, r, "denied", missed)
		return fmt.Errorf("%w: %w", ErrUnrecorded, missed)
	case missed != nil:
		c.logAccess(ctx, r, "unrecorded", missed)
	}
	err := change()
	if err != nil && missed == nil {
		r.Outcome, r.Reason = "failed", status.Convert(err).Message()
		if c.note(context.WithoutCancel(ctx), r, false) != nil {
			c.logAccess(ctx, r, "failed", err)
		}
	}
	return err
}

func caller(ctx context.Context) *auth.Caller { return cmp.Or(auth.CallerOf(ctx), &auth.Caller{}) }

// note adds a record. One that is needed waits longer, and for an election.
func (c *Recorder) note(ctx context.Context, r chain.Record, needed bool) error {
	wait := shortWait
	if needed {
		wait = neededWait
	}
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return c.Store.Note(ctx, r, needed)
}

func (c *Recorder) logAccess(ctx context.Context, r chain.Record, outcome string, why error) {
	who := caller(ctx)
	c.Access.Record(auth.Event{
		Actor: who.Name, Credential: who.Credential, Address: who.Address, Action: r.Action, Object: r.Object, Outcome: outcome, Reason: why.Error(),
	})
}

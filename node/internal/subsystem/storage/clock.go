package storage

import (
	"time"

	"github.com/weir-io/weir/cluster/control"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/storage/localcopy"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/node/internal/subsystem/member"
)

// maxClockError is how far a node moves its time forward to meet its local copy. It covers a clock that was
// set in the wrong time zone. Beyond it, the copy is as likely to be wrong as the clock.
const maxClockError = 24 * time.Hour

// A clockCheck compares the node's clock with its local copy before it passes the copy on.
type clockCheck struct {
	control.Copies
	member *member.Member
	env    subsystem.Env
}

// Loaded implements localcopy.Node. After a stop of all nodes, only their copies tell that the clocks were set
// back. A node's time then goes on from its copy's, as after a step back while it runs.
func (c clockCheck) Loaded(copies []recovery.Copy) {
	var written int64
	for i := range copies {
		written = max(written, copies[i].AsOf)
	}
	behind := time.Duration(written - c.env.Clock.Now())
	system, settable := c.env.Clock.(*clock.System)
	switch {
	case behind > recovery.MaxAhead && behind <= maxClockError && settable:
		c.env.Log.Warn("the machine's clock is behind the local copy of counts: time goes on from the copy; check the time service",
			"by", behind.Round(time.Second), condition.Event)
		system.Advance(behind)
	case written != 0 && -behind > maxClockError:
		c.env.Log.Warn("the local copy of counts is old by this machine's clock, so counts may have expired: "+
			"if the node was not off for so long, check the time service", "age", (-behind).Round(time.Hour), condition.Event)
	}
	if store := c.member.Store; store.Restored() && store.Policies().Metered() {
		localcopy.Reopen(copies)
	}
	c.Copies.Loaded(copies)
}

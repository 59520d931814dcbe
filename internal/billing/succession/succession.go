// Package succession gives a client's new record its history. The state machine does that for each change in the log, and
// the leader does it beforehand to learn the client's period. It is pure.
package succession

import (
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/records"
)

// A Change is what a log entry says about the replacement of a record.
type Change struct {
	// At is the time of the entry. The past from before Oldest is dropped.
	At, Oldest time.Time
	// KnownStart is set if the start of the new record begins no period, even if it is later than that of the old one.
	KnownStart bool
	// Ends is set if all members know [terms.End]. Once a history has ends, it keeps them up to date in any case.
	Ends bool
}

// Apply returns the record c as it is in force after it has replaced was, which is nil for a new client.
func Apply(c, was *records.Client, change Change) *records.Client {
	if change.KnownStart && was != nil {
		started := *was
		started.Start = c.Start
		was = &started
	}
	var before []terms.End
	if was != nil {
		before = was.Past().Ends()
	}
	c = c.After(was, change.At, change.Oldest)
	ends := terms.NextEnds(before, endsOf(c), change.At)
	tracked := change.Ends || before != nil
	if ends == nil || !tracked || c.Expired(change.At.UnixNano()) {
		return c
	}
	past := c.Past()
	if len(past) == 0 {
		past = c.History().Before(change.At, terms.Move)
	}
	return c.WithPast(past.WithEnds(ends))
}

// endsOf returns the times at which the tier and the record of a client end.
func endsOf(c *records.Client) (times []time.Time) {
	for _, at := range []*time.Time{c.TierUntil, c.Expires} {
		if at != nil {
			times = append(times, *at)
		}
	}
	return times
}

// Package shortcut decides the checks of other nodes' keys that need not, or must not, take the usual way to their owners.
//
// There are three shortcuts. A check of an eventual policy passes at once while it is far from its limit. A denial that an
// owner has just given many times is repeated. And a key that its owner has denied for long stays denied while that owner
// does not respond.
//
// A node passes every batch to [Shortcuts.Before] once it has decided its own keys, and to [Shortcuts.After] once the owners
// have decided the rest. Shortcuts are safe for concurrent use. They are handed the time, do no I/O and start no goroutine, so
// the simulator runs them too.
package shortcut

import (
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/eventual"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/denial"
	"github.com/weir-io/weir/ring"
)

// Shortcuts is what one process knows of the verdicts of owners.
type Shortcuts struct {
	denials   *denial.Table
	overlay   *overlay.Overlay
	hot       hotDenials
	estimates eventual.Table
	estimated atomic.Int64
}

// New returns Shortcuts that keep long denials in a table, and book those that they repeat in the node's overlay.
func New(denials *denial.Table, o *overlay.Overlay) *Shortcuts {
	return &Shortcuts{denials: denials, overlay: o}
}

// A Pass is the way of one batch through the shortcuts. The caller sets the exported fields before [Shortcuts.Before].
type Pass struct {
	// Table is the one that the batch is routed by.
	Table *ring.Table
	// Now is when the node has decided its own keys, by the clock of limits.
	Now int64
	// Since is the time since the process began. It is needed only if items are left for other nodes.
	Since time.Duration
	// Leased is set if the node has had one lease since before Now. Otherwise it may be cut off.
	Leased bool
	// Withheld is set if the node has lost its lease while it decided. Its verdicts then do not count.
	Withheld bool
	// Behind is set while the owners do not keep up with the reports of estimated hits.
	Behind bool

	// Estimated is set by Before if it has admitted hits that are due to be reported.
	Estimated bool

	asked      reading
	givesBack  bool
	restricted []restriction
}

func (p *Pass) moment(now int64) eventual.Moment {
	return eventual.Moment{Now: now, Members: int64(max(len(p.Table.Members), 1))}
}

// Before takes the places of the items that the node has not decided as their owner, in rising order. It decides those that
// need not wait for their owners, and returns the other places.
func (s *Shortcuts) Before(p *Pass, b *charge.Batch, rest []int32) []int32 {
	if len(rest) == 0 && len(p.Table.Members) <= 1 && !s.denials.KeepsAll {
		return rest // no other node has a count, and nothing reads the denials
	}
	p.givesBack = givesBack(b.Charges)
	if len(rest) < len(b.Items) {
		s.recordOwn(p.Now, b, rest)
	}
	if len(rest) == 0 {
		return rest
	}
	p.asked = reading{mono: p.Since, now: p.Now, epoch: p.Table.Epoch, refunds: s.hot.refunds.Load()}
	if p.Leased && !p.Withheld && !p.Behind {
		rest = s.estimate(p, b, rest)
	}
	if !p.givesBack && !p.Withheld {
		rest = s.hot.repeat(p.asked, b, rest)
	}
	p.restricted = s.restrict(p.Now, b, rest)
	return rest
}

// After takes the places that Before has returned, once their items are decided. now is by the clock of limits, and is needed
// only if there are any. After completes the statuses of exhausted keys, and learns from the others.
func (s *Shortcuts) After(p *Pass, now int64, b *charge.Batch, rest []int32) {
	s.denyRestricted(now, b, p.restricted)
	for _, i := range rest {
		s.record(now, b, &b.Items[i])
		s.learnCounts(eventual.Call{Moment: p.moment(now), Began: p.Since}, b, &b.Items[i])
	}
	s.hot.record(p.asked, now, b, rest)
	if p.givesBack {
		s.hot.void(b.Charges)
		s.denials.ForgetRefunded(b.Charges)
	}
}

// Forget drops the denials that may have become untrue, because charges were reset or have given hits back.
func (s *Shortcuts) Forget(charges []bucket.Charge) {
	s.hot.void(charges)
	for i := range charges {
		s.denials.Forget(charges[i].Bucket())
	}
}

// Counts returns how many items were estimated, and how many got a repeated denial.
func (s *Shortcuts) Counts() (estimated, repeated int64) {
	return s.estimated.Load(), s.hot.repeated.Load()
}

// givesBack reports whether one of the charges returns hits.
func givesBack(charges []bucket.Charge) bool {
	for i := range charges {
		if charges[i].Intent == bucket.Return {
			return true
		}
	}
	return false
}

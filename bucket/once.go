package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// An Extra is what only a few charges carry. They report hits, return them or refund them.
type Extra struct {
	// Once, unless it is 0, keeps further charges of the bucket with the same number from having an effect.
	Once uint64
	// Name, unless it is empty, says what the bucket stands for in the ledger. It has at most MaxName bytes.
	Name string
	// Unheeded is set if a member may ignore Once, so the charge must not be sent twice. It stays in this node.
	Unheeded bool
}

// AppliedDomain is the [Rule.Domain] of the records by which a store knows what it has applied once.
const AppliedDomain uint64 = 3

// appliedTime returns for how long the store keeps a new record of a charge. The more of its memory such records take,
// the shorter that is.
func (s *Store) appliedTime() time.Duration {
	var bytes int64
	if a := s.rules.account(&Rule{Domain: AppliedDomain}); a != nil {
		bytes = a.bytes[poolOwn].Load() + a.bytes[poolCopies].Load()
	}
	switch memory := s.budget.Used() + s.budget.Free(); {
	case bytes < memory/64:
		return 24 * time.Hour
	case bytes < memory/16:
		return 10 * time.Minute
	}
	return time.Minute
}

// applies acts on the Extra of a charge at a time of its partition, and reports false if the charge is a repetition.
func (s *Store) applies(p *partition, now int64, c *Charge) bool {
	if c.Extra == nil {
		return true
	}
	if c.Extra.Name != "" && c.Day != 0 {
		p.name(now, c)
	}
	if c.Extra.Once == 0 {
		return true
	}
	id := recordID{of: c.Bucket().Xor(Hash{Lo: c.Extra.Once}), kind: appliedRecord}
	if i := p.find(id.hash()); i >= 0 && p.slots[i].until > now || s.unrecorded.has(id.hash()) {
		return false
	}
	until := now + int64(s.appliedTime())
	if i := p.record(id, AppliedDomain, now, until); i >= 0 {
		p.slots[i].until = until // an expired one may not have been freed yet
		p.rewrite(i, now, limit.State{})
	} else {
		s.unrecorded.add(id.hash())
	}
	return true
}

// A Deferred is what a node leaves to a bucket's owner, which it could not reach.
type Deferred struct {
	Day int32
	// Used and Denied are booked on that day.
	Used, Denied int64
	// With Once, the hits of the tally are reported or returned as Intent says, unless that was done before.
	Extra
	Intent Intent
	// LostSince, unless it is 0, is the time from which the node had no room for some bookings of the partition.
	LostSince int64
}

// addDeferred does what a tally leaves to the owner, and reports whether its hits are still to be added. now is the
// partition's time.
func (s *Store) addDeferred(p *partition, now int64, t *Tally) bool {
	d := t.Deferred
	c := &Charge{Hash: t.Hash, Rule: t.Rule, Intent: d.Intent, Day: d.Day, Extra: &d.Extra}
	for _, cell := range t.Cells {
		c.Hits += int64(cell.Val)
	}
	if d.LostSince != 0 {
		p.recordLoss(Loss{min(d.LostSince, now) - lossMargin, now})
	}
	if c.Day != 0 && d.Once == 0 {
		p.book(now, c, usedRecord, max(d.Used, -p.refundable(c)))
		p.book(now, c, deniedRecord, d.Denied)
		p.book(now, c, degradedRecord, 1)
	}
	if !s.applies(p, now, c) || c.Hits == 0 {
		return false
	}
	status := Status{Allowed: true}
	// The cells of a tally would fill a token bucket only up to its burst, and a report may go beyond that.
	drains := c.Rule.Limit.Algorithm == TokenBucket || c.Rule.Limit.Algorithm == LeakyBucket
	adjusted := (c.Intent == Return || drains) && s.adjustIn(&status, p, c.Bucket(), now, c)
	p.bookTaken(&status, now, c)
	return c.Intent == Report && !adjusted
}

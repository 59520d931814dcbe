package bucket

import "github.com/weir-io/weir/bucket/internal/ledger"

// An Extra is what only a few charges carry. They report hits, return them or refund them.
type Extra struct {
	// Once, unless it is 0, keeps further charges of the bucket with the same number from having an effect.
	Once uint64
	// Name, unless it is empty, says what the bucket stands for in the ledger. It has at most MaxName bytes.
	Name string
	// Unheeded is set if a member may ignore Once, so the charge must not be sent twice. It stays in this node.
	Unheeded bool
}

// account returns where the ledger books a charge that has a Day.
func (c *Charge) account() ledger.Account {
	return ledger.Account{Bucket: c.Bucket(), Rule: c.Rule, Day: c.Day}
}

// bookAsked tells the ledger the verdict on a metered charge that was to be taken. now is the partition's time.
func (p *partition) bookAsked(status *Status, now int64, c *Charge) {
	if status.Allowed {
		p.books.Taken(status, now, c.account(), c.Hits)
	} else {
		p.books.Denied(status, now, c.account())
	}
}

// bookApplied tells the ledger of hits that were reported or returned, if they are metered.
func (p *partition) bookApplied(status *Status, now int64, c *Charge) {
	switch {
	case c.Day == 0:
	case c.Intent == Return:
		p.books.Returned(status, now, c.account(), c.Hits)
	default:
		p.books.Taken(status, now, c.account(), c.Hits)
	}
}

// applies acts on the Extra of a charge at a time of its partition, and reports false if the charge is a repetition.
func (p *partition) applies(now int64, c *Charge) bool {
	if c.Extra == nil {
		return true
	}
	if c.Extra.Name != "" && c.Day != 0 {
		p.books.Name(now, c.account(), c.Extra.Name)
	}
	return c.Extra.Once == 0 || p.books.Once(now, c.Bucket(), c.Extra.Once)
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
		p.books.Lost(d.LostSince, now)
	}
	if c.Day != 0 && d.Once == 0 {
		p.books.Deferred(now, c.account(), d.Used, d.Denied)
	}
	first := p.applies(now, c)
	if !first || c.Hits == 0 {
		return false
	}
	status := Status{Allowed: true}
	// The cells of a tally would fill a token bucket only up to its burst, and a report may go beyond that.
	adjusted := (c.Intent == Return || c.Rule.Limit.Drains()) && s.adjustIn(&status, p, c.Bucket(), now, c)
	p.bookApplied(&status, now, c)
	return c.Intent == Report && !adjusted
}

package bucket

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/internal/turns"
	"github.com/weir-io/weir/bucket/limit"
)

// waits reports whether a charge may be booked for a later turn.
func (c *Charge) waits() bool { return c.Extra != nil && c.Extra.MaxWait > 0 }

// withTurn finds the first moment at which all waiting charges conform. Unless they all do so now as plain charges, it
// returns a copy of the charges in which they carry it. Their partitions are locked.
func (s *Store) withTurn(now int64, charges []Charge) []Charge {
	var turn time.Duration
	queued := false
	for settled := false; !settled; {
		settled = true
		for i := range charges {
			c := &charges[i]
			if !c.waits() {
				continue
			}
			var status Status
			p := s.of(c)
			at := p.Time(now)
			last := s.ownTurn(&status, p, at, c, c.Hits)
			if last <= turn {
				continue
			}
			next := min(last, p.freeTurn(at, c, turn))
			settled = settled && next == turn
			turn, queued = next, true
		}
	}
	if !queued {
		return charges
	}
	charges = slices.Clone(charges)
	for i := range charges {
		if c := &charges[i]; c.waits() {
			c.Extra = new(*c.Extra)
			c.Extra.turn, c.Extra.hasTurn = turn, true
		}
	}
	return charges
}

// freeTurn returns the time until the hits of a charge fit among the turns that were given back, from a wait on. It returns
// the longest duration if they fit nowhere.
func (p *partition) freeTurn(at int64, c *Charge, wait time.Duration) time.Duration {
	sl, rule := p.Get(c.Bucket())
	if rule == nil {
		return math.MaxInt64
	}
	from := max(at+int64(wait), sl.Last, sl.Until, p.turns.NotBefore(c.Bucket(), at))
	turn, found := p.turns.Earliest(c.Bucket(), &rule.Limit, from, c.Hits)
	if !found {
		return math.MaxInt64
	}
	return time.Duration(turn - at)
}

// ownTurn sets what a token or leaky bucket says to n hits, and returns the time until they could begin behind all
// booked turns, or Never. That includes a block. A leaky bucket's queue may be longer than its burst, since MaxWait
// bounds it.
func (s *Store) ownTurn(status *Status, p *partition, at int64, c *Charge, n int64) time.Duration {
	s.askAll(status, p, c.Bucket(), at, c.Rule, n, false)
	switch {
	case status.RetryAfter == Never:
		return Never
	case c.Rule.Limit.Algorithm == LeakyBucket:
		return status.Reset
	}
	return max(status.RetryAfter, time.Duration(p.turns.NotBefore(c.Bucket(), at)-at))
}

// askTurn decides a charge that carries a turn. It reports false if the charge is to be decided like any other: its
// hits never fit, or memory has no room for its bucket.
func (s *Store) askTurn(status *Status, p *partition, at int64, c *Charge, n int64, take bool) (decided bool) {
	turn, own, l := c.Extra.turn, s.ownTurn(status, p, at, c, n), &c.Rule.Limit
	own = min(own, turn) // a turn that was given back comes earlier
	queueTooLong := l.Algorithm == LeakyBucket && l.MaxWait >= 0 && turn > l.MaxWait
	switch {
	case own == Never:
		return false
	case own > c.Extra.MaxWait:
		status.Allowed, status.Remaining, status.RetryAfter, status.Wait = false, 0, own, 0
	case queueTooLong:
		status.Allowed, status.Remaining, status.RetryAfter, status.Wait = false, 0, turn-l.MaxWait, 0
	case !take:
		status.Allowed, status.Paused, status.RetryAfter, status.Wait = true, false, 0, turn
	case !s.bookTurn(status, p, at, c, n):
		return false
	}
	if take {
		p.bookAsked(status, at, c)
	}
	return true
}

// bookTurn takes n hits for the turn of a charge. It reports false if there is no token or leaky bucket to take them of.
func (s *Store) bookTurn(status *Status, p *partition, now int64, c *Charge, n int64) (booked bool) {
	rule := s.adapted(c.Rule)
	if !p.Ensure(c.Bucket(), rule, now) {
		return false
	}
	var before limit.State
	turn := now + int64(c.Extra.turn)
	p.Charge(c.Bucket(), rule, now, func(sl *slots.Slot, has *Rule) bool {
		l, at := &has.Limit, max(now, sl.Last)
		if !l.Drains() || l.Count == 0 { // a newer version of the policy has changed it
			return false
		}
		before = sl.State
		wait := time.Duration(max(turn-at, 0))
		end, reused := p.turns.Take(c.Bucket(), l, at, max(turn, at), n)
		if reused {
			l.Book(status, &sl.State, at, 0, wait) // the backlog already has the hits
			status.Receipt = Receipt(end)
		} else {
			l.Book(status, &sl.State, at, n, wait)
		}
		status.Cold = p.Uncertain(sl, rule, at)
		sl.Use(at)
		if n > 0 {
			p.receipt(status, l, sl.Gen)
		}
		status.Round(at - now)
		booked = true
		return true
	})
	if booked && n > 0 && turn > now {
		p.turns.Booked(c.Bucket(), rule, before, now, turn)
	}
	return booked
}

// returnsTurn reports whether the refund of a charge gives a turn back to a bucket in which others may wait. It does so
// if the turn was not used, or if its request was denied after the booking.
func (p *partition) returnsTurn(now int64, name Hash, c *Charge) bool {
	isTurn := c.waits() || (c.Extra != nil && c.Extra.Unused)
	return isTurn && c.Rule.Limit.Drains() && p.turns.HasQueue(name, now)
}

// returnTurn frees the time of a turn, and reports whether any of it was left. by is as for giveBack.
func (p *partition) returnTurn(now int64, c *Charge, by *Limit, receipt Receipt) (back bool) {
	p.Change(c.Bucket(), func(sl *slots.Slot, rule *Rule) bool {
		unused := turns.Unused{By: cmp.Or(by, &rule.Limit), Hits: c.Hits, Skipped: int64(c.Extra.Skipped), Receipt: receipt}
		back = stampedBy(receipt, sl.Gen) && p.turns.Return(c.Bucket(), rule, &sl.State, max(now, sl.Last), unused)
		return back
	})
	return back
}

package bucket

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket/internal/slots"
)

// waits reports whether a charge may be booked for a later turn.
func (c *Charge) waits() bool { return c.Extra != nil && c.Extra.MaxWait > 0 }

// withTurn finds the first moment at which all waiting charges conform. If that is later than now, it returns a copy
// of the charges in which they carry it. Their partitions are locked.
func (s *Store) withTurn(now int64, charges []Charge) []Charge {
	var turn time.Duration
	for i := range charges {
		if c := &charges[i]; c.waits() {
			var status Status
			p := s.of(c)
			turn = max(turn, s.ownTurn(&status, p, p.Time(now), c, c.Hits))
		}
	}
	if turn == 0 {
		return charges
	}
	charges = slices.Clone(charges)
	for i := range charges {
		if c := &charges[i]; c.waits() {
			c.Extra = new(*c.Extra)
			c.Extra.turn = turn
		}
	}
	return charges
}

// ownTurn sets what a token or leaky bucket says to n hits, and returns the time until they could begin, or Never.
// That includes a block. A leaky bucket's queue may be longer than its burst, since MaxWait bounds it.
func (s *Store) ownTurn(status *Status, p *partition, at int64, c *Charge, n int64) time.Duration {
	s.askAll(status, p, c.Bucket(), at, c.Rule, n, false)
	if c.Rule.Limit.Algorithm == LeakyBucket && status.RetryAfter != Never {
		return status.Reset
	}
	return status.RetryAfter
}

// askTurn decides a charge that carries a turn. It reports false if the charge is to be decided like any other: its
// hits never fit, or memory has no room for its bucket.
func (s *Store) askTurn(status *Status, p *partition, at int64, c *Charge, n int64, take bool) (decided bool) {
	turn, own, l := c.Extra.turn, s.ownTurn(status, p, at, c, n), &c.Rule.Limit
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
	p.Charge(c.Bucket(), rule, now, func(sl *slots.Slot, has *Rule) bool {
		l, at := &has.Limit, max(now, sl.Last)
		if !l.Drains() || l.Count == 0 { // a newer version of the policy has changed it
			return false
		}
		l.Book(status, &sl.State, at, n, max(c.Extra.turn-time.Duration(at-now), 0))
		status.Cold = p.Uncertain(sl, rule, at)
		sl.Use(at)
		if n > 0 {
			p.receipt(status, l, sl.Gen)
		}
		status.Round(at - now)
		booked = true
		return true
	})
	return booked
}

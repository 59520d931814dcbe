package bucket

// This file makes the attempts of one check count once, by its CheckID: see docs/adr/0069.

import (
	"math"
	"time"

	"github.com/weir-io/weir/bucket/internal/takes"
	"github.com/weir-io/weir/bucket/limit"
)

// transitTime allows for the time that a repeat takes from its client to the owner, which its CheckAge lacks.
const transitTime = 2 * time.Second

// identified reports whether other attempts of the charge's check are recognised.
func (c *Charge) identified() bool { return c.CheckID != 0 && c.Hits > 0 }

func (c *Charge) takeKey() takes.Key {
	key := takes.KeyOf(c.Bucket(), c.CheckID)
	key.Digest, key.Hits = c.CheckDigest, uint32(min(c.Hits, math.MaxUint32))
	return key
}

// askOnce is charge for hits that are asked for with a CheckID.
func (s *Store) askOnce(status *Status, p *partition, now int64, c *Charge, n int64, take bool) {
	if c.Rule.Limit.Algorithm == Concurrency {
		if denied := s.handleEndedPermit(status, p, now, c); denied {
			return
		}
	}
	first, found := s.takes.Find(c.takeKey(), take)
	if !found {
		s.chargeAsked(status, p, now, c, n, take)
		served := status.Allowed || c.Shadow
		if take && served {
			s.remember(status, p, now, c)
		}
		return
	}
	at := p.Time(now)
	if !first.Allowed { // it is a shadow's
		s.askAll(status, p, c.Bucket(), at, c.Rule, n, false)
		return
	}
	s.askAll(status, p, c.Bucket(), at, c.Rule, 0, false)
	status.Allowed = true
	status.Paused = false
	status.RetryAfter = 0
	status.Wait = max(first.Wait-time.Duration(max(now-first.At, 0)), 0)
	status.Skipped = first.Skipped
	status.Degraded = first.Degraded
	status.Round(0)
	if !take {
		return
	}
	status.Receipt = first.Receipt
	if c.Day != 0 { // the node that was asked first may never send the bucket's name
		p.books.Taken(status, at, new(c.booking()), 0)
	}
}

// handleEndedPermit keeps an attempt from sharing a take whose permit has ended. It either denies the attempt, or erases
// the take so that the attempt asks for a new permit.
//
// If the permit has ended before its ttl, the caller got an answer and has released it. Nobody would release the new
// permit of an attempt that was held up until then, so that attempt is denied. Two first attempts are different: their
// caller uses its id again, and waits for the answer.
func (s *Store) handleEndedPermit(status *Status, p *partition, now int64, c *Charge) (denied bool) {
	first, found := s.takes.Find(c.takeKey(), false)
	if !found || !first.Allowed || s.holdsPermit(p, now, c, first.Receipt) {
		return false
	}
	left := c.Rule.Limit.TTL - time.Duration(now-first.At)
	released := first.Receipt != 0 && left > 0
	repeated := first.ByRepeat || c.CheckAge > 0
	if !released || !repeated {
		s.takes.Erase(c.takeKey())
		return false
	}
	s.askAll(status, p, c.Bucket(), p.Time(now), c.Rule, 0, false)
	status.Allowed, status.RetryAfter = false, left
	status.Round(0)
	return true
}

// holdsPermit reports whether the permit of a receipt is still held in the bucket of a charge, or in the reserve.
func (s *Store) holdsPermit(p *partition, now int64, c *Charge, receipt Receipt) bool {
	name, at := c.Bucket(), p.Time(now)
	if receipt&ofReserve != 0 {
		p, name, at = &s.reserve, s.reserveOf(c), now
		p.Lock()
		defer p.Unlock()
	}
	sl, rule := p.Get(name)
	if rule == nil || rule.Limit.Algorithm != Concurrency {
		return false
	}
	return limit.HoldsPermits(&sl.State, &p.Heap().Arena, max(at, sl.Last), receipt)
}

// remember records what a charge has taken or reported. If an earlier attempt may have been counted without being
// remembered here, it marks the row.
func (s *Store) remember(status *Status, p *partition, now int64, c *Charge) {
	p.beginRemembering(now)
	forgotten := s.takes.Add(c.takeKey(), takes.Take{
		At: now, Receipt: status.Receipt, Wait: status.Wait, Skipped: status.Skipped, Allowed: status.Allowed, Degraded: status.Degraded,
		ByRepeat: c.CheckAge > 0,
	})
	firstAttempt := now - int64(c.CheckAge+transitTime)
	if firstAttempt <= max(forgotten, p.remembersSince) {
		p.markRepeat(now, c)
	}
}

// beginRemembering records that the partition serves, so that all its later takes are in this store's table.
func (p *partition) beginRemembering(now int64) {
	if p.remembersSince == 0 {
		p.remembersSince = now
	}
}

// markRepeat marks the row of a metered charge, unless that is the first attempt of its check.
func (p *partition) markRepeat(now int64, c *Charge) {
	if c.CheckAge > 0 && c.Day != 0 {
		p.books.Doubt(p.Time(now), new(c.booking()))
	}
}

// releaseTake undoes one attempt of a check, and reports whether its hits are to be given back. They stay taken while
// another attempt has been answered with them.
func (s *Store) releaseTake(p *partition, now int64, c *Charge, receipt Receipt) (due bool) {
	shared, found := s.takes.Release(c.takeKey(), receipt)
	if !found {
		p.markRepeat(now, c)
	}
	return !shared
}

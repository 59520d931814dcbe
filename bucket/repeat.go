package bucket

// This file makes the attempts of one check count once, by its CheckID: see docs/adr/0069.

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/takes"
)

// transitTime allows for the time that a repeat takes from its client to the owner, which its CheckAge lacks.
const transitTime = 2 * time.Second

// identified reports whether other attempts of the charge's check are recognised.
func (c *Charge) identified() bool { return c.CheckID != 0 && c.Hits > 0 }

func (c *Charge) takeKey() takes.Key { return takes.KeyOf(c.Bucket(), c.CheckID) }

// askOnce is charge for hits that are asked for with a CheckID.
func (s *Store) askOnce(status *Status, p *partition, now int64, c *Charge, n int64, take bool) {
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

// remember records what a charge has taken or reported. If an earlier attempt may have been counted without being
// remembered here, it marks the row.
func (s *Store) remember(status *Status, p *partition, now int64, c *Charge) {
	p.beginRemembering(now)
	forgotten := s.takes.Add(c.takeKey(), takes.Take{
		At: now, Receipt: status.Receipt, Wait: status.Wait, Skipped: status.Skipped, Allowed: status.Allowed, Degraded: status.Degraded,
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
func (s *Store) releaseTake(p *partition, now int64, c *Charge) (due bool) {
	shared, found := s.takes.Release(c.takeKey())
	if !found {
		p.markRepeat(now, c)
	}
	return !shared
}

package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Charge asks one bucket for hits.
type Charge struct {
	Hash   Hash  // H of the key; its partition is the bucket's partition
	Rule   *Rule // never nil
	Hits   int64 // >= 0; 0 asks whether there is no debt
	Shadow bool  // denies nothing, taken only if the enforcing charges are
	Intent Intent
	Leave  uint8 // the percent of the limit that must remain after hits that are asked for
	// OwnerOnly has a node that is not the owner refuse the charge, whatever its rights and the fail mode.
	OwnerOnly bool
	Day       int32  // on which the ledger books it, as DayOf counts; 0 = it is not metered
	Extra     *Extra // nil for most
	// CheckID, unless it is 0, is the same in all attempts of one check and in its late report. The owner counts them once.
	CheckID uint64
	// CheckAge is how long ago the first attempt of that check was sent. It is 0 in the first attempt.
	CheckAge time.Duration
	// CheckDigest is a hash of that check's request, or 0 if it is not known. Another digest makes another check.
	// A reservation has that of [chargekind.ReservationDigest]. Without one, it is never a repeat.
	CheckDigest uint32
	// Eventual is set if the charge's policy has eventual consistency. Only the asked node reads it.
	Eventual bool
	// Estimated is set in the report of hits that the asked node has admitted by itself. Only that node reads it.
	Estimated bool
	// Converts has a peek convert the bucket to Rule, as a take does. Other peeks convert a copy.
	Converts bool
}

// Bucket returns the name of the bucket that c charges.
func (c *Charge) Bucket() Hash { return c.Hash.Xor(c.Rule.Hash) }

// charge asks the bucket of c, whose partition is locked, for n hits. If memory has no room
// for the bucket, its rule's fail mode answers.
func (s *Store) charge(status *Status, p *partition, now int64, c *Charge, n int64, take bool) {
	switch {
	case c.Intent != Ask:
		s.adjust(status, p, now, c, take)
	case c.identified():
		s.askOnce(status, p, now, c, n, take)
	default:
		s.chargeAsked(status, p, now, c, n, take)
	}
}

// chargeAsked is charge for hits that are asked for, whatever other attempts have taken.
func (s *Store) chargeAsked(status *Status, p *partition, now int64, c *Charge, n int64, take bool) {
	at := p.Time(now)
	if c.opens() != 0 && s.askKnown(status, p, at, c, take) {
		return
	}
	if c.Extra != nil && c.Extra.hasTurn && s.askTurn(status, p, at, c, n, take) {
		return
	}
	if c.Leave != 0 && s.yields(status, p, at, c, n, take) {
		return
	}
	var room bool
	if c.Rule.Global {
		room = s.askAll(status, p, c.Bucket(), at, c.Rule, n, take)
	} else { // saves other rules a call
		room = s.ask(status, p, c.Bucket(), at, c.Rule, n, take)
	}
	if !room {
		s.full(status, now, c, n, take)
	}
	if c.Rule.Limit.Drain && take && !status.Allowed {
		s.drain(status, p, at, c, n)
	}
	if c.Rule.Signal != 0 {
		rules.RetryScaled(c.Rule, status, n)
	}
	if take && (c.Day != 0 || c.Extra != nil) {
		p.bookAsked(status, at, c)
	}
}

// yields reports whether n hits would use the part of a limit that their charge must leave free, and sets the status
// then. Such a denial starts no block, which would hit the other requests too.
func (s *Store) yields(status *Status, p *partition, at int64, c *Charge, n int64, take bool) bool {
	free := (s.adapted(c.Rule).Limit.Most()*int64(c.Leave) + 99) / 100
	if !s.askAll(status, p, c.Bucket(), at, c.Rule, min(n, limit.MaxBalance+1)+free, false) || status.Allowed {
		return false
	}
	status.Remaining = max(status.Remaining-free, 0)
	if take && c.Day != 0 {
		p.books.Yielded(status, at, new(c.booking()))
	}
	return true
}

// drain takes what remains of a bucket that has refused n hits, and renews its status. A bucket of the
// reserve is left alone, since it is many keys'.
func (s *Store) drain(status *Status, p *partition, at int64, c *Charge, n int64) {
	var rest Status
	if status.Remaining > 0 && status.Degraded == 0 && s.ask(&rest, p, c.Bucket(), at, c.Rule, status.Remaining, true) {
		s.ask(status, p, c.Bucket(), at, c.Rule, n, false)
	}
}

// ask asks one bucket at a time of its partition. A bucket gets a slot only by hits that
// are taken. ok is false if the hits fit but memory has no room to remember them.
func (s *Store) ask(status *Status, p *partition, name Hash, now int64, rule *Rule, n int64, take bool) (ok bool) {
	take = take && n > 0
	rule = s.adapted(rule)
	if p.needsCopy(name, rule, now) {
		return s.askCopy(status, p, name, now, rule, n)
	}
	ok = true
	found := p.Charge(name, rule, now, func(sl *slots.Slot, has *Rule) (changed bool) {
		l, at := &has.Limit, max(now, sl.Last)
		blocked := sl.Until > at
		if !l.Holds() {
			l.Step(status, &sl.State, nil, at, n, take && !blocked)
		} else if room := s.stepHeld(status, p, sl, l, at, n, take && !blocked); !room {
			ok = false
			return false
		}
		status.Cold = p.Uncertain(sl, rule, at)
		switch {
		case blocked:
			status.Block(sl.Until - at)
			status.Paused = l.Block == 0
		case take && status.Allowed:
			sl.Use(at)
			p.receipt(status, l, sl.Gen)
			changed = true
		case take && l.Block > 0 && !p.IsReserve(): // a bucket of the reserve is many keys'
			sl.Until, sl.Last = at+int64(l.Block), at
			status.Block(int64(l.Block))
			changed = true
		}
		status.Round(at - now)
		return changed
	})
	if !found {
		ok = s.askNew(status, p, name, now, rule, n, take)
		status.Cold = ok && p.Cold().Affects(rule, now)
	}
	return ok
}

// stepHeld is Step for a slot whose limit l holds entries, within the memory that its domain may have.
func (s *Store) stepHeld(status *Status, p *partition, sl *slots.Slot, l *Limit, at, n int64, take bool) (ok bool) {
	m := s.place(p, l, n, take)
	m.Stunted = take && p.Stunted(sl, l)
	ok = l.Step(status, &sl.State, &m, at, n, take)
	if !ok || lacksMemory(l, &m) {
		p.Refuse()
	}
	return ok
}

// lacksMemory reports whether a log has merged cells for want of memory. A sliding window does that before memory is short.
func lacksMemory(l *Limit, m *limit.Place) bool { return m.Short && l.Algorithm != SlidingWindow }

// askNew asks a bucket that has no slot, and gives it one when hits are taken.
func (s *Store) askNew(status *Status, p *partition, name Hash, now int64, rule *Rule, n int64, take bool) (ok bool) {
	l := &rule.Limit
	var st limit.State
	if !p.Start(&st, name, rule, now) {
		return false
	}
	m := s.place(p, l, n, take)
	at := now
	l.Step(status, &st, &m, at, n, false)
	if status.Allowed && n > 0 { // something is to be remembered
		if take {
			p.Tidy(now)
		}
		if !p.Admit(name, rule, now) {
			l.Clear(&st, &p.Heap().Arena)
			return false
		}
	}
	if !status.Allowed || !take {
		l.Clear(&st, &p.Heap().Arena)
		status.Round(at - now)
		return true
	}
	at = max(now, p.Earliest())
	if !l.Step(status, &st, &m, at, n, true) {
		l.Clear(&st, &p.Heap().Arena)
		return p.Refuse()
	}
	p.Insert(name, rule, st, now, at)
	p.receipt(status, l, 0)
	status.Round(at - now)
	return true
}

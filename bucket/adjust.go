package bucket

import (
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/base/chargekind"
)

// An Intent says what a charge wants of its bucket.
type Intent uint8

// The intents. The numbers are those of the wire protocol.
const (
	Ask    Intent = iota // hits, if there is room for them
	Report               // count hits that have happened, whether or not there is room
	Return               // give hits back, at most those that count now
	Pause                // block the bucket for as many milliseconds as there are hits; the status's Reset is what is left
	Renew                // only in a release: let the permits last for another ttl instead
)

// adjust does what a charge wants that no bucket can refuse: it reports hits or returns
// them. If take is not set, it only says how the bucket stands.
func (s *Store) adjust(status *Status, p *partition, now int64, c *Charge, take bool) {
	if c.Intent == Pause {
		s.pause(status, p, p.Time(now), c, take)
		return
	}
	metered := take && c.Day != 0 && c.Hits > 0
	repeated := take && c.Kind() == chargekind.Cancels && p.books.Cancelled(p.Time(now), new(c.booking()), c.Extra.Reservation)
	if take && !p.applies(p.Time(now), c) {
		take, repeated = false, repeated || c.Kind() != chargekind.Cancels
	}
	if take && c.identified() {
		_, counted := s.takes.Find(c.takeKey(), true)
		take = !counted
	}
	if !take {
		s.askAll(status, p, c.Bucket(), p.Time(now), c.Rule, 0, false)
	} else {
		p.recordChange(p.Time(now), c.booking(), c.Hits, func() {
			if !s.adjustIn(status, p, c.Bucket(), p.Time(now), c) {
				s.adjustFull(status, now, c)
			}
		})
	}
	status.Allowed, status.RetryAfter, status.Repeated = true, 0, repeated
	if !take && c.Hits == 0 && c.once() {
		status.Tracked = p.books.Repeats(p.Time(now), new(c.booking()), c.Extra.claim())
	}
	if take {
		p.bookApplied(status, p.Time(now), c)
	} else if metered { // it is a repeat, and the node that was asked first may never send the bucket's name
		status.Unnamed = p.books.LacksName(p.Time(now), new(c.booking()))
	}
	if take && c.identified() { // an attempt of the check may still be on its way
		s.remember(&Status{Allowed: true}, p, now, c)
	}
}

// adjustFull is adjust for a key that memory has no room for.
func (s *Store) adjustFull(status *Status, now int64, c *Charge) {
	most := c.Rule.Limit.Most()
	*status = Status{Limit: most, Remaining: most}
	if c.Rule.FailMode == FailLocal {
		r := &s.reserve
		r.Lock()
		defer r.Unlock()
		s.adjustIn(status, r, s.reserveOf(c), now, c)
	}
	status.Degraded = Memory
}

// adjustIn adjusts one bucket at a time of its partition, and reports false if memory has
// no room for what is to be remembered.
func (s *Store) adjustIn(status *Status, p *partition, name Hash, now int64, c *Charge) (ok bool) {
	c = p.withoutLackedHits(now, c)
	rule := s.adapted(c.Rule)
	mayOwe := rule.Limit.IsBalance() && rule.Terms.Known // later grants pay the debt
	addsNothing := c.Intent == Return || c.Hits == 0 || (rule.Limit.Count == 0 && !mayOwe)
	if addsNothing && !p.Has(name) && p.LostSpending(name, rule) == 0 {
		return s.askAll(status, p, name, now, c.Rule, 0, false)
	}
	if !p.Ensure(name, rule, now) {
		return false
	}
	p.Adopt(name, rule, now)
	shared := p.changeHits(name, now, func(sl *slots.Slot, l *Limit, at int64) bool {
		m := limit.Place{Heap: p.Heap(), Stunted: p.Stunted(sl, l)}
		if room := c.apply(l, &sl.State, &m, at); !room {
			return false
		}
		if lacksMemory(l, &m) {
			p.Refuse()
		}
		if sl.Last < at { // else it may have begun just now
			sl.Use(at)
		}
		l.Step(status, &sl.State, &m, at, 0, false)
		p.narrow(status, c, l, sl.State, m.Heap, at, 0)
		status.Cold = p.Uncertain(sl, c.Rule, at)
		if sl.Until > at {
			status.Block(sl.Until - at)
		}
		status.Round(at - now)
		ok = true
		return true
	})
	if !shared {
		status.Degraded = Memory // the hits count in this region only
	}
	return ok
}

// apply changes a state by a report or a refund at a time, and reports false if memory has no room for that.
func (c *Charge) apply(l *Limit, st *limit.State, m *limit.Place, at int64) (room bool) {
	switch {
	case c.Intent == Return && c.late():
		l.GiveBackFrom(st, m, at, c.usedAt(at), stillCounted(l, c.Hits, c.usedAt(at), at))
		return true
	case c.Intent == Return:
		l.GiveBack(st, m, at, c.Hits)
		return true
	case c.late() && c.Hits > 0 && !l.IsBalance():
		happened := limit.Cell{At: c.usedAt(at), Val: uint64(c.Hits)}
		return l.Add(l, st, m, at, 0, limit.Tally{Cells: []limit.Cell{happened}})
	}
	return l.Report(st, m, at, c.Hits)
}

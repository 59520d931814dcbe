package bucket

import "github.com/weir-io/weir/bucket/limit"

// An Intent says what a charge wants of its bucket.
type Intent uint8

// The intents. The numbers are those of the wire protocol.
const (
	Ask    Intent = iota // hits, if there is room for them
	Report               // count hits that have happened, whether or not there is room
	Return               // give hits back, at most those that count now
)

// adjust does what a charge wants that no bucket can refuse: it reports hits or returns
// them. If take is not set, it only says how the bucket stands.
func (s *Store) adjust(status *Status, p *partition, now int64, c *Charge, take bool) {
	take = take && s.applies(p, p.time(now), c)
	if !take {
		s.askAll(status, p, c.Bucket(), p.time(now), c.Rule, 0, false)
	} else if !s.adjustIn(status, p, c.Bucket(), p.time(now), c) {
		s.adjustFull(status, now, c)
	}
	status.Allowed, status.RetryAfter = true, 0
	if take {
		p.bookTaken(status, p.time(now), c)
	}
}

// adjustFull is adjust for a key that memory has no room for.
func (s *Store) adjustFull(status *Status, now int64, c *Charge) {
	most := c.Rule.Limit.Most()
	*status = Status{Limit: most, Remaining: most}
	if c.Rule.FailMode == FailLocal {
		r := &s.reserve
		r.mu.Lock()
		s.adjustIn(status, r, s.reserveOf(c), now, c)
		r.mu.Unlock()
	}
	status.Degraded = Memory
}

// adjustIn adjusts one bucket at a time of its partition, and reports false if memory has
// no room for what is to be remembered.
func (s *Store) adjustIn(status *Status, p *partition, name Hash, now int64, c *Charge) (ok bool) {
	i := p.find(name)
	if i < 0 {
		if c.Intent == Return || c.Hits == 0 || c.Rule.Limit.Count == 0 {
			return s.askAll(status, p, name, now, c.Rule, 0, false)
		}
		if i = s.begin(p, name, now, s.adapted(c.Rule)); i < 0 {
			return false
		}
	}
	sl := &p.slots[i]
	at := max(now, sl.last)
	l := s.limitAt(p, sl, i, s.adapted(c.Rule), at)
	defer func(was int64) {
		if !p.countChange(i, at, was) {
			status.Degraded = Memory // the hits count in this region only
		}
	}(p.ownBacklog(i, at))
	defer p.reweigh(sl, p.weight(sl))
	m := limit.Place{Heap: &p.heap, Stunted: p.stunted(sl, l)}
	if c.Intent == Return {
		l.GiveBack(&sl.state, &m, at, c.Hits)
	} else if !l.Report(&sl.state, &m, at, c.Hits) {
		return false
	}
	if sl.last < at { // else it may have begun just now
		sl.used(at)
	}
	p.changed(i)
	l.Step(status, &sl.state, &m, at, 0, false)
	s.narrow(status, p, c, ownState{l, sl.state, &m.Arena}, at, 0)
	status.Cold = sl.gen&startedCold != 0 || p.provisional && p.row.coldAt(c.Rule, at)
	if sl.until > at {
		status.Block(sl.until - at)
	}
	status.Round(at - now)
	return true
}

// begin gives a key without a slot one, and returns its place; -1 if memory has no room.
func (s *Store) begin(p *partition, name Hash, now int64, rule *Rule) int {
	p.sweep(now, looks)
	var st limit.State
	if !p.admit(rule, now) || !s.start(p, &st, rule, now) {
		return -1
	}
	i := p.add(name, s.rules.acquire(rule))
	p.slots[i].state, p.slots[i].last = st, max(now, p.row.begin)
	p.markCold(i, rule, now)
	return i
}

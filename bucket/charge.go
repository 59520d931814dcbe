package bucket

import (
	"sync/atomic"

	"github.com/weir-io/weir/bucket/limit"
)

// charge asks the bucket of c, whose partition is locked, for n hits. If memory has no room
// for the bucket, its rule's fail mode answers.
func (s *Store) charge(status *Status, p *partition, now int64, c *Charge, n int64, take bool) {
	if c.Intent != Ask {
		s.adjust(status, p, now, c, take)
		return
	}
	at := now
	if p.shifted { // rare: the call below is not inlined
		at = p.time(now)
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
		c.Rule.retryScaled(status, n)
	}
	switch {
	case c.Day == 0 || !take:
	case status.Allowed:
		p.bookTaken(status, at, c)
	default:
		p.bookDenied(status, at, c)
	}
}

// yields reports whether n hits would use the part of a limit that their charge must leave free, and sets the status
// then. Such a denial starts no block, which would hit the other requests too.
func (s *Store) yields(status *Status, p *partition, at int64, c *Charge, n int64, take bool) bool {
	free := (s.adapted(c.Rule).Limit.Most()*int64(c.Leave) + 99) / 100
	if !s.askAll(status, p, c.Bucket(), at, c.Rule, min(n, MaxCount+1)+free, false) || status.Allowed {
		return false
	}
	status.Remaining = max(status.Remaining-free, 0)
	if take && c.Day != 0 {
		status.Unnamed = p.book(at, c, deniedRecord, 1)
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
	i := p.find(name)
	if i < 0 {
		ok = s.askNew(status, p, name, now, rule, n, take)
		status.Cold = ok && p.row.coldAt(rule, now)
		return ok
	}
	sl := &p.slots[i]
	at := max(now, sl.last)
	l := s.limitAt(p, sl, i, rule, at)
	blocked := sl.until > at
	m := s.memory(p, l, n, take)
	if !l.Holds() {
		l.Step(status, &sl.state, &m, at, n, take && !blocked)
	} else if !p.stepHeld(status, sl, l, &m, at, n, take && !blocked) {
		return false
	}
	status.Cold = sl.gen&startedCold != 0 || p.provisional && p.row.coldAt(rule, at)
	if blocked {
		status.Block(sl.until - at)
	} else if take && status.Allowed {
		sl.used(at)
		s.receipt(status, p, l, sl.gen)
		p.changed(i)
	} else if take && l.Block > 0 && p != &s.reserve { // which is many keys'
		sl.until, sl.last = at+int64(l.Block), at
		status.Block(int64(l.Block))
		p.changed(i)
	}
	status.Round(at - now)
	return true
}

// askNew asks a bucket that has no slot, and gives it one when hits are taken.
func (s *Store) askNew(status *Status, p *partition, name Hash, now int64, rule *Rule, n int64, take bool) (ok bool) {
	l := &rule.Limit
	var st limit.State
	if !s.start(p, &st, rule, now) {
		return false
	}
	m := s.memory(p, l, n, take)
	at := now
	l.Step(status, &st, &m, at, n, false)
	if status.Allowed && n > 0 { // something is to be remembered
		if take {
			p.sweep(now, looks)
		}
		if !p.admit(rule, now) {
			l.Clear(&st, &p.heap.Arena)
			return false
		}
	}
	if !status.Allowed || !take {
		l.Clear(&st, &p.heap.Arena)
		status.Round(at - now)
		return true
	}
	at = max(now, p.row.begin) // else what was forgotten could be had again
	if !l.Step(status, &st, &m, at, n, true) {
		l.Clear(&st, &p.heap.Arena)
		return p.commons.refuse()
	}
	i := p.add(name, s.rules.acquire(rule))
	sl := &p.slots[i]
	sl.state, sl.last = st, at
	p.markCold(i, rule, now)
	s.receipt(status, p, l, 0)
	p.changed(i)
	status.Round(at - now)
	return true
}

// memory returns where l remembers n hits in a partition.
func (s *Store) memory(p *partition, l *Limit, n int64, take bool) limit.Place {
	m := limit.Place{Heap: &p.heap}
	if take && l.Algorithm == Concurrency {
		m.Permit = s.NewPermit(n) | s.reserved(p)
	}
	return m
}

// receipt makes what a step says it took the receipt of a bucket. A permit's is whole.
func (s *Store) receipt(status *Status, p *partition, l *Limit, gen uint32) {
	if l.Algorithm != Concurrency {
		status.Receipt = stamp(status.Receipt, gen) | s.reserved(p)
	}
}

// reserved returns the bit that the receipts of a partition have.
func (s *Store) reserved(p *partition) Receipt {
	if p == &s.reserve {
		return ofReserve
	}
	return 0
}

// limitAt returns the limit to decide a slot, the i-th, by: the newer of the one it was
// last charged under and the one of this charge. A newer one converts the state first; if
// memory has no room for that, the older one decides on.
func (s *Store) limitAt(p *partition, sl *slot, i int, rule *Rule, at int64) *Limit {
	if sl.gen&startedCold != 0 && !rule.Yields {
		rule = s.coldRule(p, i, rule, at)
	}
	current := p.rules.get(sl.rule)
	if current == rule.known.Load() {
		return &rule.Limit
	}
	if current.rule.Version > rule.Version || rule.Yields || current.same(rule) || !p.admitsRule(current, rule) {
		return &current.rule.Limit
	}
	return s.convert(p, sl, i, rule, at)
}

// convert is limitAt for a rule that is newer than the slot's.
func (s *Store) convert(p *partition, sl *slot, i int, rule *Rule, at int64) *Limit {
	current, m := p.rules.get(sl.rule), limit.Place{Heap: &p.heap}
	sl.last = at // convert forgets what is over by then
	p.changed(i)
	p.bill(sl, -p.weight(sl))
	defer func() { p.bill(sl, p.weight(sl)) }() // under the rule that it has by then
	if !rule.rescales(current.rule) && !rule.Limit.Convert(&current.rule.Limit, rule.carryFrom(current.rule.Version), &sl.state, &m, at, s.NewPermit) {
		return &current.rule.Limit
	}
	number := p.rules.acquire(rule)
	p.rules.release(sl.rule)
	atomic.StoreUint32(&sl.rule, number)
	return &rule.Limit
}

package bucket

import "github.com/weir-io/weir/bucket/limit"

// Refund gives back what a Take of c took, named by its receipt, and reports whether
// there was something to give back: nothing is left of what was taken before a reset,
// of a window that is over, or of tokens that have come back by themselves. Hits that
// were taken from the reserve of a full store go back to the reserve. Buckets and windows
// count hits, not takes: the caller refunds each Take once, with its rule. A partition
// that does not serve gives nothing back, and Refund returns its state.
func (s *Store) Refund(now int64, c *Charge, receipt Receipt) (back bool, in PartitionState) {
	p := s.of(c)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Serving {
		return false, p.state
	}
	if !s.applies(p, p.time(limit.Clamp(now)), c) {
		return false, Serving
	}
	return s.giveBack(p, limit.Clamp(now), c, &s.adapted(c.Rule).Limit, receipt), Serving
}

// giveBack is Refund with the partition locked. by is the limit of the charge, nil for
// what was taken under the lock that is still held.
func (s *Store) giveBack(p *partition, now int64, c *Charge, by *Limit, receipt Receipt) bool {
	// The ledger also credits hits that the bucket has forgotten, and those of a settlement that were taken on rights.
	if c.Day != 0 && receipt&ofReserve == 0 && (receipt != 0 || c.Extra != nil) {
		p.book(p.time(now), c, usedRecord, -c.Hits)
	}
	if receipt == 0 || c.Hits <= 0 {
		return false
	}
	if receipt&ofReserve == 0 {
		return p.refund(p.time(now), c.Bucket(), c.Hits, by, receipt)
	}
	r := &s.reserve
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refund(now, s.reserveOf(c), c.Hits, by, receipt)
}

// refund gives n hits back to one bucket.
func (p *partition) refund(now int64, name Hash, n int64, by *Limit, receipt Receipt) bool {
	i := p.find(name)
	if i < 0 {
		return false
	}
	sl := &p.slots[i]
	l := &p.rules.get(sl.rule).rule.Limit
	if l.Algorithm != Concurrency && !stampedBy(receipt, sl.gen) {
		return false
	}
	at := max(now, sl.last)
	defer p.countChange(i, at, p.ownBacklog(i, at))
	defer p.reweigh(sl, p.weight(sl))
	ok := l.Refund(by, &sl.state, &p.heap.Arena, at, sl.last, n, receipt)
	if ok {
		p.changed(i)
	}
	return ok
}

// Release frees the permits a Take took and returns how many: 0 if they had expired or
// were released before. c names the bucket; of its rule only Hash is read. A partition
// that does not serve frees nothing, and Release returns its state.
func (s *Store) Release(now int64, c *Charge, receipt Receipt) (n int64, in PartitionState) {
	now = limit.Clamp(now)
	if receipt&ofReserve != 0 {
		return s.releaseReserve(now, c.Rule.Hash.Hi, receipt), Serving
	}
	p := s.of(c)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Serving {
		return 0, p.state
	}
	i := p.find(c.Bucket())
	if i < 0 {
		return 0, Serving
	}
	return p.release(p.time(now), i, receipt), Serving
}

// releaseReserve frees permits of the reserve, of one of the limits with the same upper
// half of their own hash. It looks at all slots, which are few: some for each limit that
// is short of memory.
func (s *Store) releaseReserve(now int64, hi uint64, receipt Receipt) int64 {
	r := &s.reserve
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.slots {
		sl := &r.slots[i]
		if sl.rule == 0 || sl.bucket.Hi != hi {
			continue
		}
		if n := r.release(now, i, receipt); n > 0 {
			return n
		}
	}
	return 0
}

// release frees permits of one slot.
func (p *partition) release(now int64, i int, receipt Receipt) int64 {
	sl := &p.slots[i]
	l := &p.rules.get(sl.rule).rule.Limit
	if l.Algorithm != Concurrency {
		return 0
	}
	was := l.ChunkBytes(&sl.state)
	n := limit.ReleasePermits(&sl.state, &p.heap.Arena, max(now, sl.last), receipt)
	p.bill(sl, l.ChunkBytes(&sl.state)-was)
	if n > 0 {
		p.changed(i)
	}
	return n
}

// Reset returns a bucket to the state of a fresh key and raises its generation, so
// that nothing taken before can be refunded. The reserve, which a key without a slot
// shares with others, stays as it is. A partition that does not serve resets nothing, and
// Reset returns its state.
func (s *Store) Reset(now int64, c *Charge) PartitionState {
	p := s.of(c)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Serving {
		return p.state
	}
	now = p.time(limit.Clamp(now))
	if c.Rule.Global {
		if p.holdsOther(c.Bucket(), c.Rule.Hash) {
			return Serving
		}
		s.resetGlobal(p, c.Bucket(), now)
	}
	i := p.find(c.Bucket())
	if i < 0 {
		if !p.row.coldAt(c.Rule, now) || !p.room(now) {
			return Serving
		}
		i = p.add(c.Bucket(), p.rules.acquire(c.Rule)) // or it would start cold
	}
	sl := &p.slots[i]
	defer p.reweigh(sl, p.weight(sl))
	p.rules.get(sl.rule).rule.Limit.Clear(&sl.state, &p.heap.Arena)
	sl.gen = (sl.gen + 1) &^ startedCold
	sl.until, sl.last = 0, max(sl.last, now)
	p.changed(i)
	return Serving
}

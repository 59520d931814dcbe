package bucket

import (
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/internal/takes"
	"github.com/weir-io/weir/bucket/limit"
)

// Refund gives back what a Take of c took, named by its receipt, and reports whether
// there was something to give back: nothing is left of what was taken before a reset,
// of a window that is over, or of tokens that have come back by themselves. Hits that
// were taken from the reserve of a full store go back to the reserve. Buckets and windows
// count hits, not takes: the caller refunds each Take once, with its rule. A partition
// that does not serve gives nothing back, and Refund returns its state.
func (s *Store) Refund(now int64, c *Charge, receipt Receipt) (back bool, in PartitionState) {
	p := s.of(c)
	p.Lock()
	defer p.Unlock()
	if p.State() != Serving {
		return false, p.State()
	}
	now = limit.Clamp(now)
	if c.once() && c.Extra.Reservation != 0 && p.books.LeaveToOthers(p.Time(now), new(c.booking()), c.Extra.claim(), c.Hits) {
		return false, Serving
	}
	owed := receipt != 0 && p.lacksEstimate(p.Time(now), c) // before applies closes the reservation
	if !p.applies(p.Time(now), c) {
		return false, Serving
	}
	if owed {
		p.owe(p.Time(now), c, c.Hits)
		receipt = 0 // only the ledger gets the hits back now
	}
	p.recordChange(p.Time(now), c.booking(), c.Hits, func() { back = s.giveBack(p, now, c, &s.adapted(c.Rule).Limit, receipt) })
	return back, Serving
}

// giveBack is Refund with the partition locked. by is the limit of the charge, nil for
// what was taken under the lock that is still held.
func (s *Store) giveBack(p *partition, now int64, c *Charge, by *Limit, receipt Receipt) bool {
	if c.identified() && receipt != 0 {
		if due := s.releaseTake(p, now, c, receipt); !due {
			return false
		}
	}
	if id := c.opens(); id != 0 {
		if due := p.books.Withdraw(p.Time(now), new(c.booking()), id, c.Hits); !due {
			return false
		}
	}
	p.bookGivenBack(p.Time(now), c, receipt)
	if c.once() && c.Extra.OnShare {
		return p.refundShare(p.Time(now), c)
	}
	if receipt == 0 || c.Hits <= 0 {
		return false
	}
	if receipt&ofReserve == 0 && p.AwaitsCopy() {
		return p.refundOrOwe(p.Time(now), c, by, receipt)
	}
	if receipt&ofReserve == 0 {
		return p.refund(p.Time(now), c.Bucket(), c, by, receipt)
	}
	r := &s.reserve
	r.Lock()
	defer r.Unlock()
	return r.refund(now, s.reserveOf(c), c, by, receipt)
}

// refund gives the hits of a charge back to one bucket. A settlement also ends the limit's own block, which began while
// its hits were only reserved. A pause stays.
func (p *partition) refund(now int64, name Hash, c *Charge, by *Limit, receipt Receipt) (back bool) {
	if p.returnsTurn(now, name, c) {
		return p.returnTurn(now, c, by, receipt)
	}
	hits := c.Hits
	if _, held := p.Get(name); held != nil && by != nil {
		hits = rules.ShrunkHits(c.Rule, held, by.Most(), hits)
	}
	p.changeHits(name, now, func(sl *slots.Slot, l *Limit, at int64) bool {
		valid := l.Algorithm == Concurrency || stampedBy(receipt, sl.Gen)
		if c.Extra != nil && c.Extra.Unused && l.Drains() {
			back = valid && l.Unbook(&sl.State, at, c.Hits, c.Extra.Skipped, receipt)
			return back
		}
		if movedSince(c, l, sl.State.Window().Start) {
			receipt = Receipt(sl.State.Window().Start)
		}
		if valid && c.Extra != nil && l.NamesWindow(receipt, c.Extra.Issued) {
			n := min(stillCounted(l, hits, c.Extra.Issued, at), p.Hits(sl, at))
			l.GiveBackFrom(&sl.State, &limit.Place{Heap: p.Heap()}, at, c.Extra.Issued, n)
			back = n > 0
		} else {
			back = valid && l.Refund(by, &sl.State, &p.Heap().Arena, at, sl.Last, hits, receipt)
		}
		if back && c.once() && l.Block > 0 {
			sl.Until = min(sl.Until, at)
		}
		return back
	})
	return back
}

// movedSince reports whether a settlement's hits were taken in the month of l that began at start, before that got its day.
func movedSince(c *Charge, l *Limit, start int64) bool {
	was := &c.Rule.Limit
	moved := was.Calendar == Month && l.Calendar == Month && (was.Anchor != l.Anchor || was.ZoneName() != l.ZoneName())
	return moved && c.Extra != nil && c.Extra.Issued >= start
}

// Release frees the permits a Take took and returns how many: 0 if they had expired or
// were released before. c names the bucket; of its rule only Hash is read. A partition
// that does not serve frees nothing, and Release returns its state.
//
// If c has the intent [Renew], the permits are renewed instead, and n is the microseconds for which they are held now.
func (s *Store) Release(now int64, c *Charge, receipt Receipt) (n int64, in PartitionState) {
	now = limit.Clamp(now)
	if receipt&ofReserve != 0 {
		return s.releaseReserve(now, c, receipt), Serving
	}
	p := s.of(c)
	p.Lock()
	defer p.Unlock()
	if p.State() != Serving {
		return 0, p.State()
	}
	n = p.release(p.Time(now), c.Bucket(), c.Intent, receipt)
	if n == 0 && c.Intent != Renew { // another node, or a copy, may bring the permit later
		s.takes.Add(releaseKey(c.Bucket(), receipt), takes.Take{At: now})
	}
	return n, Serving
}

// ReleasedUncopied reports whether no copy has had the permits of a receipt so far, and false if that is not known. Call it
// once, after [Store.Release]: if it reports true, no copy needs that release.
func (s *Store) ReleasedUncopied(c *Charge, receipt Receipt) bool {
	p := s.of(c)
	p.Lock()
	defer p.Unlock()
	return p.RemoveUncopied(receipt)
}

// ReleaseInCopy frees permits at a node that cannot decide as their owner, so that its verdicts on rights no longer count
// them. The owner needs the release too. A renewal changes nothing.
func (s *Store) ReleaseInCopy(now int64, c *Charge, receipt Receipt) {
	if c.Intent == Renew || receipt&ofReserve != 0 {
		return
	}
	p := s.of(c)
	p.Lock()
	defer p.Unlock()
	p.release(p.Time(limit.Clamp(now)), c.Bucket(), c.Intent, receipt)
}

// releaseKey returns the key under which the store remembers a release that has found no permit. The bucket's name is
// changed, so that the key differs from that of a check whose id equals the receipt.
func releaseKey(name Hash, receipt Receipt) takes.Key {
	return takes.KeyOf(Hash{Hi: ^name.Hi, Lo: name.Lo}, uint64(receipt))
}

// applyEarlyReleases frees the permits of a tally or a copy whose releases have arrived before them.
func (s *Store) applyEarlyReleases(p *partition, now int64, name Hash, permits []limit.Cell) {
	for _, permit := range permits {
		receipt := Receipt(permit.Val)
		if _, released := s.takes.Find(releaseKey(name, receipt), false); released {
			p.release(now, name, Ask, receipt)
		}
	}
}

// releaseReserve frees permits of the reserve, of one of the limits with the same upper
// half of their own hash. It looks at all slots, which are few: some for each limit that
// is short of memory.
func (s *Store) releaseReserve(now int64, c *Charge, receipt Receipt) int64 {
	r := &s.reserve
	r.Lock()
	defer r.Unlock()
	for sl := range r.All() {
		if sl.Name().Hi != c.Rule.Hash.Hi {
			continue
		}
		if n := r.release(now, sl.Name(), c.Intent, receipt); n > 0 {
			return n
		}
	}
	return 0
}

// release frees or renews permits of one bucket.
func (p *partition) release(now int64, name Hash, intent Intent, receipt Receipt) (n int64) {
	p.Change(name, func(sl *slots.Slot, rule *Rule) bool {
		if intent == Renew {
			n = rule.Limit.Renew(&sl.State, &p.Heap().Arena, max(now, sl.Last), receipt).Microseconds()
		} else if rule.Limit.Algorithm == Concurrency {
			n = limit.ReleasePermits(&sl.State, &p.Heap().Arena, max(now, sl.Last), receipt)
		}
		return n > 0
	})
	return n
}

// Reset returns a bucket to the state of a fresh key and raises its generation, so
// that nothing taken before can be refunded. The reserve, which a key without a slot
// shares with others, stays as it is. A partition that does not serve resets nothing, and
// Reset returns its state.
func (s *Store) Reset(now int64, c *Charge) PartitionState {
	p := s.of(c)
	p.Lock()
	defer p.Unlock()
	if p.State() != Serving {
		return p.State()
	}
	now = p.Time(limit.Clamp(now))
	if c.Rule.Global {
		if p.HoldsOther(c.Bucket(), c.Rule.Hash) {
			return Serving
		}
		p.links.Reset(c.Bucket(), now)
	}
	p.books.Reset(c.Bucket(), c.Rule)
	p.turns.Reset(c.Bucket(), now)
	startsUsed := p.Cold().Affects(c.Rule, now) || p.LostSpending(c.Bucket(), c.Rule) > 0
	if !p.Has(c.Bucket()) && startsUsed && p.Room(now) {
		p.Add(c.Bucket(), s.adapted(c.Rule)) // or it would start cold
	}
	p.Change(c.Bucket(), func(sl *slots.Slot, rule *Rule) bool {
		rule.Limit.Clear(&sl.State, &p.Heap().Arena)
		sl.Gen = (sl.Gen + 1) &^ slots.StartedCold
		sl.Until, sl.Last = 0, max(sl.Last, now)
		return true
	})
	return Serving
}

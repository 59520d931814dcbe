package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// Backlogs cannot be added, since each would drain at the full rate. A global token or leaky bucket therefore holds the
// hits of all regions. A record counts the own ones, and the other regions charge the rise of that total.
//
//	record  A                     B                    C
//	own     when the total began  the total            -
//	seen    -                     the total last seen  the hits of it that had drained when they arrived
//
// New hits go to the own record at place 0. The other places keep totals that copies have brought back after a loss.
func ownID(bucket Hash, place uint64) recordID { return recordID{bucket, ownRecord, place} }

func seenID(bucket Hash, of RegionID, began int64) recordID {
	return recordID{bucket.Xor(Hash{Hi: uint64(began)}), seenRecord, uint64(of)}
}

const ownPlaces = 4

const (
	// ownHold and seenHold are how long the records outlast the backlog. The receiver must not forget first.
	ownHold  = int64(10 * time.Second)
	seenHold = 2 * ownHold
	// timely is the delay up to which hits are charged in full. Later ones may have drained on their way.
	timely = int64(500 * time.Millisecond)
	// cutDelay is the delay from which hits cause no debt.
	cutDelay = int64(2 * time.Second)
)

// A total is what a region says of a token or leaky bucket. Its times are the sender's.
type total struct {
	began   int64 // names it
	hits    int64 // falls with refunds
	last    int64 // is when hits last changed
	drained int64 // is when the bucket would have drained after that change
}

// countOwn adds n hits, which may be negative, to the own total of a bucket, and reports whether memory has room.
// Slots move: no place found before is good after it.
func (p *partition) countOwn(name Hash, now, n int64) bool {
	i := p.find(name)
	until := max(p.slots[i].state.A, now) + ownHold
	if i = p.record(ownID(name, 0), p.ruleOf(i).Domain, now, 0); i < 0 {
		return false
	}
	own := &p.slots[i]
	if own.until <= now {
		own.state = limit.State{A: max(now, own.state.A+1)}
	}
	count(&own.state.B, n)
	own.last, own.until = max(own.last, now), until
	p.changed(i)
	p.markUnsent(name)
	return true
}

// endOwn lets the totals of a bucket expire, so that no region learns of their hits any more.
func (p *partition) endOwn(name Hash, now int64) {
	for place := range uint64(ownPlaces) {
		if i := p.find(ownID(name, place).hash()); i >= 0 {
			p.slots[i].until = now
			p.changed(i)
		}
	}
}

// ownReport narrows a report of a bucket's backlog to this region's hits. The other regions still count these, so the
// report's rule is not global.
func (p *partition) ownReport(c *Charge, now int64) {
	var own int64
	for place := range uint64(ownPlaces) {
		if i := p.find(ownID(c.Bucket(), place).hash()); i >= 0 && p.slots[i].until > now {
			own += counted(p.slots[i].state.B)
		}
	}
	c.Hits, c.Rule = min(c.Hits, max(own, 0)), c.Rule.With(c.Rule.Limit)
	c.Rule.Global = false
}

// ownBacklog returns the backlog of the i-th slot if it has an own total, and -1 otherwise.
func (p *partition) ownBacklog(i int, now int64) int64 {
	if rule := p.ruleOf(i); rule.Global && rule.Limit.Drains() && rule.Limit.Count > 0 && p.pool != poolReserve {
		return rule.Limit.Backlog(&p.slots[i].state, now)
	}
	return -1
}

// countChange adds to the own total what the backlog of the i-th slot has gained or lost, and reports whether
// memory has room. It moves slots, so it is deferred before anything that uses one.
func (p *partition) countChange(i int, now, was int64) bool {
	is := p.ownBacklog(i, now)
	return is == was || p.countOwn(p.slots[i].bucket, now, is-was)
}

// takeTotal charges a bucket with the change of a region's total, and reports whether memory has room. old says that the
// change may have built up over a long time.
func (s *Store) takeTotal(p *partition, name Hash, from RegionID, rule *Rule, t total, now int64, old bool) bool {
	id := seenID(name, from, t.began)
	if p.holdsOther(name, rule.Hash) || p.holdsOther(id.hash(), id.ruleHash()) {
		return true
	}
	// Adding one slot may move or free the other.
	if p.find(name) < 0 && s.begin(p, name, now, rule) < 0 {
		return false
	}
	j := p.record(id, rule.Domain, now, 0)
	i := p.find(name)
	if i < 0 || j < 0 {
		return false
	}
	seen, sl := &p.slots[j], &p.slots[i]
	n, busy := t.hits-counted(seen.state.B), seen.until-seenHold // the bucket was not empty before busy
	if seen.until == 0 {                                         // the total is new here
		busy, old = t.began, old || t.last-t.began > timely
	}
	sl.last = max(sl.last, now)
	// The sender may still have the old numbers, which must not use up the conversion to the new ones.
	if has := p.ruleOf(i); has.Version < rule.AfreshSince || has.Version < rule.Version && has.Limit != rule.Limit {
		s.limitAt(p, sl, i, rule, sl.last)
	}
	l := &p.ruleOf(i).Limit
	before := l.Backlog(&sl.state, sl.last)
	t.charge(l, sl, n, busy, old)
	count(&seen.state.C, max(n-(l.Backlog(&sl.state, sl.last)-before), 0))
	count(&seen.state.B, t.hits-counted(seen.state.B))
	seen.last, seen.until = max(seen.last, now), limit.Clamp(t.drained)+seenHold
	p.changed(i)
	p.changed(j)
	return true
}

// charge adds n hits of the total to a bucket, which was not empty before busy.
func (t total) charge(l *Limit, sl *slot, n, busy int64, old bool) {
	switch now := sl.last; {
	case n <= 0:
		l.GiveBack(&sl.state, nil, now, -n)
	case old || now-t.last > cutDelay:
		l.AddLate(&sl.state, now, n, busy, t.drained, false)
	case now-t.last > timely:
		l.AddLate(&sl.state, now, n, max(busy, t.last), t.drained, true)
	default:
		l.Report(&sl.state, nil, min(t.last, now), n)
	}
}

// mergeOwn is mergeRecord for an own total. A total that began at another time stays apart, since the other regions
// know each by that time. Slots move.
func (p *partition) mergeOwn(i int, other *slot, base *limit.State) {
	rule := p.ruleOf(i)
	name, now := p.slots[i].bucket.Xor(rule.Hash), p.slots[i].last
	for place := uint64(0); place < ownPlaces && other.until > now; place++ {
		if i = p.record(ownID(name, place), rule.Domain, now, 0); i < 0 {
			return
		}
		own := &p.slots[i]
		switch {
		case own.state.A == other.state.A:
			mergeTotal(&own.state, &other.state, base)
		case own.until <= now:
			own.state, own.gen = other.state, 0
		default:
			continue
		}
		own.last, own.until = max(own.last, other.last), max(own.until, other.until)
		p.changed(i)
		return
	}
}

// mergeTotal gives a total the hits between base and other, which its bucket gains too. If they had arrived from their
// region already, the region's next total is lower than the record, and gives them back.
func mergeTotal(s, other, base *limit.State) {
	gain := counted(other.B)
	if base == nil {
		count(&s.B, max(gain-counted(s.B), 0))
		return
	}
	if base.A == other.A {
		gain -= counted(base.B)
	}
	uncharged := min(counted(s.C), max(gain, 0))
	count(&s.B, gain-uncharged)
	count(&s.C, -uncharged)
}

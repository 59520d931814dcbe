package bucket

import (
	"sync"

	"github.com/weir-io/weir/bucket/limit"
)

// The bucket of a global window or log holds the hits of its own region. The state of each other region lies in a
// foreign slot of the same partition, and a charge is decided by the sum. A foreign slot has the sender's limit, and in
// its generation the series that brought it.
func foreignID(bucket Hash, of RegionID) recordID { return recordID{bucket, foreignRecord, uint64(of)} }

var regionSums = sync.Pool{New: func() any { return new(limit.Sum) }}

// askAll is [Store.ask] for a rule that may be global.
func (s *Store) askAll(status *Status, p *partition, name Hash, now int64, rule *Rule, n int64, take bool) (ok bool) {
	if !rule.Global || p == &s.reserve {
		return s.ask(status, p, name, now, rule, n, take)
	}
	take = take && n > 0
	if rule.Limit.Drains() {
		ok = s.ask(status, p, name, now, rule, n, take)
		if ok && take && status.Allowed && !p.countOwn(name, now, n) {
			status.Degraded = Memory // the hits count in this region only
			if i := p.find(name); i >= 0 && rule.FailMode == FailClosed {
				p.ruleOf(i).Limit.GiveBack(&p.slots[i].state, nil, p.slots[i].last, n)
				return false
			}
		}
		return ok
	}
	var all Status
	if !s.askSum(&all, p, name, now, rule, n, take) {
		return s.ask(status, p, name, now, rule, n, take)
	}
	if !s.ask(status, p, name, now, rule, n, take && all.Allowed) {
		if !all.Allowed { // a denial needs no memory
			*status = all
		}
		return !all.Allowed
	}
	status.Narrow(&all)
	if take && !all.Allowed && rule.Limit.Block > 0 {
		s.block(status, p, name, now, rule)
	}
	return true
}

// askSum is [Store.sum] for the bucket as a charge of a rule finds it.
func (s *Store) askSum(all *Status, p *partition, name Hash, now int64, rule *Rule, n int64, take bool) (some bool) {
	l, at, own := &rule.Limit, now, limit.State{}
	if i := p.find(name); i >= 0 {
		at = max(now, p.slots[i].last)
		l = s.limitAt(p, &p.slots[i], i, rule, at)
		own = p.slots[i].state
	} else {
		s.start(p, &own, rule, now) // without memory the other regions' hits still count
		defer l.Clear(&own, &p.heap.Arena)
	}
	some = s.sum(all, p, name, ownState{l, own, &p.heap.Arena}, at, n, take)
	all.Round(at - now)
	return some
}

// An ownState is the hits that this region counts in a bucket.
type ownState struct {
	limit *Limit
	state limit.State
	arena *limit.Arena
}

// sum sets what the hits of all regions together say to n more, and changes no bucket. It reports false if no other
// region has hits.
func (s *Store) sum(all *Status, p *partition, name Hash, own ownState, now, n int64, take bool) (some bool) {
	var sum *limit.Sum
	for _, region := range s.commons.regions.Load().others {
		i := p.find(foreignID(name, region).hash())
		if i < 0 {
			continue
		}
		if sum == nil {
			sum = regionSums.Get().(*limit.Sum)
			sum.Begin(own.limit, now)
			sum.Add(own.limit, &own.state, own.arena, now)
		}
		sum.Add(&p.ruleOf(i).Limit, &p.slots[i].state, &p.heap.Arena, p.slots[i].last)
	}
	if sum == nil {
		return false
	}
	sum.Step(all, n, take)
	regionSums.Put(sum)
	return true
}

// narrow lets the hits of other regions count in the status of a charge that has taken nothing.
func (s *Store) narrow(status *Status, p *partition, c *Charge, own ownState, now, n int64) {
	var all Status
	if c.Rule.Global && s.sum(&all, p, c.Bucket(), own, now, n, false) {
		status.Narrow(&all)
	}
}

// block starts the block of a bucket, unless one is running. A block holds in this region only.
func (s *Store) block(status *Status, p *partition, name Hash, now int64, rule *Rule) {
	i := p.find(name)
	if i < 0 {
		i = s.begin(p, name, now, rule)
	}
	if i >= 0 && p.slots[i].until <= now {
		p.slots[i].until = now + int64(rule.Limit.Block)
		status.Block(int64(rule.Limit.Block))
		p.changed(i)
	}
}

// foreignHits returns what the other regions count in the fixed window of a bucket that ends at a time.
func (p *partition) foreignHits(name Hash, ends int64) (hits int64) {
	for _, region := range p.commons.regions.Load().others {
		if i := p.find(foreignID(name, region).hash()); i >= 0 && p.slots[i].state.C == ends {
			hits += min(p.slots[i].state.B, MaxCount)
		}
	}
	return hits
}

// touchForeign is touch for what a charge of a global rule reads besides its bucket.
func (p *partition) touchForeign(c *Charge) {
	if c.Rule.Limit.Drains() {
		p.touch(ownID(c.Bucket(), 0).hash())
		return
	}
	for _, region := range p.commons.regions.Load().others {
		p.touch(foreignID(c.Bucket(), region).hash())
	}
}

// dropForeign empties the foreign slots of a region, except those that a series has brought.
func (p *partition) dropForeign(of RegionID, except uint32) {
	for i := range p.slots {
		if sl := &p.slots[i]; sl.rule != 0 && sl.gen != except {
			p.emptyForeign(i, of)
		}
	}
}

// emptyForeign empties the i-th slot if it is a foreign one of a region. A removal would not reach the replica.
func (p *partition) emptyForeign(i int, of RegionID) {
	if i < 0 || p.ruleOf(i).Hash != foreignID(Hash{}, of).ruleHash() {
		return
	}
	sl := &p.slots[i]
	defer p.reweigh(sl, p.weight(sl))
	p.ruleOf(i).Limit.Clear(&sl.state, &p.heap.Arena)
	p.changed(i)
}

// resetGlobal does what the reset of a global bucket needs besides emptying it. A region in reach resets its own part,
// and sends that. The part of a silent region is dropped until that region is back.
func (s *Store) resetGlobal(p *partition, name Hash, now int64) {
	p.endOwn(name, now)
	p.markUnsent(name) // the others may know hits that this region has lost
	r := s.commons.regions.Load()
	for _, region := range r.others {
		if l := r.link(p, region, now); !l.whole || now-l.current > int64(2*RegionBeat) {
			p.emptyForeign(p.find(foreignID(name, region).hash()), region)
			l.series = 0
		}
	}
}

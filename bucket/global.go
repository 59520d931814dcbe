package bucket

import (
	"github.com/weir-io/weir/bucket/internal/region"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// askAll is [Store.ask] for a rule that may be global.
func (s *Store) askAll(status *Status, p *partition, name Hash, now int64, rule *Rule, n int64, take bool) (ok bool) {
	take = take && n > 0
	switch {
	case !rule.Global || p.IsReserve():
		return s.ask(status, p, name, now, rule, n, take)
	case rule.Limit.Drains():
		return s.askTotal(status, p, name, now, rule, n, take)
	}
	var all Status
	rule = s.adapted(rule)
	if !p.askSum(&all, name, now, rule, n, take) {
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
		p.block(status, name, now, rule)
	}
	return true
}

// askTotal asks a global token or leaky bucket, which holds the hits of all regions, and counts what it takes for them.
func (s *Store) askTotal(status *Status, p *partition, name Hash, now int64, rule *Rule, n int64, take bool) (ok bool) {
	ok = s.ask(status, p, name, now, rule, n, take)
	if !ok || !take || !status.Allowed {
		return ok
	}
	if shared := p.links.CountOwn(name, now, n); shared {
		return true
	}
	status.Degraded = Memory // the hits count in this region only
	if rule.FailMode != FailClosed {
		return true
	}
	undone := p.Change(name, func(sl *slots.Slot, has *Rule) bool {
		has.Limit.GiveBack(&sl.State, nil, sl.Last, n)
		return true
	})
	return !undone
}

// askSum sets what a global window or log says to n hits, with those of all regions. It reports false if no other region
// has hits.
func (p *partition) askSum(all *Status, name Hash, now int64, rule *Rule, n int64, take bool) (some bool) {
	holder := p
	if p.needsCopy(name, rule, now) {
		holder = p.copyOf(name)
		defer holder.Clear()
	}
	own, at := region.Own{Limit: &rule.Limit, Arena: &holder.Heap().Arena}, now
	sl, has := holder.Adopt(name, rule, now)
	if has != nil {
		own.Limit, own.State, at = &has.Limit, sl.State, max(now, sl.Last)
	} else {
		p.Start(&own.State, name, rule, now) // without memory the other regions' hits still count
	}
	some = p.links.Sum(all, name, own, at, n, take)
	all.Round(at - now)
	if has == nil {
		own.Limit.Clear(&own.State, own.Arena)
	}
	return some
}

// narrow lets the hits of other regions count in the status of a charge that has taken nothing. The state is what this
// region counts under a limit.
func (p *partition) narrow(status *Status, c *Charge, l *Limit, st limit.State, heap *limit.Heap, now, n int64) {
	var all Status
	if c.Rule.Global && p.links.Sum(&all, c.Bucket(), region.Own{Limit: l, State: st, Arena: &heap.Arena}, now, n, false) {
		status.Narrow(&all)
	}
}

// block starts the block of a bucket, unless one is running. A block holds in this region only.
func (p *partition) block(status *Status, name Hash, now int64, rule *Rule) {
	p.Ensure(name, rule, now)
	p.Change(name, func(sl *slots.Slot, _ *Rule) bool {
		if sl.Until > now {
			return false
		}
		sl.Until = now + int64(rule.Limit.Block)
		status.Block(int64(rule.Limit.Block))
		return true
	})
}

// changeHits lets edit add hits of this region to a bucket, or remove some, at the later of now and the bucket's own time.
// The other regions learn of the difference. shared is false if memory has no room for that.
func (p *partition) changeHits(name Hash, now int64, edit func(sl *slots.Slot, l *Limit, at int64) bool) (shared bool) {
	var at, gained int64
	p.Change(name, func(sl *slots.Slot, rule *Rule) bool {
		at = max(now, sl.Last)
		before := p.links.Backlog(sl, rule, at)
		changed := edit(sl, &rule.Limit, at)
		gained = p.links.Backlog(sl, rule, at) - before
		return changed
	})
	return gained == 0 || p.links.CountOwn(name, at, gained)
}

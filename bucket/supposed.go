package bucket

import (
	"math/bits"
	"sync/atomic"

	"github.com/weir-io/weir/bucket/limit"
)

// startedCold is the bit in a slot's generation that says: the bucket began while its partition had
// lost buckets, so it counts a supposition in the place of what its key had used.
const startedCold = 1 << 31

// A supposition is what a bucket that began cold counts besides its real hits. It is settled when the
// bucket begins, and travels in the bucket's rule: a later edit of the rule does not change it.
type supposition struct {
	hits int64
	at   int64 // the loss, at which the hits count as taken; 0 = the rule has no supposition
}

// supposing returns a rule that is r for a bucket with a supposition.
func (r *Rule) supposing(sup supposition) *Rule {
	with := r.With(r.Limit)
	with.factor, with.supposed = r.factor, sup
	return with
}

// supposed returns the supposition of a bucket that began cold and has a rule. The rule lacks it if
// nothing was supposed, or if the bucket comes from a node of release 6bfe06e.
func (r *row) supposed(rule *Rule) supposition {
	if rule.supposed.at != 0 {
		return rule.supposed
	}
	if hits := rule.coldHits(); hits > 0 {
		return supposition{hits, r.cold}
	}
	return supposition{0, r.lost(rule)}
}

// markCold marks the i-th slot, whose bucket [Store.start] has begun at now, if it began cold.
func (p *partition) markCold(i int, rule *Rule, now int64) {
	if !p.row.coldAt(rule, now) {
		return
	}
	p.slots[i].gen |= startedCold
	if sup := (supposition{rule.coldHits(), p.row.cold}); sup.hits > 0 || rule.supposed.at != 0 {
		p.pin(i, sup)
	}
}

// pin writes a supposition into the rule of the i-th slot.
func (p *partition) pin(i int, sup supposition) {
	sl := &p.slots[i]
	number := p.rules.acquire(p.rules.get(sl.rule).rule.supposing(sup))
	p.rules.release(sl.rule)
	atomic.StoreUint32(&sl.rule, number)
	p.changed(i)
}

// pinAll is called before a further loss. It lets the buckets that began cold tell that they are
// older than that loss.
func (p *partition) pinAll() {
	for i := range p.slots {
		if sl := &p.slots[i]; sl.rule != 0 && sl.gen&startedCold != 0 {
			p.pin(i, p.row.supposed(p.rules.get(sl.rule).rule))
		}
	}
}

// awaitsCopy reports whether a bucket began after the last loss of its partition, and lacks what its
// key had used before.
func (p *partition) awaitsCopy(sl *slot) bool {
	return sl.gen&startedCold != 0 && p.row.supposed(p.rules.get(sl.rule).rule).at >= p.row.cold
}

// coldRule returns the rule for the i-th slot, which began cold and is charged by a rule at a time. It
// removes the mark once the supposition has no effect any more, and gives the supposition back
// if the rule is warm.
func (s *Store) coldRule(p *partition, i int, rule *Rule, at int64) *Rule {
	sl := &p.slots[i]
	current := p.rules.get(sl.rule).rule
	sup := p.row.supposed(current)
	switch {
	case rule.warmAfter(sup.at, at) && sup.hits > 0 && current.remembers(sup.at, at):
		s.amend(p, i, &current.Limit, new(limit.State), at)
		return rule
	case rule.warmAfter(sup.at, at) || current.Version < rule.AfreshSince ||
		current.Limit.Count != 0 && at >= current.Limit.Forgets(sup.at):
		sl.gen &^= startedCold
		p.changed(i)
		return rule
	case current.supposed.at == 0 && sup.hits == 0 && rule.coldHits() == 0:
		return rule
	}
	key := rule.key()
	if key.supposed = current.supposed; rule.Version < current.Version || key == current.key() {
		return current
	}
	if rule.carryFrom(current.Version) == Proportional || rule.rescales(current) {
		of := max(current.Limit.Most(), sup.hits, 1)
		hi, lo := bits.Mul64(uint64(sup.hits), uint64(rule.Limit.Most()))
		scaled, _ := bits.Div64(hi, lo, uint64(of))
		sup.hits = int64(scaled)
	}
	return rule.supposing(sup)
}

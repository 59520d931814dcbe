package bucket

// This file has the refunds whose hits are not simply the latest of their bucket: those with an age, and those whose hits
// are in a copy that has yet to come.

import (
	"github.com/weir-io/weir/bucket/internal/ledger"
	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// usedAt returns when the hits of a report or a refund happened.
func (c *Charge) usedAt(now int64) int64 {
	if !c.late() {
		return now
	}
	return limit.Clamp(now - int64(c.Extra.Age))
}

// withoutLackedHits returns a refund with the hits that its bucket can give back now, and any other charge as it is.
func (p *partition) withoutLackedHits(now int64, c *Charge) *Charge {
	if c.Intent != Return {
		return c
	}
	k := c.booking()
	if !p.AwaitsCopy() {
		p.oweMissed(now, &k, c.Hits, c.usedAt(now))
		return c
	}
	if !lasts(&k) && !p.Cold().Affects(c.Rule, now) { // the copy's hits no longer count
		return c
	}
	part := *c
	part.Hits = p.oweLacked(now, &k, c.Hits, c.usedAt(now))
	return &part
}

// oweMissed records the hits of a refund that a replica lacks after a failover. The former owner's copy may bring them.
func (p *partition) oweMissed(now int64, k *ledger.Booking, hits, used int64) {
	l := &k.Rule.Limit
	if !p.books.TookOverLately(now) || used < l.Span.From || stillCounted(l, hits, used, now) == 0 {
		return
	}
	if held := p.heldHits(k.Bucket, now); held < hits && (lasts(k) || p.books.HasSpareRests()) {
		p.books.OweBucket(now, k, hits-held)
	}
}

// lasts reports whether a booking is that of a metered quota or a balance.
func lasts(k *ledger.Booking) bool {
	return k.Rule.Limit.IsBalance() || (k.Rule.Limit.Algorithm == FixedWindow && k.Day != 0)
}

// oweLackedEstimate is oweLacked for the hits of a reservation. Only a metered quota or a balance records those that it lacks.
func (p *partition) oweLackedEstimate(now int64, k *ledger.Booking, hits, used int64) (held int64) {
	if !lasts(k) {
		return hits
	}
	return p.oweLacked(now, k, hits, used)
}

// oweLacked returns how many hits, which were used at a time, a bucket can give back now. If it lacks some until its copy
// comes, it records those.
func (p *partition) oweLacked(now int64, k *ledger.Booking, hits, used int64) (held int64) {
	l, live := &k.Rule.Limit, p.version(k.Bucket)
	switch lacks := p.AwaitsCopy() && (live.missing() || p.LacksCopy(&live.Slot)); {
	case !lacks, used < l.Span.From, stillCounted(l, hits, used, now) == 0:
		return hits
	case l.IsBalance() && live.missing():
		held = p.LostSpending(k.Bucket, k.Rule)
	case l.IsBalance(): // a merge keeps what is refunded of its assumed spending
		held = live.Spent()
	default:
		held = live.hits(now)
	}
	if held < hits && (lasts(k) || p.books.HasSpareRests()) {
		p.books.OweBucket(now, k, hits-held)
	}
	return min(held, hits)
}

// refundRests gives back the recorded rests of refunds, after the merge of a copy. If base is not nil, the partition has
// gained only the hits that the copy has beyond that one.
func (p *partition) refundRests(now int64, merged, base *partition) {
	p.books.BookRests(now, &merged.Table, func(e *record.Effect, at int64) {
		live, copied := p.version(e.Account.Bucket), merged.version(e.Account.Bucket)
		if live.missing() || live.Resets() > copied.Resets() {
			return
		}
		gained := copied.hits(now)
		if base != nil {
			older := base.version(e.Account.Bucket)
			gained = max(gained-older.hits(now), 0)
		}
		hits := min(e.Counted, gained)
		if !live.rule.Limit.Drains() { // otherwise the copy has drained already
			hits = stillCounted(&live.rule.Limit, hits, at, now)
		}
		p.changeHits(live.Name(), now, func(sl *slots.Slot, l *Limit, last int64) bool {
			n := min(hits, p.Hits(sl, last))
			if l.Algorithm == FixedWindow {
				l.GiveBack(&sl.State, &limit.Place{Heap: p.Heap()}, last, n)
			} else { // later hits stay in a log
				l.GiveBackFrom(&sl.State, &limit.Place{Heap: p.Heap()}, last, at, n)
			}
			return n > 0
		})
	})
}

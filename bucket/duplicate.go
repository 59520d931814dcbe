package bucket

// This file makes a call count once in its bucket if two owners have applied it. Package ledger does that for its row.

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/bucket/internal/ledger"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// recordChange calls change, which adds up to so many hits to the bucket of a booking or gives them back. If the call
// may turn out to be a duplicate, it records what the bucket has gained.
func (p *partition) recordChange(now int64, k ledger.Booking, hits int64, change func()) {
	if k.Once == 0 || hits == 0 || !p.books.MayLackCalls(now) {
		change()
		return
	}
	before := p.netHits(k.Bucket, now)
	change()
	gained := p.netHits(k.Bucket, now) - before
	p.books.Counted(now, &k, min(max(gained, -hits), hits))
}

// netHits returns the hits of a bucket without those that a cold start has assumed. They are negative if refunds have
// taken a balance below that assumption.
func (p *partition) netHits(name Hash, now int64) int64 {
	v := p.version(name)
	if v.BeganCold() && v.rule.Limit.IsBalance() {
		return v.Spent() - p.Cold().Assumed(v.rule).Hits
	}
	return v.hits(now)
}

// undoDuplicates prepares the merge of a copy, whose base may be nil. It undoes the calls that both have applied, in the
// ledger and in the buckets that get the copy's whole count. For the other buckets it returns the hits of those calls.
func (p *partition) undoDuplicates(now int64, base, newer *slots.Table) map[Hash]int64 {
	duplicated := map[Hash]int64{}
	duplicates := p.books.UnbookDuplicates(now, base, newer)
	// Refunds are undone first, because a bucket does not go below 0.
	slices.SortFunc(duplicates, func(a, b ledger.Duplicate) int { return cmp.Compare(a.Counted, b.Counted) })
	for _, d := range duplicates {
		name := d.Account.Bucket
		sl, rule := p.Get(name)
		if rule == nil || !newer.Has(name) {
			continue
		}
		added := stillCounted(&rule.Limit, max(d.Counted, 0), d.At, now)
		returned := stillCounted(&rule.Limit, max(-d.Counted, 0), d.At, now)
		if p.AwaitsCopy() && p.LacksCopy(&sl) {
			added = p.oweLacked(now, &ledger.Booking{Bucket: name, Rule: rule, Day: d.Day}, added, d.At)
			p.giveBackHeld(now, name, added, d.At)
			p.changeHits(name, now, func(sl *slots.Slot, l *Limit, at int64) bool {
				return l.Report(&sl.State, &limit.Place{Heap: p.Heap()}, at, returned)
			})
		} else if base != nil {
			duplicated[name] += added - returned
		}
	}
	return duplicated
}

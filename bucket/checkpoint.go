package bucket

import (
	"slices"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/internal/billing/spending"
)

// SetCheckpoints tells the store how to find the newest checkpoints of balances. They replace the count of a balance that
// the store does not have. newest is called while a partition is locked.
func (s *Store) SetCheckpoints(newest func() *spending.Table) { s.commons.Checkpoints.Store(&newest) }

// Checkpoint returns the entries that bring the checkpoints of a partition up to date, or none if the partition does not
// serve. Open reservations do not count as spent, because their settlements may be lost together with the counts.
func (s *Store) Checkpoint(now int64, number int, known *spending.Table) []spending.Entry {
	var entries []spending.Entry
	complete := false
	s.ifServing(now, number, func(p *partition, now int64) {
		entries, complete = p.settledSpending(number, now), p.Cold().Lost() == 0
	})
	slices.SortFunc(entries, spending.Compare)
	return known.Changes(number, entries, complete)
}

// settledSpending returns an entry for each balance of a partition, and for each state that another region has sent of one.
func (p *partition) settledSpending(number int, now int64) (entries []spending.Entry) {
	for sl, rule := range p.All() {
		if !rule.Limit.IsBalance() {
			continue
		}
		e := spending.Entry{
			Bucket: spending.Bucket(sl.Name()), Partition: uint16(number), Limit: spending.LimitOf(rule.Hash.Hi), Hits: sl.Spent(),
		}
		if record.Is(rule) { // it is a record.Foreign, whose series has the same bits of the limit's hash
			e.Bucket, e.Region, e.Limit = spending.Bucket(sl.Name().Xor(rule.Hash)), rule.Hash.Lo, spending.Limit(rule.Series)
		} else if sl.BeganCold() {
			assumed := p.Cold().Assumed(rule)
			e.Hits = max(e.Hits-assumed.Hits+assumed.Spent, 0)
		}
		entries = append(entries, e)
	}
	if len(entries) == 0 {
		return nil
	}
	open := p.books.OpenEstimates(now)
	for i := range entries {
		if e := &entries[i]; e.Region == 0 {
			e.Hits = max(e.Hits-open[Hash(e.Bucket)], 0)
		}
	}
	return entries
}

// dropBehindCheckpoints removes the balances that have spent less than at their checkpoints from a part of a copy, which
// may be outdated. It takes the partition's lock.
func (p *partition) dropBehindCheckpoints(batch *slots.Cursor) {
	p.Lock()
	defer p.Unlock()
	batch.Entries = slices.DeleteFunc(batch.Entries, func(e slots.Entry) bool {
		spent, _ := p.Checkpoint(e.Name, e.Rule)
		if live := p.version(e.Name); p.LacksCopy(&live.Slot) { // later checkpoints include hits that the copy is added to
			spent = min(spent, p.Cold().Assumed(live.rule).Spent)
		}
		return spent > 0 && !record.Is(e.Rule) && e.Hits(nil, e.Last) < spent
	})
}

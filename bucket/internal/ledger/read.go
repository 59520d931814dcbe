package ledger

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
)

// A LedgerQuery selects entries of the ledger.
type LedgerQuery struct { //nolint:revive // package bucket has released the type under this name
	Domain  uint64
	Monthly bool
	// From and To are the first and the last day or month.
	From, To int32
	// Match selects buckets by their names. It is called while the partition is locked.
	Match func(name string) bool
}

// A LedgerEntry is what one bucket used in one day or month.
type LedgerEntry struct { //nolint:revive // package bucket has released the type under this name
	Bucket rules.Hash
	// Name is empty if it never reached the owner.
	Name         string
	Period       int32
	Used, Denied int64
	// Degraded is set if some of it was decided without the owner.
	Degraded bool
}

// Read returns an entry for each count that a query selects, and the spans of time of which the partition may lack hits.
// [Join] adds up the entries of each bucket and period, and needs no lock.
func (b *Books) Read(now int64, q LedgerQuery) (parts []LedgerEntry, losses []Loss) {
	losses = b.unrecordedLosses(now)
	for r := range record.All(b.table, now) {
		if loss, ok := b.lossOf(r, now); ok {
			losses = append(losses, loss)
		}
		if counter, ok := r.Counter(); ok {
			parts = b.appendCounts(parts, &counter, &q)
		}
	}
	return parts, losses
}

func (b *Books) appendCounts(parts []LedgerEntry, c *record.Counter, q *LedgerQuery) []LedgerEntry {
	first, last := c.Span()
	if c.Monthly() != q.Monthly || first > q.To || last < q.From || c.Domain() != q.Domain {
		return parts
	}
	stored := record.NameOf(b.table, c.Bucket())
	name := stored.Text()
	if !q.Match(name) {
		return parts
	}
	for period, n := range c.Counts() {
		e := LedgerEntry{Bucket: c.Bucket(), Name: name, Period: period}
		switch c.Measure() {
		case record.Used:
			e.Used = n
		case record.Denied:
			e.Denied = n
		case record.Degraded:
			e.Degraded = true
		}
		if period >= q.From && period <= q.To {
			parts = append(parts, e)
		}
	}
	return parts
}

// Join sorts what Read has returned by bucket and period, and makes one entry of each. It uses the memory of parts.
func Join(parts []LedgerEntry) []LedgerEntry {
	slices.SortFunc(parts, func(a, b LedgerEntry) int { return cmp.Or(a.Bucket.Compare(b.Bucket), cmp.Compare(a.Period, b.Period)) })
	entries := parts[:0]
	for _, part := range parts {
		last := len(entries) - 1
		if last < 0 || entries[last].Bucket != part.Bucket || entries[last].Period != part.Period {
			entries = append(entries, part)
			continue
		}
		e := &entries[last]
		e.Used, e.Denied, e.Degraded = e.Used+part.Used, e.Denied+part.Denied, e.Degraded || part.Degraded
	}
	return entries
}

// Rename replaces each name by what change returns for it, and returns how many differ.
func (b *Books) Rename(now int64, change func(domain uint64, name string) string) (changed int) {
	var names []record.Name
	for r := range record.All(b.table, now) {
		if name, ok := r.Name(); ok {
			names = append(names, name)
		}
	}
	for _, name := range names {
		old := name.Text()
		if text := change(name.Domain(), old); text != old {
			b.require(name.Rewrite(text, now))
			changed++
		}
	}
	return changed
}

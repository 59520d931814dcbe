package ledger

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/internal/billing/rowname"
)

// A LedgerQuery selects entries of the ledger.
type LedgerQuery struct { //nolint:revive // package bucket has an alias of this name
	Domain  uint64
	Monthly bool
	// From and To are the first and the last day or month.
	From, To int32
	// Match selects buckets by their names. It is called while the partition is locked.
	Match func(name string) bool
	// Late also selects an entry for each late booking that was made in those periods, or for one of them.
	Late bool
}

// A LedgerEntry is what one bucket used in one day or month, under one name.
type LedgerEntry struct { //nolint:revive // package bucket has an alias of this name
	Bucket rules.Hash
	// Name is empty if it never reached the owner.
	Name         string
	Period       int32
	Used, Denied int64
	// Degraded is set if some of it was decided without the owner.
	Degraded bool
	// Lost is set if the key may have lost hits before it got its records.
	Lost bool
	// Keyed is set if it has a call with an idempotency key, which another region may have applied too.
	Keyed bool
	// Unsettled is the part of Used that open reservations have estimated.
	Unsettled int64
	// LateDay, unless it is 0, makes the entry that of late bookings: Used is the part of the period's figure that was
	// booked only on that day, and Unsettled has the estimates that were settled then.
	LateDay int32

	// NamedAt is when Name was last written, or 0.
	NamedAt int64

	// series tells apart the entries of one bucket and period.
	series uint32
}

// Read returns an entry for each count that a query selects, and the spans of time of which the partition may lack hits.
// [Join] adds up the entries of each bucket and period, and needs no lock.
func (b *Books) Read(now int64, q LedgerQuery) (parts []LedgerEntry, losses []Loss) {
	losses = b.unrecordedLosses(now)
	type place struct {
		account record.Account
		period  int32
	}
	unsettled := map[place]int64{}
	var lateParts []LedgerEntry
	for r := range record.All(b.table, now) {
		if loss, ok := b.lossOf(r, q.Domain, now); ok {
			losses = append(losses, loss)
		}
		if counter, ok := r.Counter(); ok {
			parts = b.appendCounts(parts, &counter, &q)
		}
		if late, ok := r.Late(); ok && q.Late {
			lateParts = b.appendLate(lateParts, &late, &q)
		}
		if e, ok := openEstimate(r, now); ok {
			unsettled[place{e.Account, q.periodOf(e.Day)}] += e.Hits
		}
	}
	for i := range parts {
		at := place{record.Account{Bucket: parts[i].Bucket, Series: parts[i].series}, parts[i].Period}
		parts[i].Unsettled = unsettled[at]
		delete(unsettled, at)
	}
	return append(parts, lateParts...), losses
}

func (q *LedgerQuery) periodOf(day int32) int32 {
	if q.Monthly {
		return record.MonthOf(day).Number
	}
	return day
}

// openEstimate returns what a record has taken, if it is an open reservation of a metered limit.
func openEstimate(r record.Any, now int64) (record.Estimate, bool) {
	reservation, ok := r.Reservation()
	if !ok {
		return record.Estimate{}, false
	}
	e, open := reservation.Estimate(now)
	return e, open && e.Day != 0
}

func (b *Books) appendCounts(parts []LedgerEntry, c *record.Counter, q *LedgerQuery) []LedgerEntry {
	first, last := c.Span()
	if c.Monthly() != q.Monthly || first > q.To || last < q.From || c.Domain() != q.Domain {
		return parts
	}
	name := b.nameOf(c.Account())
	if !q.Match(name) {
		return parts
	}
	own := record.NameOf(b.table, c.Account())
	namedAt := own.Written()
	for period, n := range c.Counts() {
		e := LedgerEntry{Bucket: c.Bucket(), Name: name, NamedAt: namedAt, Period: period, series: c.Account().Series}
		switch c.Measure() {
		case record.Used:
			e.Used = n
		case record.Denied:
			e.Denied = n
		case record.Doubts:
			e.Degraded, e.Lost, e.Keyed = n%record.LostMark != 0, n%record.KeyedMark >= record.LostMark, n >= record.KeyedMark
		}
		if period >= q.From && period <= q.To {
			parts = append(parts, e)
		}
	}
	return parts
}

// nameOf returns the name of an account, or "". One that began while a copy was awaited is never named if the copy has
// brought a first account of its series.
func (b *Books) nameOf(a record.Account) string {
	own, first := record.NameOf(b.table, a), record.NameOf(b.table, record.Account{Bucket: a.Bucket})
	if name := own.Text(); name != "" || a.Series == 0 {
		return name
	}
	if head, _ := rowname.CutHead(first.Text()); head.Series() == a.Series {
		return first.Text()
	}
	return ""
}

// Join sorts what Read has returned by bucket and period, and makes one entry of each name. It uses the memory of parts.
func Join(parts []LedgerEntry) []LedgerEntry {
	slices.SortFunc(parts, func(a, b LedgerEntry) int { return compare(&a, &b) })
	entries := parts[:0]
	for _, part := range parts {
		last := len(entries) - 1
		if last < 0 || compare(&entries[last], &part) != 0 {
			entries = append(entries, part)
			continue
		}
		e := &entries[last]
		e.Used, e.Denied, e.Degraded = e.Used+part.Used, e.Denied+part.Denied, e.Degraded || part.Degraded
		e.Lost, e.Keyed, e.Unsettled = e.Lost || part.Lost, e.Keyed || part.Keyed, e.Unsettled+part.Unsettled
	}
	return entries
}

func compare(a, b *LedgerEntry) int {
	return cmp.Or(a.Bucket.Compare(b.Bucket), cmp.Compare(a.Period, b.Period), cmp.Compare(a.series, b.series),
		cmp.Compare(a.LateDay, b.LateDay))
}

// Purge deletes the counters, names and reservations of the buckets whose entries a query finds and selects accepts.
func (b *Books) Purge(now int64, q LedgerQuery, selects func([]LedgerEntry) bool) {
	parts, _ := b.Read(now, q)
	purged := map[rules.Hash]bool{}
	for entries := Join(parts); len(entries) > 0; {
		n := 1
		for n < len(entries) && entries[n].Bucket == entries[0].Bucket {
			n++
		}
		purged[entries[0].Bucket] = selects(entries[:n])
		entries = entries[n:]
	}
	for r := range record.All(b.table, now) {
		e, open := openEstimate(r, now)
		if r.OfAccount() && purged[r.Bucket()] || open && purged[e.Account.Bucket] {
			r.Delete()
		}
	}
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
			name.Rewrite(text, now) // a name that finds no room is missing, and its rows say so
			changed++
		}
	}
	return changed
}

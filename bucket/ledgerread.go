package bucket

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/bucket/limit"
)

// A LedgerQuery selects what [Store.Ledger] returns.
type LedgerQuery struct {
	Domain   uint64
	Monthly  bool
	From, To int32 // are the first and the last day or month
	// Match selects buckets by their names. It is called while the partition is locked.
	Match func(name string) bool
}

// A LedgerEntry is what one bucket used in one day or month.
type LedgerEntry struct {
	Bucket       Hash
	Name         string // is empty if it never reached the owner
	Period       int32
	Used, Denied int64
	Degraded     bool // some of it was decided without the owner
}

// Compare orders hashes.
func (h Hash) Compare(o Hash) int { return cmp.Or(cmp.Compare(h.Hi, o.Hi), cmp.Compare(h.Lo, o.Lo)) }

// Ledger returns the entries of a partition in the order of bucket and period, and the spans of time of which it may
// lack hits. ok is false if the partition does not serve.
func (s *Store) Ledger(now int64, partition int, q LedgerQuery) (entries []LedgerEntry, losses []Loss, ok bool) {
	parts, losses, ok := s.partitions[partition].readLedger(limit.Clamp(now), q)
	slices.SortFunc(parts, func(a, b LedgerEntry) int { return cmp.Or(a.Bucket.Compare(b.Bucket), cmp.Compare(a.Period, b.Period)) })
	entries = parts[:0]
	for _, part := range parts {
		last := len(entries) - 1
		if last < 0 || entries[last].Bucket != part.Bucket || entries[last].Period != part.Period {
			entries = append(entries, part)
			continue
		}
		e := &entries[last]
		e.Used, e.Denied, e.Degraded = e.Used+part.Used, e.Denied+part.Denied, e.Degraded || part.Degraded
	}
	return entries, losses, ok
}

// readLedger returns an entry for each counter. It takes the partition's lock.
func (p *partition) readLedger(now int64, q LedgerQuery) (parts []LedgerEntry, losses []Loss, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Serving {
		return nil, nil, false
	}
	now = p.time(now)
	losses = p.unrecordedLosses(now)
	for id, i := range p.records(now) {
		s, kind, first := &p.slots[i], id.kind, int32(id.index)*perRecord
		if loss, ok := p.lossOf(id, s, now); ok {
			losses = append(losses, loss)
		}
		if q.Monthly {
			kind -= monthly
		}
		if kind < usedRecord || kind > degradedRecord || first > q.To || first+perRecord <= q.From ||
			p.rules.get(s.rule).rule.Domain != q.Domain {
			continue
		}
		name := p.nameOf(id.of)
		if !q.Match(name) {
			continue
		}
		for j, number := range numbersOf(&s.state) {
			e := LedgerEntry{Bucket: id.of, Name: name, Period: first + int32(j), Degraded: kind == degradedRecord}
			switch kind {
			case usedRecord:
				e.Used = counted(*number)
			case deniedRecord:
				e.Denied = counted(*number)
			}
			if *number != 0 && e.Period >= q.From && e.Period <= q.To {
				parts = append(parts, e)
			}
		}
	}
	return parts, losses, true
}

// Rename replaces the names in a partition's ledger by what change returns for them, and returns how many differ.
// change is called while the partition is locked. ok is false if the partition does not serve.
func (s *Store) Rename(now int64, partition int, change func(domain uint64, name string) string) (changed int, ok bool) {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Serving {
		return 0, false
	}
	now = p.time(limit.Clamp(now))
	var writes []func()
	for id, i := range p.records(now) {
		if id.kind != nameRecord || id.index != 0 {
			continue
		}
		domain, until, old := p.rules.get(p.slots[i].rule).rule.Domain, p.slots[i].until, p.nameOf(id.of)
		if name := change(domain, old); name != old {
			writes = append(writes, func() { p.writeName(id.of, name, domain, now, until) })
		}
	}
	for _, write := range writes {
		write()
	}
	return len(writes), true
}

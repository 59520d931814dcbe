package bucket

import (
	"cmp"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// A Loss is a span of time of which the ledger may lack hits, in nanoseconds since the Unix epoch.
type Loss struct{ From, To int64 }

const (
	// tenureBeat is how often an owner records that it still writes a partition.
	tenureBeat = int64(time.Minute)
	// lossMargin allows for the clocks of asked nodes, which date the charges.
	lossMargin = int64(5 * time.Second)
	// An open tenure and a loss are kept for as long as any period can be. A closed tenure is kept so that an older copy
	// cannot open it again.
	lossTime   = 3800 * dayLength
	closedTime = 7 * dayLength
	// Records hold times in milliseconds.
	milli = int64(time.Millisecond)
)

// books is what an owner knows of a partition's ledger apart from its records.
type books struct {
	tenure   int64 // is when this owner's tenure began, and names its record; 0 = it has none
	dropped  bool  // something found no memory since the last call of TendLedger
	examined bool  // no tenure of another owner is open
	notified bool  // no notice is due
}

// A tenure's record has the time of its last beat in B, and 1 in C once it is closed.
func tenureID(began int64) recordID { return recordID{of: Hash{Lo: uint64(began)}, kind: tenureRecord} }

// renewTenure records that this owner writes the partition now.
func (p *partition) renewTenure(now int64) {
	if p.books.tenure == 0 {
		p.books.tenure = max(now, 1)
		for p.find(tenureID(p.books.tenure).hash()) >= 0 {
			p.books.tenure++
		}
	}
	i := p.record(tenureID(p.books.tenure), 0, now, now+lossTime)
	if i >= 0 && now-p.slots[i].state.B*milli >= tenureBeat {
		p.rewrite(i, now, limit.State{B: now / milli})
	}
}

func (p *partition) closeTenure(id recordID) {
	if i := p.find(id.hash()); i >= 0 {
		p.rewrite(i, 0, limit.State{C: 1})
		p.slots[i].until = p.slots[i].last + closedTime
	}
}

// changeBooks is called before the partition gets another state. Only a hand-over closes the tenure: the next
// owner then gets every change.
func (p *partition) changeBooks(to PartitionState) {
	if to == Cut && p.books.tenure != 0 && !p.books.dropped {
		p.closeTenure(tenureID(p.books.tenure))
	}
	if to != p.state {
		p.books = books{}
	}
}

// CloseLedger records that the store's owner stops in order. No charge may follow.
func (s *Store) CloseLedger() {
	s.ledgerClosed.Store(true)
	for i := range s.partitions {
		p := &s.partitions[i]
		p.mu.Lock()
		p.changeBooks(Cut)
		p.mu.Unlock()
	}
}

// TendLedger keeps the records by which a later owner can tell whether it lacks hits, and records the losses of
// earlier owners. The caller repeats it several times a second. metered says whether a policy is metered.
func (s *Store) TendLedger(now int64, metered bool) {
	for i := range s.partitions {
		p := &s.partitions[i]
		p.mu.Lock()
		if p.state == Serving && (metered || p.books.tenure != 0) && !s.ledgerClosed.Load() {
			p.tendLedger(p.time(limit.Clamp(now)))
		}
		p.mu.Unlock()
	}
}

func (p *partition) tendLedger(now int64) {
	p.renewTenure(now)
	if p.books.dropped {
		p.books.dropped = !p.recordLoss(Loss{now - tenureBeat, now})
	}
	// While a copy may still come, so may the end of a tenure.
	if p.books.examined || p.replayable() == nil && now-p.books.tenure < int64(time.Hour) {
		return
	}
	var open []recordID
	all := Loss{From: now, To: now}
	for id, i := range p.records(now) {
		if loss, ok := p.lossOf(id, &p.slots[i], now); ok && id.kind == tenureRecord {
			open, all.From = append(open, id), min(all.From, loss.From)
		}
	}
	if p.books.examined = len(open) == 0 || p.recordLoss(all); p.books.examined {
		for _, id := range open {
			p.closeTenure(id)
		}
	}
}

// recordLoss reports whether memory has room for a loss that ends now. The losses of one day share a record.
func (p *partition) recordLoss(l Loss) bool {
	i := p.record(recordID{of: Hash{Lo: uint64(l.To / dayLength)}, kind: lossRecord}, 0, l.To, l.To+lossTime)
	if i < 0 {
		return false
	}
	from := max(l.From/milli, 1)
	p.rewrite(i, l.To, limit.State{A: min(cmp.Or(p.slots[i].state.A, from), from), B: l.To / milli})
	return true
}

// lossOf returns the loss that a record stands for: a recorded one, or the open tenure of another owner.
func (p *partition) lossOf(id recordID, s *slot, now int64) (Loss, bool) {
	switch {
	case id.kind == lossRecord:
		return Loss{s.state.A * milli, s.state.B*milli + lossMargin}, true
	case id.kind == tenureRecord && s.state.C == 0 && id != tenureID(p.books.tenure):
		return Loss{s.state.B*milli - lossMargin, now}, true
	}
	return Loss{}, false
}

// unrecordedLosses returns the losses that no record tells of.
func (p *partition) unrecordedLosses(now int64) (losses []Loss) {
	if lost := (Header{ColdSince: p.row.cold, Replayed: p.row.replayed, Gap: p.row.gap}).Lost(); lost != 0 {
		losses = append(losses, Loss{To: lost})
	}
	if p.books.dropped {
		losses = append(losses, Loss{now - tenureBeat, now})
	}
	return losses
}

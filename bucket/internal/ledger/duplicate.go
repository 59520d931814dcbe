package ledger

// A new owner that lacks a call takes its repetition for the first one. This file records what such calls change, so that
// they can be undone when the former owner's copy brings the first call.

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/slots"
)

// MayLackCalls reports whether a copy may yet bring calls that this owner does not know.
func (b *Books) MayLackCalls(now int64) bool {
	return b.table.AwaitsCopy() || (b.tookOver && (b.tenure == 0 || now-b.tenure < int64(time.Hour)))
}

// editEffect changes the recorded effect of a booking's call.
func (b *Books) editEffect(now int64, k *Booking, edit func(*record.Effect)) {
	if !b.MayLackCalls(now) {
		return
	}
	a := record.AppliedOf(b.table, k.Bucket, k.Once)
	e := a.Effect()
	e.Number, e.Cancel = k.Once, k.cancel
	edit(&e)
	a.SetEffect(e)
}

// Counted records how many hits the bucket has gained by a call that is applied once.
func (b *Books) Counted(now int64, k *Booking, hits int64) {
	b.editEffect(now, k, func(e *record.Effect) { e.Counted = hits })
}

// booked is Counted for an account.
func (b *Books) booked(now int64, k *Booking, a record.Account, hits int64) {
	b.editEffect(now, k, func(e *record.Effect) {
		e.Account, e.Booked, e.Day, e.Delay = a, e.Booked+hits, k.Day, 0
		if k.Admitted != 0 {
			e.Delay = b.delay(now, k, a)
		}
		b.keepCounters(now, k, a)
	})
}

// keepCounters makes sure that a merge finds the counters of a booking. One that is at 0 may be missing or discarded.
func (b *Books) keepCounters(now int64, k *Booking, a record.Account) {
	day, month := b.calendar.additions(k, 0)
	day.Make(b.table, a, record.Used, k.Rule.Domain, now)
	month.Make(b.table, a, record.Used, k.Rule.Domain, now)
}

// A Duplicate is a call that both the partition and a copy have applied.
type Duplicate struct {
	record.Effect
	// At is when the partition applied it.
	At int64
}

// UnbookDuplicates takes the calls out of the ledger that the merge of a copy would add a second time, and returns them.
// It finds each of them only once. base is nil if it is not known, and the merge then adds only to records that began cold.
func (b *Books) UnbookDuplicates(now int64, base, newer *slots.Table) (duplicates []Duplicate) {
	if base != nil {
		b.unbookLateEstimates(now, base, newer)
	}
	for r := range record.All(newer, now) {
		first, ok := r.Applied()
		if !ok || first.Domain() == restsOfRefunds {
			continue
		}
		repeat, inBase := first.In(b.table), first.In(base)
		e, at := repeat.Effect(), repeat.Time()
		sameCall := first.Time() == at || (base != nil && inBase.Holds(at) && !usedAgain(&inBase, &repeat, &e))
		if sameCall || (e.Counted == 0 && e.Booked == 0) || usedAgain(&first, &repeat, &e) {
			continue
		}
		if e.Cancel { // each owner may also have given back a take that only it had
			shared := openHits(base, &e, at)
			e.Counted, e.Booked = max(e.Counted, -shared), max(e.Booked, -shared)
		}
		e.Unbook(b.table, base, newer)
		repeat.SetEffect(record.Effect{})
		duplicates = append(duplicates, Duplicate{e, at})
	}
	return duplicates
}

// closedLate returns the number under which the store remembers how many days late it has closed a reservation.
func closedLate(r *record.Reservation) uint64 {
	const salt = 0x6c61_7465_6c61_7465 // keeps it apart from the numbers of a cancel
	return r.ID() ^ salt
}

// unbookLateEstimates undoes settledLate for the reservations of base that the copy newer has closed too.
func (b *Books) unbookLateEstimates(now int64, base, newer *slots.Table) {
	for was, e := range closedBetween(now, base, newer) {
		repeat := record.AppliedOf(b.table, e.Account.Bucket, closedLate(&was))
		first, delay := repeat.In(newer), repeat.Effect().Delay
		if sameCall := first.Time() == repeat.Time(); sameCall || delay == 0 {
			continue
		}
		late := record.LateOf(b.table, e.Account, e.Day, e.Day+delay)
		late.RemoveEstimate(e.Hits)
		repeat.SetEffect(record.Effect{})
	}
}

// openHits returns the estimate that a copy, which may be nil, has of the reservation that a cancel has closed.
func openHits(t *slots.Table, cancel *record.Effect, now int64) int64 {
	if t == nil {
		return 0
	}
	r := record.ReservationOf(t, cancel.Account.Bucket, givenBack(cancel.Number)) // givenBack is its own inverse
	if e, open := r.Estimate(now); open {
		return e.Hits
	}
	return 0
}

package ledger

// A refund gives back at most what its key has used. If that use is in a copy which has yet to come, the rest of the refund
// is recorded, and given back after the merge.

import (
	"cmp"
	"iter"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/slots"
)

// restOf returns the number under which the store has the rest of a refund. It is its own inverse.
func restOf(number uint64) uint64 { return number ^ 0x7265_7374_7265_7374 }

// editRest changes the recorded rest of a refund, and reports whether memory has room for that.
func (b *Books) editRest(now int64, k *Booking, edit func(*record.Effect)) (room bool) {
	number := restOf(k.Once)
	if k.Once == 0 {
		number = restOf(uint64(now))
	}
	a := record.AppliedOf(b.table, k.Bucket, number)
	if !a.Holds(now) {
		bytes, memory := b.table.Share(restsOfRefunds)
		room = bytes < memory/64 && a.Keep(restsOfRefunds, now, now+longestApplied)
		if !room {
			return false
		}
	}
	e := a.Effect()
	e.Number = number
	edit(&e)
	a.SetEffect(e)
	return true
}

// TookOverLately reports whether this owner was the replica of one that has failed, and would still take that one's copy.
func (b *Books) TookOverLately(now int64) bool {
	began := cmp.Or(b.tenure, int64(b.copiedUntil)*int64(time.Second)) // without a meter there is no tenure
	return b.tookOver && now-began < int64(time.Hour)
}

// HasSpareRests reports whether the rests of refunds use less than half of their memory. The other half is kept for bills.
func (b *Books) HasSpareRests() bool {
	bytes, memory := b.table.Share(restsOfRefunds)
	return bytes < memory/128
}

// OweBucket records hits of a refund that the bucket lacks.
func (b *Books) OweBucket(now int64, k *Booking, hits int64) {
	b.editRest(now, k, func(e *record.Effect) { e.Counted += hits })
}

// oweAccount records hits of a refund that the account lacks, if a copy may bring its use.
func (b *Books) oweAccount(now int64, k *Booking, hits int64) {
	if hits == 0 || !b.table.AwaitsCopy() {
		return
	}
	a, delay := b.accountOf(now, k), int32(0)
	for used := range refundableCounters(b.table, a, k.Day) {
		if s, _ := b.table.Get(used.Slot()); used.Exists() && !b.table.LacksCopy(&s) {
			return
		}
	}
	if admitted := b.admit(now, k, a, record.Used); !admitted {
		return
	}
	if k.Admitted != 0 {
		delay = b.delay(now, k, a)
	}
	b.Doubt(now, k)
	room := b.editRest(now, k, func(e *record.Effect) { e.Account, e.Booked, e.Day, e.Delay = a, e.Booked+hits, k.Day, delay })
	if !room {
		return
	}
	b.keepCounters(now, k, a) // the merge has no rule by which it could add them
	if delay != 0 {
		b.bookLate(now, k, a, 0, 0)
	}
}

// refundableCounters yields the counters of a day's month and of the one before, in an account and in its bucket's first one.
func refundableCounters(t *slots.Table, a record.Account, day int32) iter.Seq2[record.Counter, record.Period] {
	return func(yield func(record.Counter, record.Period) bool) {
		accounts, month := []record.Account{a}, record.MonthOf(day)
		if a.Series != 0 {
			accounts = append(accounts, record.Account{Bucket: a.Bucket})
		}
		for _, a := range accounts {
			for _, p := range [...]record.Period{month, {Monthly: true, Number: max(month.Number-1, 0)}} {
				if !yield(record.CounterOf(t, a, record.Used, p), p) {
					return
				}
			}
		}
	}
}

// usedIn returns the use in a table from which the rest of a refund can be taken.
func usedIn(t *slots.Table, e *record.Effect) (hits int64) {
	for used, p := range refundableCounters(t, e.Account, e.Day) {
		hits += used.Count(p)
	}
	return max(hits, 0)
}

// BookRests books the rests of refunds, as far as a merged copy has brought their use and has not had those refunds itself.
// It calls giveBack with each rest and the time of its refund.
func (b *Books) BookRests(now int64, merged *slots.Table, giveBack func(e *record.Effect, at int64)) {
	var rests []record.Applied
	for r := range record.All(b.table, now) {
		if rest, ok := r.Applied(); ok && rest.Domain() == restsOfRefunds {
			rests = append(rests, rest)
		}
	}
	for _, rest := range rests {
		e := rest.Effect()
		broughtUse := merged.Has(e.Account.Bucket) || usedIn(merged, &e) > 0
		if !broughtUse || merged.Has(rest.ID()) { // a copy with the same rest lacks that use too
			continue
		}
		at := rest.Time()
		rest.Keep(restsOfRefunds, now, now+longestApplied) // empties it, also against an older copy
		if first := record.AppliedOf(merged, e.Account.Bucket, restOf(e.Number)); first.Holds(at) {
			continue
		}
		e.Booked = min(e.Booked, usedIn(merged, &e), usedIn(b.table, &e))
		e.Unbook(b.table, merged, merged)
		giveBack(&e, at)
	}
}

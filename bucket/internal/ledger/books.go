// Package ledger books what metered buckets use, in records beside them: see docs/adr/0059. It also knows which hits may
// be missing, which notices of quotas are due, and which charges were applied already.
//
// [Books] is the ledger of one partition. The code that decides a limit tells it the outcome of each metered charge, and
// the ledger never changes a decision. The caller holds the lock of the partition's table. Times are the partition's own,
// in nanoseconds since the Unix epoch.
package ledger

import (
	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// Books is the ledger of one partition.
type Books struct {
	table  *slots.Table
	others Regions
	// unrecorded has the charges that were applied once while memory had no room for a record. All partitions share it.
	unrecorded *Recent
	owner
}

// owner is what an owner knows of a partition's ledger apart from its records.
type owner struct {
	// tenure is when this owner's tenure began, which names its record. It is 0 if the owner has none.
	tenure int64
	// dropped is set if something has found no memory since the last call of Tend.
	dropped bool
	// examined is set if no tenure of another owner is open.
	examined bool
	// notified is set if no notice is due.
	notified bool
}

// Regions tells what other regions have used of a quota.
type Regions interface {
	// WindowHits returns what the other regions count in the fixed window of a bucket that ends at a time.
	WindowHits(bucket rules.Hash, ends int64) int64
}

// Init prepares zero Books for the partition of a table.
func (b *Books) Init(t *slots.Table, others Regions, unrecorded *Recent) {
	b.table, b.others, b.unrecorded = t, others, unrecorded
}

// An Account says where the hits of a charge are booked.
type Account struct {
	Bucket rules.Hash
	Rule   *rules.Rule
	// Day is the day of the booking, counted from 1970-01-01.
	Day int32
}

// Taken books hits that were taken or reported, and records the notices that are due.
func (b *Books) Taken(status *limit.Status, now int64, a Account, hits int64) {
	if status.Degraded == limit.Memory { // records would take the room that is left for known keys
		b.dropped = true
		return
	}
	status.Unnamed = b.book(now, a, record.Used, hits)
	b.notice(status, now, a)
}

// Returned books hits that were given back without a receipt, up to what the month has used.
func (b *Books) Returned(status *limit.Status, now int64, a Account, hits int64) {
	if status.Degraded == limit.Memory {
		b.dropped = true
		return
	}
	b.book(now, a, record.Used, -min(hits, b.refundable(a)))
}

// Refunded books hits that were given back with the receipt of their take.
func (b *Books) Refunded(now int64, a Account, hits int64) { b.book(now, a, record.Used, -hits) }

// Denied books a charge that its limit has refused, and records the notices that are due.
func (b *Books) Denied(status *limit.Status, now int64, a Account) {
	if status.Degraded == 0 {
		status.Unnamed = b.book(now, a, record.Denied, 1)
		b.notice(status, now, a)
	}
}

// Yielded books a charge that was refused because it had to leave a part of its limit free.
func (b *Books) Yielded(status *limit.Status, now int64, a Account) {
	status.Unnamed = b.book(now, a, record.Denied, 1)
}

// Deferred books what another node has decided without the owner.
func (b *Books) Deferred(now int64, a Account, used, denied int64) {
	b.book(now, a, record.Used, max(used, -b.refundable(a)))
	b.book(now, a, record.Denied, denied)
	b.book(now, a, record.Degraded, 1)
}

// refundable returns what an account has used in the month of its day.
func (b *Books) refundable(a Account) int64 {
	month := record.MonthOf(a.Day)
	used := record.CounterOf(b.table, a.Bucket, record.Used, month)
	return max(used.Count(month), 0)
}

// book adds n to a measure of an account's day and month, and reports whether the bucket's name is wanted.
func (b *Books) book(now int64, a Account, m record.Measure, n int64) (unnamed bool) {
	if n == 0 {
		return false
	}
	if b.tenure == 0 {
		b.renewTenure(now)
	}
	for _, period := range [...]record.Period{record.MonthOf(a.Day), record.DayOf(a.Day)} {
		counter := record.CounterOf(b.table, a.Bucket, m, period)
		named, room := counter.Add(a.Rule, period, now, n)
		b.require(room)
		unnamed = room && !named // the daily counter decides
	}
	return unnamed
}

// require records a loss unless memory had room for a record, and returns room.
func (b *Books) require(room bool) bool {
	if !room {
		b.dropped = true
	}
	return room
}

// Touch brings the counters of an account into the cache. It needs no lock.
func (b *Books) Touch(a Account) {
	for _, period := range [...]record.Period{record.DayOf(a.Day), record.MonthOf(a.Day)} {
		used := record.CounterOf(b.table, a.Bucket, record.Used, period)
		used.Touch()
	}
}

// Name writes what an account's bucket stands for.
func (b *Books) Name(now int64, a Account, text string) {
	name := record.NameOf(b.table, a.Bucket)
	room := name.Write(text, a.Rule, a.Day, now)
	if !b.require(room) {
		return
	}
	for _, m := range [...]record.Measure{record.Used, record.Denied} {
		counter := record.CounterOf(b.table, a.Bucket, m, record.DayOf(a.Day))
		counter.SetNamed()
	}
}

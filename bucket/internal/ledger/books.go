// Package ledger books what metered buckets use, in records beside them: see docs/adr/0059. It also knows which hits may
// be missing, which notices of quotas are due, and which reservations and charges were applied already.
//
// [Books] is the ledger of one partition. The code that decides a limit tells it the outcome of each metered charge, and
// asks it whether a charge was applied or cancelled before. The caller holds the lock of the partition's table. Times are the partition's own,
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
	// recent is what the store remembers of charges that were applied once. All partitions share it.
	recent *Recent
	owner
	calendar calendar
}

// owner is what an owner knows of a partition's ledger apart from its records.
type owner struct {
	// tenure is when this owner's tenure began, which names its record. It is 0 if the owner has none.
	tenure int64
	// suspected is the time until which hits go missing that the owner cannot see, or 0.
	suspected int64
	// copiedUntil is what TakeOver was told, until the tenure of the last owner has been examined. It is in seconds, so
	// that a partition needs no further cache line.
	copiedUntil uint32
	// tookOver is set if this owner was the replica of one that has failed.
	tookOver bool
	// resumed is set once this owner has loaded a copy that was cold itself.
	resumed bool
	// unrecorded is set if a loss has found no memory since the last call of Tend.
	unrecorded bool
	// examined is set if no tenure of another owner is open.
	examined bool
	// notified is set if no notice is due.
	notified bool
}

// A calendar has the periods of the last booking, which take long to compute.
type calendar struct {
	days, months uint16
	day, month   record.Addition
}

// additions returns what adds n to the day and to the month of a booking. It seldom writes, since a write takes the
// cache line from all other processors.
func (c *calendar) additions(k *Booking, n int64) (day, month record.Addition) {
	if m := &k.Rule.Meter; c.day.Period.Number != k.Day || c.days != m.Days || c.months != m.Months {
		c.days, c.months, c.day.Period, c.month.Period = m.Days, m.Months, record.DayOf(k.Day), record.MonthOf(k.Day)
		c.day.Needed, c.month.Needed = c.day.Period.Needed(*m), c.month.Period.Needed(*m)
	}
	day, month = c.day, c.month
	day.N, month.N = n, n
	return day, month
}

// Regions tells what other regions have used of a quota.
type Regions interface {
	// WindowHits returns what the other regions count in the fixed window of a bucket that ends at a time.
	WindowHits(bucket rules.Hash, ends int64) int64
	// Joined reports whether there are other regions.
	Joined() bool
}

// Init prepares zero Books for the partition of a table.
func (b *Books) Init(t *slots.Table, others Regions, recent *Recent) {
	b.table, b.others, b.recent = t, others, recent
	t.SetKnown(b)
}

// A Booking says where the hits of a charge are booked.
type Booking struct {
	Bucket rules.Hash
	Rule   *rules.Rule
	// Day is counted from 1970-01-01. It is 0 if the charge is not metered.
	Day int32
	// Quiet is set if the notices that the hits cause count as sent.
	Quiet bool
	// cancel is set if the hits are those of a cancelled reservation.
	cancel bool
	// Admitted is a time no later than that of the request, if the booking may come long after that. Otherwise it is 0.
	Admitted int64
	// Once is the number of the call's applied record, or 0.
	Once uint64
}

// Taken books hits that were served, and records the notices that are due.
func (b *Books) Taken(status *limit.Status, now int64, k *Booking, hits int64) {
	status.Unnamed = b.book(now, k, record.Used, hits)
	if status.Degraded != limit.Memory {
		b.notice(status, now, k, hits)
	} else if hits != 0 && b.Knows(k.Bucket, k.Rule, now) {
		b.Doubt(now, k) // the hits have no receipt by which they would be given back
	}
}

// LacksName reports whether the account of a repeated booking has hits and no name. The first attempt may have been booked a
// day earlier. A name whose key was erased counts as a name.
func (b *Books) LacksName(now int64, k *Booking) bool {
	a := b.accountOf(now, k)
	name := record.NameOf(b.table, a)
	month := record.CounterOf(b.table, a, record.Used, record.MonthOf(k.Day))
	earlier := record.CounterOf(b.table, a, record.Used, record.MonthOf(k.Day-1))
	return !name.Holds(now) && (month.Holds(now) || earlier.Holds(now))
}

// Returned books hits that were given back without a receipt, up to what this month and the last one have used. The
// hits of a global limit may be in another region's ledger, so all of them are booked, and the sum is right. If earlier
// months have use that the rest may be meant for, it marks the row. It reports whether the bucket's name is wanted.
func (b *Books) Returned(now int64, k *Booking, hits int64) (unnamed bool) {
	if !k.Rule.Global || !b.others.Joined() {
		known := min(hits, b.refundable(now, k))
		defer b.oweAccount(now, k, hits-known) // the booking may free counters that this needs
		if known < hits && b.hasEarlierUse(now, k) {
			unnamed = b.book(now, k, record.Doubts, 1)
		}
		hits = known
	}
	return (hits != 0 && b.book(now, k, record.Used, -hits)) || unnamed
}

// hasEarlierUse reports whether the account of a booking has use in a month that is too early for refunds.
func (b *Books) hasEarlierUse(now int64, k *Booking) bool {
	a, month := b.accountOf(now, k), record.MonthOf(k.Day)
	for back := int32(2); back <= min(int32(k.Rule.Meter.Months), month.Number); back++ {
		p := record.Period{Monthly: true, Number: month.Number - back}
		if used := record.CounterOf(b.table, a, record.Used, p); used.Count(p) > 0 {
			return true
		}
	}
	return false
}

// Keyed records that the row of a booking has a call with an idempotency key, if there are other regions.
func (b *Books) Keyed(now int64, k *Booking) {
	if !b.others.Joined() {
		return
	}
	a := b.accountOf(now, k)
	if !b.admit(now, k, a, record.Doubts) {
		return
	}
	day, month := b.calendar.additions(k, record.KeyedMark)
	for _, mark := range [...]*record.Addition{&day, &month} {
		if doubts := record.CounterOf(b.table, a, record.Doubts, mark.Period); doubts.Count(mark.Period) < record.KeyedMark {
			b.mark(now, k, a, mark)
		}
	}
}

// mark adds to the doubts of one period of an account.
func (b *Books) mark(now int64, k *Booking, a record.Account, mark *record.Addition) {
	if room := mark.Make(b.table, a, record.Doubts, k.Rule.Domain, now); !room {
		b.lose(now, k, knownKeys)
	}
}

// Refunded books hits that were given back with the receipt of their take.
func (b *Books) Refunded(now int64, k *Booking, hits int64) { b.book(now, k, record.Used, -hits) }

// Denied books a charge that its limit has refused, and records the notices that are due.
func (b *Books) Denied(status *limit.Status, now int64, k *Booking) {
	if status.Degraded == 0 {
		b.Yielded(status, now, k)
		b.notice(status, now, k, 0)
	}
}

// Yielded books a charge that was refused because it had to leave a part of its limit free.
func (b *Books) Yielded(status *limit.Status, now int64, k *Booking) {
	status.Unnamed = b.book(now, k, record.Denied, 1)
}

// Deferred books what another node has decided without the owner.
func (b *Books) Deferred(now int64, k *Booking, used, denied int64) {
	k.Admitted = UnknownTime
	b.book(now, k, record.Used, max(used, 0)) // a stranger gets the other records only while it has hits
	b.book(now, k, record.Denied, denied)
	b.Doubt(now, k)
	if used < 0 {
		b.Returned(now, k, -used)
	}
}

// Doubt marks the day and the month of a booking as degraded.
func (b *Books) Doubt(now int64, k *Booking) { b.book(now, k, record.Doubts, 1) }

// refundable returns what the account of a booking has used in its month and the one before.
func (b *Books) refundable(now int64, k *Booking) (hits int64) {
	a, month := b.accountOf(now, k), record.MonthOf(k.Day)
	for _, p := range [...]record.Period{month, {Monthly: true, Number: max(month.Number-1, 0)}} {
		used := record.CounterOf(b.table, a, record.Used, p)
		hits += used.Count(p)
	}
	month.Number++ // if the refund is late, the next month may have given some of those hits back
	next := record.CounterOf(b.table, a, record.Used, month)
	hits += min(next.Count(month), 0)
	return max(hits, 0)
}

// book adds n to a measure of a booking's day and month, and reports whether the bucket's name is wanted.
func (b *Books) book(now int64, k *Booking, m record.Measure, n int64) (unnamed bool) {
	if b.tenure == 0 && n != 0 {
		b.renewTenure(now)
	}
	day, month := b.calendar.additions(k, n)
	a, named := b.addIfNamed(now, k, m, &day)
	if n == 0 {
		return !named
	}
	room := true
	if !named {
		a = b.accountOf(now, k)
		if admitted := b.admit(now, k, a, m); !admitted {
			return false
		}
		room = day.Make(b.table, a, m, k.Rule.Domain, now)
	}
	room = month.Make(b.table, a, m, k.Rule.Domain, now) && room
	if k.Admitted != 0 && m == record.Used {
		room = b.bookLate(now, k, a, n, 0) && room
	}
	if !room {
		b.lose(now, k, knownKeys)
	} else if k.Once != 0 && m == record.Used {
		b.booked(now, k, a, n)
	}
	return !named
}

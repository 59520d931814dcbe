package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/ledger"
	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// The types of the ledger.
type (
	// A Meter says what the ledger keeps of a limit. The ledger books the charges that have a [Charge.Day].
	Meter = rules.Meter
	// A LedgerQuery selects what [Store.Ledger] returns.
	LedgerQuery = ledger.LedgerQuery
	// A LedgerEntry is what one bucket used in one day or month.
	LedgerEntry = ledger.LedgerEntry
	// A Loss is a span of time of which the ledger may lack hits, in nanoseconds since the Unix epoch.
	Loss = ledger.Loss
	// A Notice says that a key has reached a share of its quota. There is one for each key, share and window.
	Notice = ledger.Notice
)

const (
	// MaxMeterDays is the most days that a Meter keeps.
	MaxMeterDays = rules.MaxMeterDays
	// MaxMeterMonths is the most months that a Meter keeps.
	MaxMeterMonths = rules.MaxMeterMonths
	// MaxDay bounds [Charge.Day]. It is in the year 2200.
	MaxDay = 84_000
	// MaxName is the most bytes of an [Extra.Name].
	MaxName = record.MaxName
	// AppliedDomain is the domain of the records by which a store knows what it has applied once.
	AppliedDomain = ledger.AppliedDomain
	// ReservationTime is for how long the owner knows a reservation that it tracks.
	ReservationTime = time.Duration(record.ReservationTime)
	// ToldAll is the bit of a notice's Told that closes the notice.
	ToldAll = ledger.ToldAll
	// NoticeDoubt is how long a notice from before a loss is held back. An owner that was cut off may have sent it, and
	// says so when it is back.
	NoticeDoubt = ledger.NoticeDoubt
)

// DayOf returns the number of a time's date in its zone: the days since 1970-01-01.
func DayOf(t time.Time) int32 {
	const secondsPerDay = 24 * 60 * 60
	_, offset := t.Zone()
	return int32(min(max((t.Unix()+int64(offset))/secondsPerDay, 1), MaxDay))
}

// MonthOf returns the number of a day's month: the months since January 1970.
func MonthOf(day int32) int32 { return record.MonthOf(day).Number }

// IsQuota reports whether a limit can have notices: it is a fixed window of at least an hour, the same for all keys.
func IsQuota(l *Limit) bool { return ledger.IsQuota(l) }

// Ledger returns the entries of a partition in the order of bucket and period, and the spans of time of which it may
// lack hits. ok is false if the partition does not serve.
func (s *Store) Ledger(now int64, number int, q LedgerQuery) (entries []LedgerEntry, losses []Loss, ok bool) {
	ok = s.ifServing(now, number, func(p *partition, now int64) { entries, losses = p.books.Read(now, q) })
	return ledger.Join(entries), losses, ok
}

// Rename replaces the names in a partition's ledger by what change returns for them, and returns how many differ.
// change is called while the partition is locked. ok is false if the partition does not serve.
func (s *Store) Rename(now int64, number int, change func(domain uint64, name string) string) (changed int, ok bool) {
	ok = s.ifServing(now, number, func(p *partition, now int64) { changed = p.books.Rename(now, change) })
	return changed, ok
}

// PurgeLedger deletes all records of the buckets whose entries a query finds and selects accepts. selects is
// given the entries of one bucket at a time, while the partition is locked. It reports false if the partition does not serve.
func (s *Store) PurgeLedger(now int64, number int, q LedgerQuery, selects func([]LedgerEntry) bool) bool {
	return s.ifServing(now, number, func(p *partition, now int64) { p.books.Purge(now, q, selects) })
}

// Notices returns the notices of a partition that are not closed, if the partition serves. It leaves out those that
// this owner has had for less than some time.
func (s *Store) Notices(now int64, number int, age time.Duration) (due []Notice) {
	s.ifServing(now, number, func(p *partition, now int64) { due = p.books.Notices(now, age) })
	return due
}

// OpenReservations returns how many metered reservations with an estimate have been open for an age, in the partitions
// that serve. A reservation counts once for each of its limits.
func (s *Store) OpenReservations(now int64, age time.Duration) (n int) {
	for i := range s.partitions {
		n += s.partitions[i].books.CountOpen(limit.Clamp(now), age)
	}
	return n
}

// NoticeSent adds bits to the Told of a notice, and reports false if its partition does not serve.
func (s *Store) NoticeSent(number int, n *Notice, told int64) bool {
	return s.ifServing(0, number, func(p *partition, _ int64) { p.books.NoticeSent(n, told) })
}

// TendLedger keeps the records by which a later owner can tell whether it lacks hits, and records the losses of
// earlier owners. The caller repeats it several times a second. metered says whether a policy is metered.
func (s *Store) TendLedger(now int64, metered bool) {
	for i := range s.partitions {
		s.ifServing(now, i, func(p *partition, at int64) {
			p.beginRemembering(now)
			if (metered || p.books.HasTenure()) && !s.ledgerClosed.Load() {
				p.books.Tend(at)
			}
		})
	}
}

// SuspectLoss records in the ledgers of all partitions that serve that hits may be missing since a time, for a reason that
// no owner can see. Partitions that are handed over in the next seconds tell their new owners so.
func (s *Store) SuspectLoss(now, since int64) {
	for i := range s.partitions {
		s.ifServing(now, i, func(p *partition, at int64) { p.books.Suspect(since+at-now, at) })
	}
}

// RecordUnreported records in the ledgers of all partitions that serve that a client cannot report the hits of a domain from
// a span of time. It returns the number of those partitions.
func (s *Store) RecordUnreported(now int64, domain uint64, from, to int64) (partitions int) {
	for i := range s.partitions {
		s.ifServing(now, i, func(p *partition, at int64) {
			p.books.Unreported(domain, from+at-now, to+at-now, at)
			partitions++
		})
	}
	return partitions
}

// AcceptLosses records that an operator accepts what the ledger of a partition has lost so far. It reports false if the
// partition does not serve, or if memory has no room.
func (s *Store) AcceptLosses(now int64, number int) (recorded bool) {
	s.ifServing(now, number, func(p *partition, now int64) {
		if !s.ledgerClosed.Load() {
			p.books.Tend(now) // the partition may just have been taken over
			recorded = p.books.Accept(now)
		}
	})
	return recorded
}

// TakeOverLedger tells a partition that is about to serve until when its copy has all changes of an owner that has failed.
// The loss then begins at that time. copiedUntil is 0 if it is not known.
func (s *Store) TakeOverLedger(partition int, copiedUntil int64) {
	p := s.locked(partition)
	defer p.Unlock()
	p.books.TakeOver(copiedUntil)
	s.firstChunks.remove(partition)
}

// CloseLedger records that the store's owner stops in order. No charge may follow.
func (s *Store) CloseLedger() {
	s.ledgerClosed.Store(true)
	for i := range s.partitions {
		p := s.locked(i)
		p.books.HandOver()
		p.books.Leave()
		p.Unlock()
	}
}

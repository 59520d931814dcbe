package ledger

import (
	"cmp"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
)

// A Loss is a span of time of which the ledger may lack hits, in nanoseconds since the Unix epoch.
type Loss struct {
	From, To int64
	// Day, unless it is 0, is the only day that lacks hits, as charges name it. The span then says only when they were lost.
	Day int32
	// Strangers is set if only keys without records have lost hits. Those that got records later have a mark of their own.
	Strangers bool
}

// Whose hits were lost.
const (
	knownKeys = false
	strangers = true
)

const (
	// tenureBeat is how often an owner records that it still writes a partition.
	tenureBeat = int64(time.Minute)
	// lossMargin allows for the clocks of asked nodes, which date the charges.
	lossMargin = int64(5 * time.Second)
)

// renewTenure records that this owner writes the partition now.
func (b *Books) renewTenure(now int64) {
	tenure := record.TenureOf(b.table, b.tenure)
	if b.tenure == 0 {
		tenure = record.TenureOf(b.table, max(now, 1))
		for tenure.Exists() {
			tenure = record.TenureOf(b.table, tenure.Began()+1)
		}
		b.tenure = tenure.Began()
	}
	if room := tenure.Beat(now, tenureBeat); !room {
		b.unrecorded = true
	}
}

// HasTenure reports whether this owner has begun to write the ledger.
func (b *Books) HasTenure() bool { return b.tenure != 0 }

// HandOver records that the next owner gets every change, unless that is not known. No booking may follow.
func (b *Books) HandOver() {
	if b.tenure != 0 && !b.unrecorded && b.suspected == 0 {
		tenure := record.TenureOf(b.table, b.tenure)
		tenure.Close()
	}
}

// Leave forgets what this owner knows apart from the records. Its tenure stays open unless HandOver has closed it.
func (b *Books) Leave() { b.owner = owner{} }

// Merged tells the ledger that a copy has brought records, among which may be open tenures and notices.
func (b *Books) Merged() { b.examined, b.notified = false, false }

// Tend keeps the records by which a later owner can tell whether it lacks hits, and records the losses of earlier
// owners.
func (b *Books) Tend(now int64) {
	b.renewTenure(now)
	if b.unrecorded {
		b.unrecorded = !b.recordLoss(now-tenureBeat, now)
	}
	if now > b.suspected {
		b.suspected = 0
	}
	if b.examined || b.copyMayCome(now) { // a copy may close a tenure
		return
	}
	var open []record.Tenure
	from, to := now, int64(0)
	for r := range record.All(b.table, now) {
		if tenure, ok := b.openTenure(r); ok {
			loss := b.lossAfter(&tenure, now)
			open, from, to = append(open, tenure), min(from, loss.From), max(to, loss.To)
		}
	}
	b.examined = len(open) == 0 || b.recordLoss(from, to)
	if b.examined {
		for _, tenure := range open {
			tenure.Close()
		}
	}
}

// copyMayCome reports whether the partition has lost its records a short time ago, and may get them back.
func (b *Books) copyMayCome(now int64) bool {
	return b.table.AwaitsCopy() && (b.tenure == 0 || now-b.tenure < int64(time.Hour))
}

// Lost records that hits of any domain may be missing since a time.
func (b *Books) Lost(since, now int64) { b.recordLoss(min(since, now)-lossMargin, now) }

// Suspect is Lost for hits that may go on to be lost for a moment, also at the partition's next owner.
func (b *Books) Suspect(since, now int64) {
	b.suspected = now + lossMargin
	loss := record.LossOf(b.table, now)
	if from, to := loss.Span(); now-to > lossMargin/2 || since < from {
		b.Lost(since, now)
	}
}

// recordLoss reports whether memory has room for a loss between two times.
func (b *Books) recordLoss(from, to int64) bool {
	loss := record.LossOf(b.table, to)
	room := loss.Extend(from, to)
	b.unrecorded = b.unrecorded || !room
	return room
}

// lose is called for every booking that this owner drops. The loss stays within the booking's domain and day.
func (b *Books) lose(now int64, k *Booking, ofStrangers bool) {
	loss := record.DroppedOf(b.table, k.Rule.Domain, k.Day, ofStrangers)
	recorded := loss.Exists() || loss.Extend(now-lossMargin, now)
	b.unrecorded = b.unrecorded || !recorded
}

// inheritLosses marks the rows of a key that has just become known, if strangers have lost hits in their periods.
func (b *Books) inheritLosses(now int64, k *Booking, a record.Account) {
	day, month := b.calendar.additions(k, record.LostMark)
	for d := k.Day; d > 0 && record.MonthOf(d) == month.Period; d-- {
		loss := record.DroppedOf(b.table, k.Rule.Domain, d, strangers)
		if !loss.Exists() {
			continue
		}
		b.mark(now, k, a, &month)
		if d == k.Day {
			b.mark(now, k, a, &day)
		}
		return
	}
}

// openTenure reports whether a record is the open tenure of another owner.
func (b *Books) openTenure(r record.Any) (record.Tenure, bool) {
	tenure, ok := r.Tenure()
	return tenure, ok && !tenure.Closed() && tenure.Began() != b.tenure
}

// lossAfter returns what may be missing of another owner's open tenure: the time from its last beat until this owner began.
func (b *Books) lossAfter(open *record.Tenure, now int64) Loss {
	to := max(cmp.Or(b.tenure, now)+lossMargin, open.LastBeat()+tenureBeat)
	return Loss{From: open.LastBeat() - lossMargin, To: min(to, now)}
}

// lossOf returns the loss of a domain that a record stands for: a recorded one, or the open tenure of another owner.
func (b *Books) lossOf(r record.Any, domain uint64, now int64) (Loss, bool) {
	if loss, ok := r.Loss(); ok {
		from, to := loss.Span()
		of, day, ofStrangers := loss.Scope()
		return Loss{from, to + lossMargin, day, ofStrangers}, day == 0 || of == domain
	}
	if tenure, ok := b.openTenure(r); ok {
		return b.lossAfter(&tenure, now), true
	}
	return Loss{}, false
}

// unrecordedLosses returns the losses that no record tells of.
func (b *Books) unrecordedLosses(now int64) (losses []Loss) {
	if lost := b.table.Cold().Lost(); lost != 0 {
		losses = append(losses, Loss{To: lost})
	}
	if b.unrecorded {
		losses = append(losses, Loss{From: now - tenureBeat, To: now})
	}
	return losses
}

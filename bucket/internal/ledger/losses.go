package ledger

import (
	"cmp"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/internal/billing/losscause"
)

// A Loss is a span of time of which the ledger may lack hits, in nanoseconds since the Unix epoch.
type Loss struct {
	From, To int64
	// Day, unless it is 0, is the only day that lacks hits, as charges name it. The span then says only when they were lost.
	Day int32
	// Strangers is set if only keys without records have lost hits. Those that got records later have a mark of their own.
	Strangers bool
	Cause     losscause.Cause
	// Accepted is set if an operator has accepted the loss.
	Accepted bool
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
func (b *Books) Leave() { b.owner = owner{copiedUntil: b.copiedUntil, tookOver: b.tookOver} }

// Merged tells the ledger that a copy has brought records, among which may be open tenures and notices.
func (b *Books) Merged() { b.examined, b.notified = false, false }

// Resumed tells the ledger that the partition has loaded a copy which was cold itself, and now counts from that copy's loss.
func (b *Books) Resumed() { b.resumed = true }

// TakeOver tells the ledger of a new owner that its records have all changes of the last owner until a time. That is 0 if
// it is not known.
func (b *Books) TakeOver(copiedUntil int64) {
	b.copiedUntil, b.tookOver = uint32(copiedUntil/int64(time.Second)), copiedUntil != 0
}

// Tend keeps the records by which a later owner can tell whether it lacks hits, and records the losses of earlier
// owners.
func (b *Books) Tend(now int64) {
	b.renewTenure(now)
	if b.unrecorded {
		b.unrecorded = !b.recordLoss(unrecordedLoss(now), now)
	}
	if now > b.suspected {
		b.suspected = 0
	}
	if b.examined || b.copyMayCome(now) { // a copy may close a tenure
		return
	}
	var open []record.Tenure
	for r := range record.All(b.table, now) {
		if tenure, ok := b.openTenure(r); ok {
			open = append(open, tenure)
		}
	}
	b.examined = true
	for _, tenure := range open {
		loss := b.lossAfter(&tenure, now)
		if len(open) == 1 && loss.Cause == losscause.Failover { // the tenure is that of the last owner
			loss.From = max(loss.From, min(int64(b.copiedUntil)*int64(time.Second), loss.To)-lossMargin)
		}
		if tenure.LastBeat() < b.tenure { // readers add the margin to a recorded loss
			loss.To = b.tenure
		}
		// Readers have seen the loss since this owner began, so an operator may have accepted it.
		if room := b.recordLoss(loss, b.tenure); room {
			tenure.Close()
		} else {
			b.examined = false
		}
	}
	b.copiedUntil = 0
}

// copyMayCome reports whether the partition has lost its records, and this owner has not waited long for them.
func (b *Books) copyMayCome(now int64) bool {
	return b.table.AwaitsCopy() && (b.tenure == 0 || now-b.tenure < int64(time.Hour))
}

// copyIsLikely is copyMayCome, but false for an owner that has got the partition by a move long after the loss. An owner
// that has resumed a copy has restarted, and missing nodes may start with it.
func (b *Books) copyIsLikely(now int64) bool {
	recentLoss := now-b.table.Cold().Since < int64(time.Hour)
	return b.copyMayCome(now) && (recentLoss || b.resumed)
}

// Lost records that hits of any domain may be missing between two times. until is 0 if they may be missing until now.
func (b *Books) Lost(cause losscause.Cause, since, until, now int64) {
	until = min(cmp.Or(until, now), now)
	b.recordLoss(Loss{From: min(since, until) - lossMargin, To: until, Cause: cause}, now)
}

// Suspect is Lost for the hits of a member that is gone, or that keeps no ledger. They may go on to be lost for a moment,
// also at the partition's next owner.
func (b *Books) Suspect(since, now int64) {
	b.suspected = now + lossMargin
	loss := b.recordFor(Loss{From: since, To: now, Cause: losscause.Removal})
	if from, to := loss.Span(); now-to > lossMargin/2 || since < from {
		b.Lost(losscause.Removal, since, now, now)
	}
}

// recordFor returns the record that a loss belongs in: one of its cause that it overlaps, or a new one.
func (b *Books) recordFor(l Loss) (r record.Loss) {
	for number := range record.LossesPerDay {
		r = record.LossOf(b.table, l.To, l.Cause, number)
		from, to := r.Span()
		overlaps := l.From <= to+lossMargin && l.To+lossMargin >= from
		if !r.Exists() || overlaps {
			break
		}
	}
	return r
}

// endOfLosses returns the end of today's last loss that concerns all domains, or 0.
func (b *Books) endOfLosses(now int64) (end int64) {
	for cause := range losscause.NoCopy { // the later causes have no records
		for number := range record.LossesPerDay {
			loss := record.LossOf(b.table, now, cause, number)
			_, to := loss.Span()
			end = max(end, to)
		}
	}
	return end
}

// recordLoss reports whether memory has room for a loss that is known since a time.
func (b *Books) recordLoss(l Loss, known int64) bool {
	loss := b.recordFor(l)
	room := loss.Extend(l.From, l.To, known)
	b.unrecorded = b.unrecorded || !room
	return room
}

// lose is called for every booking that this owner drops. The loss stays within the booking's domain and day.
func (b *Books) lose(now int64, k *Booking, ofStrangers bool) {
	loss := record.DroppedOf(b.table, k.Rule.Domain, k.Day, ofStrangers)
	_, to := loss.Span()
	recorded := now-to < lossMargin || loss.Extend(now-lossMargin, now, now)
	b.unrecorded = b.unrecorded || !recorded
}

// Unreported records that a client cannot report the requests that it admitted for a domain during a span of time.
func (b *Books) Unreported(domain uint64, from, to, now int64) {
	loss := record.UnreportedOf(b.table, domain, to)
	b.unrecorded = !loss.Extend(from-lossMargin, to, now) || b.unrecorded
}

// Accept records that an operator accepts the losses so far, and reports whether memory has room for that.
func (b *Books) Accept(now int64) bool {
	acceptance := record.AcceptanceOf(b.table)
	return acceptance.Renew(now)
}

// accepted reports whether an operator has accepted the losses that were known at a time.
func (b *Books) accepted(known int64) bool {
	acceptance := record.AcceptanceOf(b.table)
	return known <= acceptance.Time()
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
	began := cmp.Or(b.tenure, now)
	to := began + lossMargin
	if open.LastBeat() >= began { // the other owner is not an earlier one, so it may have gone on until its next beat
		to = open.LastBeat() + tenureBeat
	}
	loss := Loss{From: open.LastBeat() - lossMargin, To: min(to, now), Cause: losscause.Failover}
	if b.table.Cold().Since >= open.LastBeat() { // no replica had the records
		loss.Cause = losscause.Restore
	}
	return loss
}

// lossOf returns the loss of a domain that a record stands for: a recorded one, or the open tenure of another owner.
func (b *Books) lossOf(r record.Any, domain uint64, now int64) (Loss, bool) {
	if recorded, ok := r.Loss(); ok {
		from, to := recorded.Span()
		of, day, ofStrangers := recorded.Scope()
		loss := Loss{
			From: from, To: to + lossMargin, Day: day, Strangers: ofStrangers, Cause: recorded.Cause(),
			Accepted: b.accepted(recorded.Recorded()),
		}
		if loss.Cause == losscause.Client { // its span says which days it concerns in each zone
			loss.Day = 0
		}
		return loss, day == 0 || of == domain
	}
	if tenure, ok := b.openTenure(r); ok {
		loss := b.lossAfter(&tenure, now)
		loss.Accepted = b.accepted(cmp.Or(b.tenure, now))
		return loss, true
	}
	return Loss{}, false
}

// unrecordedLosses returns the losses that no record tells of.
func (b *Books) unrecordedLosses(now int64) (losses []Loss) {
	if lost := b.table.Cold().Lost(); lost != 0 {
		losses = append(losses, Loss{To: lost, Cause: losscause.NoCopy, Accepted: b.accepted(lost)})
	}
	if b.unrecorded {
		losses = append(losses, unrecordedLoss(now))
	}
	return losses
}

// unrecordedLoss stands for a recent loss whose record has found no memory.
func unrecordedLoss(now int64) Loss {
	return Loss{From: now - tenureBeat, To: now, Cause: losscause.Memory}
}

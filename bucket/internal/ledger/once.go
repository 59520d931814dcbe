package ledger

import (
	"iter"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/losscause"
)

// The domains in whose accounts the records of calls count.
const (
	// AppliedDomain has the records by which a store knows what it has applied once.
	AppliedDomain uint64 = 3
	// meteredReservations and otherReservations have the reservations that are open.
	meteredReservations uint64 = 4
	otherReservations   uint64 = 5
	// untrackedSettlements has the settlements of metered reservations that had no record when they were made.
	untrackedSettlements uint64 = 6
	// KeysDomain has the idempotency keys that last for [KeyTime], unless they are evicted.
	KeysDomain uint64 = 7
	// restsOfRefunds has what refunds could not give back while a copy was awaited.
	restsOfRefunds uint64 = 8
)

const (
	longestApplied  = int64(24 * time.Hour)
	shortestApplied = int64(time.Minute)
)

// appliedTime returns for how long the store keeps a new record of a charge. The more of its memory such records take,
// the shorter that is.
func (b *Books) appliedTime(now int64) int64 {
	bytes, memory := b.table.Share(AppliedDomain)
	if bytes < memory/64 {
		return longestApplied
	}
	b.recent.shortened.Store(now)
	if bytes < memory/16 {
		return 10 * shortestApplied
	}
	return shortestApplied
}

// Reserve records that an estimate was taken, and sets the status's Tracked if the record will tell a first settlement
// from a later one. That is of no use for a limit that is not metered and forgets its hits before an applied record does.
//
// A node that decides without the owner does not know the open reservations, so one can be taken twice. Its record then
// has both takes: Withdraw removes one, and Cancel gives back all that are left.
func (b *Books) Reserve(status *limit.Status, now int64, k *Booking, id uint64, hits int64, attributes uint32) {
	e, domain, share := record.Estimate{Day: k.Day, Hits: hits, At: now, Attributes: attributes}, otherReservations, int64(64)
	if k.Day != 0 {
		e.Account, domain, share = b.accountOf(now, k), meteredReservations, 16
	} else if l := &k.Rule.Limit; l.Count == 0 || l.Forgets(now)-now <= shortestApplied {
		return
	}
	if bucket, _ := b.table.Get(k.Bucket); status.Receipt != 0 {
		e.Generation = bucket.Resets() + 1
		if a := k.Rule.Limit.Algorithm; a == limit.SlidingLog || a == limit.SlidingWindow {
			e.At = max(now, bucket.Last) // the time of its entry in a log, by which a cancel finds that
		}
	}
	bytes, memory := b.table.Share(domain)
	r := record.ReservationOf(b.table, k.Bucket, id)
	earlier, reused := r.Estimate(now)
	// A token of the earlier calls would close the new record, unless a cancel is about to do that.
	untracked := !reused && b.applied(now, k, id+repeated) && !b.Cancelled(now, k, id)
	if untracked {
		b.apply(now, k, id+reopened)
	}
	if reused && earlier.Day == e.Day {
		e.Hits, e.Repeats, e.Attributes = e.Hits+earlier.Hits, earlier.Repeats, 0
	}
	status.Tracked = !untracked && bytes < memory/share && r.Open(domain, e)
	if (reused || !status.Tracked) && k.Day != 0 {
		b.Doubt(now, k) // the row cannot say what is unsettled
	}
}

// Repeat records that a further call was allowed with the estimate of an open reservation.
func (b *Books) Repeat(now int64, k *Booking, id uint64) {
	r := record.ReservationOf(b.table, k.Bucket, id)
	e, _ := r.Estimate(now)
	r.SetRepeats(min(e.Repeats+1, record.MaxRepeats))
	b.apply(now, k, id+repeated)
}

// refusal returns the number under which the store remembers that a call was denied while its id was open with other hits.
func refusal(id uint64, open int64, digest uint32) uint64 {
	return (id + refused + uint64(open)) ^ uint64(digest)<<32
}

// Refuse records that the call with a digest was denied because its id is open with other hits.
func (b *Books) Refuse(now int64, k *Booking, id uint64, open int64, digest uint32) {
	b.apply(now, k, refusal(id, open, digest))
}

// Refused reports whether a cancel with a digest is that of such a call, and not of the open reservation.
func (b *Books) Refused(now int64, k *Booking, id uint64, digest uint32) bool {
	r := record.ReservationOf(b.table, k.Bucket, id)
	e, open := r.Estimate(now)
	return open && b.applied(now, k, refusal(id, e.Hits, digest))
}

// LeaveToOthers reports whether a settlement gives back all of an estimate that other calls share. It then removes only
// its own call from the reservation, and counts as applied.
func (b *Books) LeaveToOthers(now int64, k *Booking, c Claim, hits int64) (left bool) {
	r := record.ReservationOf(b.table, k.Bucket, c.Reservation)
	e, open := r.Estimate(now)
	if !open || e.Repeats == 0 || hits != e.Hits || b.Repeats(now, k, c) {
		return false
	}
	r.SetRepeats(e.Repeats - 1)
	b.apply(now, k, c.Number)
	return true
}

// ReserveDeferred is Reserve for an estimate that another node has admitted without the owner. counted says whether the
// bucket gets those hits. It does nothing if the settlement came first.
func (b *Books) ReserveDeferred(now int64, k *Booking, id uint64, hits int64, counted bool) {
	r := record.ReservationOf(b.table, k.Bucket, id)
	earlier, open := r.Estimate(now)
	if !open && r.Holds(now) && !b.applied(now, k, givenBack(id)) {
		return
	}
	if open && earlier.Day != k.Day { // Reserve adds only the takes of one day
		hits += earlier.Hits
	}
	var status limit.Status
	if counted {
		status.Receipt = 1
	}
	b.Reserve(&status, now, k, id, hits, 0)
}

// OpenEstimates returns the hits of the open reservations of each bucket, except those that a reset has removed from it.
func (b *Books) OpenEstimates(now int64) (hits map[rules.Hash]int64) {
	for r := range record.All(b.table, now) {
		reservation, ok := r.Reservation()
		if !ok {
			continue
		}
		e, open := reservation.Estimate(now)
		if bucket, _ := b.table.Get(e.Account.Bucket); !open || e.Generation != bucket.Resets()+1 {
			continue
		}
		if hits == nil {
			hits = map[rules.Hash]int64{}
		}
		hits[e.Account.Bucket] += e.Hits
	}
	return hits
}

// CountOpen returns how many metered reservations with an estimate have been open for an age, if the partition serves.
// The caller does not hold the lock.
func (b *Books) CountOpen(now int64, age time.Duration) (n int) {
	if bytes, _ := b.table.Share(meteredReservations); bytes == 0 {
		return 0
	}
	b.table.ChangeDomain(now, meteredReservations, func(s *slots.Slot, at int64) bool {
		if record.HasEstimate(s, at) && at-s.Last >= int64(age) {
			n++
		}
		return false
	})
	return n
}

// Withdraw removes a take that is to be given back from its reservation. It reports false if Cancel or DropRetake has
// given it back, or if another call was allowed with the same hits.
func (b *Books) Withdraw(now int64, k *Booking, id uint64, hits int64) bool {
	if absorbed := b.absorbWithdrawal(now, k, id); absorbed {
		return false
	}
	r := record.ReservationOf(b.table, k.Bucket, id)
	switch e, open := r.Estimate(now); {
	case open && e.Hits > hits:
		r.SetHits(e.Hits - hits)
	case open && e.Repeats > 0:
		if e.Repeats < record.MaxRepeats { // otherwise their number is not known
			r.SetRepeats(e.Repeats - 1)
		}
		return false
	case !open && b.applied(now, k, id+repeated) && !b.applied(now, k, id+reopened): // the other call was settled
		return false
	case open: // no call has a token any more, so a further attempt can open the id again
		r.Close()
		calls := record.AppliedOf(b.table, k.Bucket, id+repeated)
		calls.Forget()
	default:
		r.Close()
	}
	return !b.applied(now, k, givenBack(id))
}

// givenBack returns the number under which the store remembers that Cancel has closed a reservation.
func givenBack(id uint64) uint64 { return ^id }

// Cancelling returns the booking as that of the hits that the cancel of a reservation gives back.
func (k Booking) Cancelling(id uint64) Booking {
	k.Once, k.cancel = givenBack(id), true
	return k
}

// Cancel closes a reservation by its id, books its estimate as given back, and returns that. If the reservation is not
// open, it returns the zero Estimate. The reservation may still be on its way then, so Cancelled remembers the id.
func (b *Books) Cancel(now int64, k *Booking, id uint64) record.Estimate {
	b.apply(now, k, id)
	r := record.ReservationOf(b.table, k.Bucket, id)
	e, open := r.Estimate(now)
	if !open {
		if k.Day != 0 && b.copyIsLikely(now) { // the copy may have the estimate
			b.Doubt(now, k)
		}
		return record.Estimate{}
	}
	b.close(&r, now)
	b.settledLate(now, k, &r, &e)
	b.apply(now, k, givenBack(id))
	if e.Day != 0 {
		taken := Booking{Bucket: k.Bucket, Rule: k.Rule.With(k.Rule.Limit), Day: e.Day, Admitted: e.At}
		taken.Rule.Series = e.Account.Series
		b.Refunded(now, new(taken.Cancelling(id)), e.Hits)
	}
	return e
}

// Cancelled reports whether Cancel was called with an id.
func (b *Books) Cancelled(now int64, k *Booking, id uint64) bool { return b.applied(now, k, id) }

// GivenBack reports whether Cancel has closed the reservation with an id.
func (b *Books) GivenBack(now int64, k *Booking, id uint64) bool {
	return b.applied(now, k, givenBack(id))
}

// applied reports whether the store remembers a charge of a bucket by its number.
func (b *Books) applied(now int64, k *Booking, number uint64) bool {
	a := record.AppliedOf(b.table, k.Bucket, number)
	return a.Holds(now) || b.recent.has(a.ID())
}

// apply remembers a charge of a bucket by its number, and reports whether memory has room for a record of it.
func (b *Books) apply(now int64, k *Booking, number uint64) (room bool) {
	a := record.AppliedOf(b.table, k.Bucket, number)
	room = a.Keep(AppliedDomain, now, now+b.appliedTime(now))
	if !room {
		b.recent.add(a.ID())
	}
	return room
}

// closedIn reports whether a newer copy has closed a reservation that was made at a time. A copy that has lost records
// since then cannot tell.
func closedIn(newer *slots.Table, r *record.Reservation, made, now int64) bool {
	later := r.In(newer)
	_, open := later.Estimate(now)
	return !open && newer.Cold().Lost() < made
}

// closedBetween yields the reservations that are open in an older copy and closed in a newer one, as the older one has them.
func closedBetween(now int64, older, newer *slots.Table) iter.Seq2[record.Reservation, record.Estimate] {
	return func(yield func(record.Reservation, record.Estimate) bool) {
		for r := range record.All(older, now) {
			was, ok := r.Reservation()
			if !ok {
				continue
			}
			e, wasOpen := was.Estimate(now)
			if !wasOpen || !closedIn(newer, &was, e.At, now) {
				continue
			}
			if !yield(was, e) {
				return
			}
		}
	}
}

// RefundedTwice sums up, by bucket, the owed hits that this store has given back for reservations that are open in an older
// copy and closed in a newer one.
func (b *Books) RefundedTwice(now int64, older, newer *slots.Table) map[rules.Hash]int64 {
	refunded := map[rules.Hash]int64{}
	for was, e := range closedBetween(now, older, newer) {
		live := was.In(b.table)
		refunded[e.Account.Bucket] += live.Repaid()
	}
	return refunded
}

// CloseSettled closes the reservations of a copy that a newer one has settled. Their records are gone there, so a merge
// would not see that.
func (b *Books) CloseSettled(now int64, older, newer *slots.Table) {
	for r := range record.All(older, now) {
		was, ok := r.Reservation()
		if !ok {
			continue
		}
		e, _ := was.Estimate(now)
		if live := was.In(b.table); closedIn(newer, &was, e.At, now) {
			b.close(&live, now)
		}
	}
}

// A Claim names a charge that is to be applied only once.
type Claim struct {
	Number uint64
	// Reservation is the id of the tracked reservation that the charge settles, or 0.
	Reservation uint64
	// Issued is when that reservation, or an untracked one, was made. It is 0 if that is not known.
	Issued int64
	// Deferred is set if the reservation was made without the owner, who may learn of it after its settlement.
	Deferred bool
	// Age is that of a late report or refund, or 0.
	Age time.Duration
}

// Once records that a charge is applied, and reports false if it was before. If it cannot tell, it takes the charge for
// the first one and marks its row.
func (b *Books) Once(now int64, k *Booking, c Claim) (first bool) {
	if b.Repeats(now, k, c) || (c.Reservation != 0 && b.applied(now, k, givenBack(c.Reservation))) {
		return false
	}
	if c.Deferred && c.Reservation != 0 {
		r := record.ReservationOf(b.table, k.Bucket, c.Reservation)
		if _, open := r.Estimate(now); !open { // a missing record proves no earlier settlement
			r.CloseAhead(meteredReservations, now)
			c.Reservation = 0
		} else if k.Day != 0 {
			b.apply(now, k, c.Reservation+settledOpen)
		}
	}
	first, sure := b.settle(now, k, c)
	if !first {
		return false
	}
	room := b.applyKey(now, k, c) || b.applyUntracked(now, k, c) || b.apply(now, k, c.Number)
	forgettable := !room && c.Reservation == 0
	if k.Day != 0 && (!sure || forgettable || b.copyMayHave(now, c) || b.mayBeEvicted(now, c)) {
		b.Doubt(now, k)
	}
	return true
}

// copyMayHave reports whether a copy may yet come in which an earlier call with the same claim has had its effect.
func (b *Books) copyMayHave(now int64, c Claim) bool {
	return c.Reservation == 0 && b.copyIsLikely(now) && c.Issued <= b.table.Cold().Since+lossMargin
}

// applyUntracked remembers a metered settlement whose reservation has no record, for as long as one that has can be
// settled. It reports false for other charges, and once such records fill their share of the memory.
func (b *Books) applyUntracked(now int64, k *Booking, c Claim) bool {
	if k.Day == 0 || (c.Reservation != 0 && !c.Deferred) || c.Issued == 0 {
		return false
	}
	a := record.AppliedOf(b.table, k.Bucket, c.Number)
	bytes, memory := b.table.Share(untrackedSettlements)
	kept := bytes < memory/32 && a.Keep(untrackedSettlements, now, now+record.ReservationTime)
	if !kept {
		b.recent.crowded.Store(now)
	}
	return kept
}

// settle closes the reservation of a charge that has no applied record, and reports whether the charge is the first one.
// sure is false if it may be a repetition all the same. The first row that matches applies.
//
//	the reservation                                     first                          sure
//	never had a record                                  yes                            if an applied record would still exist
//	is open                                             yes; it is closed              yes
//	was repeated, and is not open                       no                             yes
//	is missing, and counts were lost since it was made  yes; it is recorded as closed  no
//	is closed or missing                                only if it is young            yes
//
// A reservation is young for as long as every applied record is kept. An earlier settlement would have left one.
func (b *Books) settle(now int64, k *Booking, c Claim) (first, sure bool) {
	age := now - c.Issued
	young := c.Issued == 0 || age < shortestApplied-lossMargin // its applied record would still exist
	if c.Reservation == 0 {
		keptLonger := k.Day != 0 && age < record.ReservationTime-lossMargin && b.recent.crowded.Load() < c.Issued-lossMargin
		return true, young || b.remembersSince(now, c.Issued) || keptLonger
	}
	r := record.ReservationOf(b.table, k.Bucket, c.Reservation)
	if e, open := r.Estimate(now); open {
		b.close(&r, now)
		b.settledLate(now, k, &r, &e)
		if e.Repeats > 0 { // the record of the repeat may have expired
			b.apply(now, k, c.Reservation+repeated)
		}
		return true, true
	}
	if b.applied(now, k, c.Reservation+repeated) { // each of its calls has a token, with a number of its own
		return false, true
	}
	lost := b.table.Cold().Lost() >= c.Issued-lossMargin || (k.Day != 0 && b.LostInFailover(now, c.Issued))
	if lost && !r.Holds(now) {
		r.CloseAhead(meteredReservations, now)
		return true, false
	}
	return young, true
}

// remembersSince reports whether the store still has the applied records of all settlements since a time.
func (b *Books) remembersSince(now, since int64) bool {
	return now-since < longestApplied-lossMargin && b.recent.shortened.Load() < since-lossMargin
}

// LostInFailover reports whether a reservation that has neither a record nor a known settlement was lost: it was issued
// between a replica's last update and its takeover, and a settlement would still be known.
func (b *Books) LostInFailover(now, issued int64) bool {
	if young := now-issued < shortestApplied-lossMargin; !young && !b.remembersSince(now, issued) {
		return false
	}
	if b.copiedUntil != 0 { // the loss has no record yet
		return issued >= int64(b.copiedUntil)*int64(time.Second)-lossMargin && (b.tenure == 0 || issued <= b.tenure)
	}
	for number := range record.LossesPerDay {
		for _, day := range [...]int64{issued, now} {
			loss := record.LossOf(b.table, day, losscause.Failover, number)
			if from, to := loss.Span(); loss.Exists() && from <= issued && issued <= to {
				return true
			}
		}
	}
	return false
}

// close frees a reservation, unless a copy may yet come that has it as an open one.
func (b *Books) close(r *record.Reservation, now int64) {
	if e, _ := r.Estimate(now); b.table.AwaitsCopy() && e.At <= b.table.Cold().Since+lossMargin {
		r.CloseAhead(meteredReservations, now)
	} else {
		r.Close()
	}
}

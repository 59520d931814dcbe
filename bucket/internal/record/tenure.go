package record

import (
	"cmp"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/losscause"
)

// A Tenure is the time in which one owner wrote a partition. It has its last beat in B, and 1 in C once it is closed.
type Tenure struct{ record }

// TenureOf returns the tenure that began at a time.
func TenureOf(t *slots.Table, began int64) Tenure {
	return Tenure{record{t, &kinds[tenureKind], rules.Hash{Lo: uint64(began)}, 0}}
}

// Tenure returns the record as a tenure.
func (a Any) Tenure() (Tenure, bool) { return Tenure(a), a.kind == &kinds[tenureKind] }

// Began returns when the tenure began.
func (t *Tenure) Began() int64 { return int64(t.of.Lo) }

// LastBeat returns when the owner was last known to write the partition.
func (t *Tenure) LastBeat() int64 { return t.read().State.B * milli }

// Closed reports whether all that the owner wrote is known, or its loss is recorded.
func (t *Tenure) Closed() bool { return t.read().State.C != 0 }

// Beat records that the owner writes the partition now, unless the last beat is younger than an interval. It reports
// whether memory has room.
func (t *Tenure) Beat(now, interval int64) bool {
	if !t.open(0, now, now) {
		return false
	}
	if now-t.LastBeat() >= interval {
		t.edit(func(s *slots.Slot) { rewrite(s, now, limit.State{B: max(s.State.B, now/milli)}) })
	}
	return true
}

// Close closes the tenure, if it exists.
func (t *Tenure) Close() {
	t.edit(func(s *slots.Slot) {
		rewrite(s, 0, limit.State{C: 1})
		s.Until = s.Last + closedTenure
	})
}

// A Loss is a span of time of which hits may be missing. It has its beginning in A and its end in B.
type Loss struct{ record }

// LossesPerDay is how many losses of one cause that end on one day are kept apart. Further ones extend the last of them.
const LossesPerDay = 4

// causeShift is the place of the cause in the name of a loss, above its number.
const causeShift = 8

// LossOf returns one of the losses of a cause that end on the day of a time. number is below LossesPerDay. Releases up to
// v0.5.0 write only the first loss of the unknown cause, and read all others like it.
func LossOf(t *slots.Table, at int64, cause losscause.Cause, number int) Loss {
	return Loss{record{t, &kinds[lossKind], rules.Hash{Hi: uint64(cause)<<causeShift | uint64(number), Lo: uint64(at / Day)}, 0}}
}

// The flags beside the day in the name of a loss that has a domain.
const (
	dropped = 1 << (32 + iota)
	ofStrangers
	atClient
)

// DroppedOf returns the loss of the bookings that were dropped for a day of a domain, those of strangers or the others.
// Release v0.4.0 reads it as a loss of all domains.
func DroppedOf(t *slots.Table, domain uint64, day int32, strangers bool) Loss {
	of := rules.Hash{Hi: domain, Lo: dropped | uint64(day)}
	if strangers {
		of.Lo |= ofStrangers
	}
	return Loss{record{t, &kinds[lossKind], of, 0}}
}

// UnreportedOf returns the loss of the requests of a domain that clients could not report, and that ends on the day of a time.
// Release v0.11.0 reads it like DroppedOf.
func UnreportedOf(t *slots.Table, domain uint64, at int64) Loss {
	loss := DroppedOf(t, domain, int32(at/Day), false)
	loss.of.Lo |= atClient
	return loss
}

// Scope returns what DroppedOf was given. The day is 0 for any other loss.
func (l *Loss) Scope() (domain uint64, day int32, strangers bool) {
	if l.of.Lo&dropped == 0 {
		return 0, 0, false
	}
	return l.of.Hi, int32(l.of.Lo), l.of.Lo&ofStrangers != 0
}

// Loss returns the record as a loss.
func (a Any) Loss() (Loss, bool) { return Loss(a), a.kind == &kinds[lossKind] }

// Span returns when the loss begins and ends.
func (l *Loss) Span() (from, to int64) {
	s := l.read()
	return s.State.A * milli, s.State.B * milli
}

// Cause returns the reason of the loss.
func (l *Loss) Cause() losscause.Cause {
	switch {
	case l.of.Lo&atClient != 0:
		return losscause.Client
	case l.of.Lo&dropped != 0:
		return losscause.Memory
	}
	return losscause.Cause(l.of.Hi >> causeShift)
}

// Recorded returns when the loss was last extended.
func (l *Loss) Recorded() int64 { return l.read().Last }

// Extend makes the loss cover a span, and reports whether memory has room.
func (l *Loss) Extend(from, to, now int64) bool {
	from = max(from/milli, 1)
	return l.open(0, now, to) && l.edit(func(s *slots.Slot) {
		span := limit.State{A: min(cmp.Or(s.State.A, from), from), B: max(s.State.B, to/milli)}
		if span != s.State {
			rewrite(s, now, span)
		}
	})
}

func mergeLoss(r *record, other *slots.Slot, _ *limit.State) {
	r.mergeNumbers(other, func(s *slots.Slot) {
		s.State.A, s.State.B = min(s.State.A, other.State.A), max(s.State.B, other.State.B)
	})
}

// An Acceptance says that an operator has accepted the losses of a partition. It has the time of that in A.
type Acceptance struct{ record }

// AcceptanceOf returns the only acceptance of a partition.
func AcceptanceOf(t *slots.Table) Acceptance {
	return Acceptance{record{t, &kinds[acceptanceKind], rules.Hash{}, 0}}
}

// Time returns until when the recorded losses are accepted, or 0.
func (a *Acceptance) Time() int64 { return a.read().State.A * milli }

// Renew accepts the losses that were recorded until now, and reports whether memory has room.
func (a *Acceptance) Renew(now int64) bool {
	return a.open(0, now, now) && a.edit(func(s *slots.Slot) {
		rewrite(s, now, limit.State{A: now/milli + 1})
		s.Until = a.expiry(now)
	})
}

package record

import (
	"cmp"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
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

// A Loss is a span of time of which hits may be missing. It has its beginning in A and its end in B. The spans that end
// on one day share a record.
type Loss struct{ record }

// LossOf returns the loss that ends on the day of a time.
func LossOf(t *slots.Table, at int64) Loss {
	return Loss{record{t, &kinds[lossKind], rules.Hash{Lo: uint64(at / Day)}, 0}}
}

// The flags beside the day in the name of a loss that has a domain.
const (
	dropped = 1 << (32 + iota)
	ofStrangers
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

// Extend makes the loss cover the span from a time to now, and reports whether memory has room.
func (l *Loss) Extend(from, now int64) bool {
	from = max(from/milli, 1)
	return l.open(0, now, now) && l.edit(func(s *slots.Slot) {
		rewrite(s, now, limit.State{A: min(cmp.Or(s.State.A, from), from), B: now / milli})
	})
}

func mergeLoss(r *record, other *slots.Slot, _ *limit.State) {
	r.mergeNumbers(other, func(s *slots.Slot) {
		s.State.A, s.State.B = min(s.State.A, other.State.A), max(s.State.B, other.State.B)
	})
}

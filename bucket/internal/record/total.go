package record

import (
	"cmp"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Total is the hits that one region has taken from a global token or leaky bucket. Its times are that region's.
type Total struct {
	// Began is when the total began, and names it.
	Began int64
	// Hits rises with takes and falls with refunds.
	Hits int64
	// Last is when Hits last changed.
	Last int64
	// Drained is when the bucket would have drained after that change.
	Drained int64
}

// An Own is a total of this region. It has the time at which it began in A, and its hits in B.
type Own struct{ record }

// OwnPlaces is how many own totals a bucket can have. New hits go to the one at place 0. The others keep totals that
// copies have brought back after a loss.
const OwnPlaces = 4

// OwnOf returns the own total of a bucket at a place.
func OwnOf(t *slots.Table, bucket rules.Hash, place uint64) Own {
	return Own{record{t, &kinds[ownKind], bucket, place}}
}

// Total returns the total, and reports false if it does not exist or has expired at now.
func (o *Own) Total(now int64) (Total, bool) {
	s := o.read()
	return Total{s.State.A, counted(s.State.B), s.Last, s.Until - o.kind.outlasts}, s.Until > now
}

// Add adds n hits, which may be negative, and reports whether memory has room. A total that has expired begins anew.
func (o *Own) Add(domain uint64, now, drained, n int64) bool {
	add := func(s *slots.Slot, _ *rules.Rule) bool {
		if s.Until <= now {
			s.State = limit.State{A: max(now, s.State.A+1)}
		}
		count(&s.State.B, n)
		s.Last, s.Until = max(s.Last, now), drained+o.kind.outlasts
		return true
	}
	return o.table.Change(o.name(), add) || o.open(domain, now, 0) && o.table.Change(o.name(), add)
}

// End lets the total expire at now, if it exists.
func (o *Own) End(now int64) { o.edit(func(s *slots.Slot) { s.Until = now }) }

// RetireBefore moves the total to another place if it began before a loss. Other regions may know a higher number of it, and
// would then miss the hits that are added.
func (o *Own) RetireBefore(lost, now int64) {
	old := o.read()
	for place := uint64(1); place < OwnPlaces && old.Until > now && old.State.A < lost; place++ {
		other := record{o.table, o.kind, o.of, place}
		if other.Holds(now) {
			continue
		}
		if room := other.open(o.Domain(), now, 0); room {
			other.mergeNumbers(&old, func(s *slots.Slot) { s.State, s.Gen = old.State, 0 })
			o.End(now)
			return
		}
	}
}

// mergeOwn keeps a total that began at another time apart, since the other regions know each by that time.
func mergeOwn(r *record, other *slots.Slot, base *limit.State) {
	domain, now := r.Domain(), r.read().Last
	for place := uint64(0); place < OwnPlaces && other.Until > now; place++ {
		own := record{r.table, r.kind, r.of, place}
		if !own.open(domain, now, 0) {
			return
		}
		switch has := own.read(); {
		case has.State.A == other.State.A:
			own.mergeNumbers(other, func(s *slots.Slot) { mergeTotal(&s.State, &other.State, base) })
			return
		case has.Until <= now:
			own.mergeNumbers(other, func(s *slots.Slot) { s.State, s.Gen = other.State, 0 })
			return
		}
	}
}

// A Seen is what this region has received of another one's total. It has the hits that were charged for it in B, and
// in C those of them that had drained when they arrived. After a merge, A has the total without what B counts twice.
type Seen struct{ record }

// SeenOf returns the record of a region's total, which began at a time.
func SeenOf(t *slots.Table, bucket rules.Hash, region uint64, began int64) Seen {
	return Seen{record{t, &kinds[seenKind], bucket.Xor(rules.Hash{Hi: uint64(began)}), region}}
}

// Open adds the record to a domain's account unless it exists, and reports whether memory has room.
func (s *Seen) Open(domain uint64, now int64) bool { return s.open(domain, now, 0) }

// Previous returns the hits of the total when it was last received, and when the sender's bucket was to drain then.
// known is false if it was never received.
func (s *Seen) Previous() (hits, drained int64, known bool) {
	sl := s.read()
	return counted(sl.State.B), sl.Until - s.kind.outlasts, sl.Until != 0
}

// Known returns the hits of the total as this region last heard of it, from its sender or from a copy.
func (s *Seen) Known() int64 {
	sl := s.read()
	return knownTotal(&sl.State)
}

func knownTotal(s *limit.State) int64 { return counted(cmp.Or(s.A, s.B)) }

// Update records a total that was received. uncharged is how many of its new hits had drained already.
func (s *Seen) Update(t Total, uncharged, now int64) {
	s.edit(func(sl *slots.Slot) {
		count(&sl.State.C, uncharged)
		count(&sl.State.B, t.Hits-counted(sl.State.B))
		sl.State.A = 0
		sl.Last, sl.Until = max(sl.Last, now), limit.Clamp(t.Drained)+s.kind.outlasts
	})
}

func mergeSeen(r *record, other *slots.Slot, base *limit.State) {
	r.mergeNumbers(other, func(s *slots.Slot) {
		known := max(knownTotal(&s.State), knownTotal(&other.State))
		if base != nil {
			base = &limit.State{A: other.State.A, B: base.B} // the name of the record says that it is the same total
		}
		mergeTotal(&s.State, &other.State, base)
		s.State.A = 0
		count(&s.State.A, known)
	})
}

// mergeTotal gives a total the hits between base and other, which its bucket gains too. If they had arrived from their
// region already, the region's next total is lower than the record, and gives them back.
func mergeTotal(s, other, base *limit.State) {
	gain := counted(other.B)
	if base == nil {
		count(&s.B, max(gain-counted(s.B), 0))
		return
	}
	if base.A == other.A {
		gain -= counted(base.B)
	}
	uncharged := min(counted(s.C), max(gain, 0))
	count(&s.B, gain-uncharged)
	count(&s.C, -uncharged)
}

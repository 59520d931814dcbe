package record

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A kind says how the records of one type are stored, merged and freed.
type kind struct {
	// tag is the upper half of the hash of their rules. It is stored.
	tag uint64
	// merge gives a record what another version of it knows. base is the version that both come from, or nil if that is
	// not known. Records without a merge are not taken from copies that come late.
	merge func(r *record, other *slots.Slot, base *limit.State)
	// outlasts is for how long a record is kept after it was last needed, in nanoseconds.
	outlasts int64
	// adds is set if the numbers of a copy are to be added to a record that began before the copy came.
	adds bool
	// vital is set if a record may use the spare slots of a full table, whatever its domain holds.
	vital bool
}

// The places of the kinds in their table. The monthly counters follow the daily ones in the same order.
const (
	usedKind = iota
	deniedKind
	degradedKind
	monthlyUsedKind
	monthlyDeniedKind
	monthlyDegradedKind
	nameKind
	appliedKind
	noticeKind
	tenureKind
	lossKind
	ownKind
	seenKind
	foreignKind
	reservationKind
	creditKind
	givenKind
	acceptanceKind
	lateKind
	queueKind
	senderKind
)

const (
	firstTag = 0x7765_6972_5f72_6500

	// Day is the length of a day in nanoseconds.
	Day = int64(24 * time.Hour)
	// ReservationTime is for how long a reservation can be settled. Its record outlasts that, whatever the clocks say.
	ReservationTime = 35 * Day
	// counterOutlasts allows for any zone.
	counterOutlasts = Day
	// anyPeriod is longer than a meter can keep a period.
	anyPeriod = 3800 * Day
	// closedTenure replaces anyPeriod once a tenure is closed. It is kept so that an older copy cannot open it again.
	closedTenure = 7 * Day
	// ownHold is how long an own total outlasts its backlog. A receiver keeps it twice as long, so it never forgets first.
	ownHold = int64(10 * time.Second)
)

// kinds has a row for each kind. The comments say until when a record is needed.
var kinds = [...]kind{
	// A counter is needed until its meter has kept its last period.
	usedKind:            {tag: firstTag + 0, merge: mergeCounter, outlasts: counterOutlasts, adds: true},
	deniedKind:          {tag: firstTag + 1, merge: mergeCounter, outlasts: counterOutlasts, adds: true},
	degradedKind:        {tag: firstTag + 2, merge: mergeCounter, outlasts: counterOutlasts, adds: true},
	monthlyUsedKind:     {tag: firstTag + 3, merge: mergeCounter, outlasts: counterOutlasts, adds: true},
	monthlyDeniedKind:   {tag: firstTag + 4, merge: mergeCounter, outlasts: counterOutlasts, adds: true},
	monthlyDegradedKind: {tag: firstTag + 5, merge: mergeCounter, outlasts: counterOutlasts, adds: true},
	// A late booking is needed for as long as the counters of the day on which it was made.
	lateKind: {tag: firstTag + 18, merge: mergeCounter, outlasts: counterOutlasts, adds: true},
	// A name is needed for as long as the counters of the day on which it was written.
	nameKind: {tag: firstTag + 6, merge: takeNewer, outlasts: Day},
	// The caller says how long a charge may be repeated.
	appliedKind: {tag: firstTag + 7, merge: takeNewer},
	// A notice is needed until its window ends.
	noticeKind: {tag: firstTag + 8, merge: mergeNotice, outlasts: Day},
	// A tenure counts from its beginning, and a loss from the end of its first span.
	tenureKind: {tag: firstTag + 9, merge: takeNewer, outlasts: anyPeriod, vital: true},
	lossKind:   {tag: firstTag + 10, merge: mergeLoss, outlasts: anyPeriod, vital: true},
	// An acceptance counts from its renewal, and so outlasts the losses that it covers.
	acceptanceKind: {tag: firstTag + 17, merge: takeNewer, outlasts: anyPeriod, vital: true},
	// A reservation counts from its take, and a credit is needed while its limit counts those hits.
	reservationKind: {tag: firstTag + 14, merge: takeNewer, outlasts: ReservationTime + Day},
	creditKind:      {tag: firstTag + 15, merge: takeNewer},
	// A queue is needed until its last turn, and callers may give that turn back a little later.
	queueKind: {tag: firstTag + 19, merge: takeNewer, outlasts: int64(time.Minute)},
	// What a region has given back is needed while a copy may come.
	givenKind: {tag: firstTag + 16},
	// A total is needed until its bucket has drained.
	ownKind:  {tag: firstTag + 11, merge: mergeOwn, outlasts: ownHold, adds: true},
	seenKind: {tag: firstTag + 12, merge: mergeSeen, outlasts: 2 * ownHold, adds: true},
	// These two have real limits, and are freed like buckets: with the other region's window, and after an hour.
	foreignKind: {tag: firstTag + 13, merge: keepForeign},
	senderKind:  {tag: rules.SenderHash.Hi, vital: true},
}

// kindOf returns the kind of the records that have a rule, and nil for the rule of a limit.
func kindOf(rule *rules.Rule) *kind {
	switch place := rule.Hash.Hi - firstTag; {
	case place < senderKind:
		return &kinds[place]
	case rule.Hash == rules.SenderHash:
		return &kinds[senderKind]
	}
	return nil
}

// Is reports whether the slots of a rule are records.
func Is(rule *rules.Rule) bool { return kindOf(rule) != nil }

// Merges reports whether the records of a rule are taken from copies that come late.
func Merges(rule *rules.Rule) bool { return kindOf(rule).merge != nil }

// Merge gives a record, which exists, what another version of it knows. A count gains the difference between other and
// base, or takes the higher number if base is nil.
func Merge(t *slots.Table, name rules.Hash, other *slots.Slot, base *limit.State) {
	_, rule := t.Get(name)
	r := anyOf(t, name, rule)
	r.kind.merge(&r.record, other, base)
}

// mergeNumbers lets combine change the numbers of a record, which then has the later times of both versions.
func (r *record) mergeNumbers(other *slots.Slot, combine func(s *slots.Slot)) {
	r.edit(func(s *slots.Slot) {
		combine(s)
		s.Last, s.Until = max(s.Last, other.Last), max(s.Until, other.Until)
	})
}

// takeNewer keeps the numbers that were written last.
func takeNewer(r *record, other *slots.Slot, _ *limit.State) {
	r.mergeNumbers(other, func(s *slots.Slot) {
		if other.Last > s.Last {
			s.State = other.State
		}
	})
}

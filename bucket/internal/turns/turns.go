// Package turns lets a turn that was given back be booked again, and keeps booked turns through an edit of the rate.
// See docs/adr/0070.
//
// The backlog of a token or leaky bucket ends at its arrival time. Each take occupies a stretch of it, which is as long as
// its hits take to drain. Turns keep the bucket's pace if no two stretches overlap, and each lies as follows:
//
//	leaky bucket  the stretch begins at the turn
//	token bucket  the stretch lies between the turn and the time in which a whole burst drains after it
//
// The caller holds the lock of the partition. Times are the partition's own, in nanoseconds since the Unix epoch.
package turns

import (
	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A Schedule has the free stretches within the backlogs of one partition. They are not replicated, since their loss
// only admits less.
type Schedule struct {
	table *slots.Table
	free  stretches
}

// Init prepares a zero Schedule for the buckets of a table.
func (s *Schedule) Init(t *slots.Table) {
	s.table = t
	t.SetConverter(s)
}

// Clear forgets all free stretches.
func (s *Schedule) Clear() { s.free = nil }

// Reset forgets all turns of a bucket.
func (s *Schedule) Reset(bucket rules.Hash, now int64) {
	s.free.dropFrom(bucket, 0)
	if queue := record.QueueOf(s.table, bucket); queue.Holds(now) {
		queue.Set(queue.Domain(), now, record.QueueTimes{LastTurn: now})
	}
}

// Earliest returns the first turn from a time on at which n hits fit into a free stretch of a bucket.
func (s *Schedule) Earliest(bucket rules.Hash, l *limit.Limit, from, n int64) (turn int64, found bool) {
	_, turn, found = s.find(bucket, l, from, n)
	return turn, found
}

// find is Earliest, and also returns the place of the stretch.
func (s *Schedule) find(bucket rules.Hash, l *limit.Limit, from, n int64) (place int, turn int64, found bool) {
	if len(s.free) == 0 || n == 0 || !paces(l) {
		return 0, 0, false
	}
	length := drainTime(l, n)
	// lead is how long before its stretch a turn may begin.
	var lead int64
	if l.Algorithm == limit.TokenBucket {
		lead = drainTime(l, l.Burst) - length
	}
	for place = s.free.search(bucket, from+length); s.free.has(place, bucket); place++ {
		if free := &s.free[place]; free.to-free.from >= length {
			return place, max(from, free.from-lead), true
		}
	}
	return 0, 0, false
}

// Take books n hits for a turn in a free stretch, and returns where their own stretch ends. It reports false if they fit
// into none at that turn.
func (s *Schedule) Take(bucket rules.Hash, l *limit.Limit, now, turn, n int64) (end int64, taken bool) {
	place, earliest, found := s.find(bucket, l, turn, n)
	if !found || earliest != turn {
		return 0, false
	}
	free := s.free.join(s.free[place])
	start := max(free.from, turn)
	end = start + drainTime(l, n)
	s.free.insert(stretch{bucket, end, free.to}, now)
	s.free.insert(stretch{bucket, max(free.from, now), start}, now)
	return end, true
}

// Booked records that a bucket has a turn at a later time. before is the bucket's state without that turn.
func (s *Schedule) Booked(bucket rules.Hash, rule *rules.Rule, before limit.State, now, turn int64) {
	queue := record.QueueOf(s.table, bucket)
	times, exists := queue.Times(now)
	if !exists && rule.Signal != 0 { // earlier hits may have been taken under another factor
		times.Edited = arrival(before)
	}
	times.LastTurn = max(times.LastTurn, turn)
	queue.Set(rule.Domain, now, times)
}

// HasQueue reports whether a bucket has booked turns, or had some lately.
func (s *Schedule) HasQueue(bucket rules.Hash, now int64) bool {
	queue := record.QueueOf(s.table, bucket)
	return queue.Holds(now)
}

// NotBefore returns the earliest turn that a bucket may book. After an edit, its state is right only from the last
// earlier turn on.
func (s *Schedule) NotBefore(bucket rules.Hash, now int64) int64 {
	queue := record.QueueOf(s.table, bucket)
	times, _ := queue.Times(now)
	return times.NotBefore
}

// An Unused is a turn that is given back.
type Unused struct {
	// By is the limit that the caller has booked it with.
	By   *limit.Limit
	Hits int64
	// Skipped is for how long the bucket stands idle before the stretch of the hits, in nanoseconds.
	Skipped int64
	// Receipt names the end of that stretch.
	Receipt limit.Receipt
}

// Return frees the stretch of a turn, and reports whether any of it was left. st is the bucket's state under rule. If
// the free time reaches the end of the backlog, the backlog is shortened. A turn that was booked at another
// pace stays taken, because the conversion has moved its stretch.
func (s *Schedule) Return(bucket rules.Hash, rule *rules.Rule, st *limit.State, now int64, u Unused) bool {
	queue := record.QueueOf(s.table, bucket)
	times, _ := queue.Times(now)
	end := timeOf(u.Receipt, now)
	if atOtherPace := end <= times.Edited || !samePace(u.By, &rule.Limit); atOtherPace || !paces(&rule.Limit) {
		return false
	}
	freed := stretch{bucket, max(end-drainTime(u.By, u.Hits)-u.Skipped, now), end}
	if freed.from >= freed.to {
		return false
	}
	freed = s.free.join(freed)
	if freed.to < st.Queue().Arrival {
		s.free.insert(freed, now)
		return true
	}
	if freed.from < arrival(*st) {
		*st = limit.DrainedAt(max(freed.from, now))
	}
	s.free.dropFrom(bucket, st.Queue().Arrival)
	return true
}

// Converted implements [slots.Converter]. A conversion cuts a backlog to the burst, so new turns would begin beside the
// booked ones. Converted extends the backlog to what the bucket holds at its last turn.
func (s *Schedule) Converted(bucket rules.Hash, was, is *rules.Rule, before limit.State, st *limit.State, now int64) {
	old, l := &was.Limit, &is.Limit
	if samePace(old, l) && *st == before {
		return
	}
	s.free.dropFrom(bucket, 0)
	if !paces(l) {
		return
	}
	queue := record.QueueOf(s.table, bucket)
	times, queued := queue.Times(now)
	if !queued {
		return
	}
	if !paces(old) {
		before = limit.DrainedAt(times.LastTurn)
	}
	lastTurn := min(times.LastTurn, arrival(before)) // the last turns may have been given back
	if lastTurn > now && *st != before {
		atLastTurn := before
		if paces(old) {
			rules.Convert(was, is, &atLastTurn, &limit.Place{Heap: s.table.Heap()}, lastTurn, nil) // a bucket needs no memory
		}
		*st = limit.DrainedAt(max(arrival(*st), arrival(atLastTurn), lastTurn+drainTime(l, 1)))
		times.NotBefore = lastTurn
	}
	times.Edited = arrival(*st)
	queue.Set(is.Domain, now, times)
}

// paces reports whether the states of a limit are arrival times.
func paces(l *limit.Limit) bool { return l.Drains() && l.Count > 0 }

func samePace(a, b *limit.Limit) bool {
	return a.Algorithm == b.Algorithm && a.Count == b.Count && a.Period == b.Period
}

// arrival returns the end of a bucket's backlog, rounded up.
func arrival(st limit.State) int64 { return st.Queue().Arrival + min(st.Queue().Ticks, 1) }

// drainTime returns the nanoseconds in which n hits drain, rounded up.
func drainTime(l *limit.Limit, n int64) int64 {
	var st limit.State
	l.Report(&st, nil, 0, n)
	return arrival(st)
}

// timeOf returns the time that a receipt names, which is the one nearest to now.
func timeOf(receipt limit.Receipt, now int64) int64 {
	const otherBits = 64 - limit.TimeBits
	return now + (int64(receipt)-now)<<otherBits>>otherBits
}

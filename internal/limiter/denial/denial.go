// Package denial remembers which buckets were denied, and until when.
//
// A node that has lost a bucket's count would give its key the whole limit again. So a node keeps one [Table], which the
// cluster fills. The cluster reads it while owners do not respond, and the fallback of an embedded node while that node
// gives no verdicts.
//
// A Table is safe for concurrent use, and takes no lock. It is handed the time, does no I/O and starts no goroutine.
package denial

import (
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
)

const (
	// A bucket belongs to one of sets sets, each of which remembers ways buckets.
	sets = 1 << 13
	ways = 8
	// long is the shortest retry time of an exhausted bucket.
	long = time.Minute
	// sameEnd is by how much the end of a denial may differ from the recorded one without replacing it. A flood of denied
	// requests then writes nothing.
	sameEnd = 10 * time.Millisecond
)

// A Denial says that a bucket has no room for some hits, or more, until a time. It is immutable.
type Denial struct {
	// Until is the retry time, and Reset when the bucket is unused again. Both are nanoseconds since the Unix epoch.
	Until, Reset int64
	// Remaining is what the bucket had left.
	Remaining int64
	// Exhausted is set if the owner of an open limit has denied every charge for a minute or more, as with a used-up quota.
	Exhausted bool

	bucket bucket.Hash
	hits   int64
	// byPeek is set if only a peek has met the denial. It then applies only to peeks.
	byPeek bool
	// The denial holds for the numbers and the version that its limit had.
	limit   bucket.Limit
	version bucket.PolicyVersion
}

// holds reports whether the denial of a charge's bucket has not ended.
func (d *Denial) holds(now int64, c *bucket.Charge) bool {
	return d != nil && now < d.Until && d.version == c.Rule.Version && d.limit == c.Rule.Limit
}

// A Table has the denials of up to 65,536 buckets. The zero Table is ready. Two callers that write to one set at once may lose
// a denial, which the next one brings back.
type Table struct {
	// KeepsAll makes the table keep every denial that lasts until its retry time, as a fallback needs. Otherwise it keeps only
	// those of exhausted buckets. It must not change once the table is in use.
	KeepsAll bool

	sets atomic.Pointer[[sets]set] // nil until the first denial
}

type set [ways]slot

type slot struct {
	// tag is half of the bucket's name, so that a search for another bucket reads only the set.
	tag    atomic.Uint64
	denial atomic.Pointer[Denial]
}

// IsEmpty reports whether the table has never had a denial.
func (t *Table) IsEmpty() bool { return t.sets.Load() == nil }

// Find returns the denial that applies to a charge at now, or nil.
func (t *Table) Find(now int64, c *bucket.Charge, peek bool) *Denial {
	_, known := t.find(c.Bucket())
	if !known.holds(now, c) || c.Hits < known.hits || c.Intent != bucket.Ask || c.Shadow || (known.byPeek && !peek) {
		return nil
	}
	return known
}

// Record keeps the denial in a charge's status, or forgets one that the status disproves. A peek leaves the denials of checks
// alone, since it may have the numbers of another plan.
func (t *Table) Record(now int64, c *bucket.Charge, s *bucket.Status, peek bool) {
	if c.Intent != bucket.Ask || c.Shadow || c.Hits == 0 {
		return
	}
	place, known := t.find(c.Bucket())
	if peek && known != nil && !known.byPeek && now < known.Until {
		return
	}
	// Without its owner, a bucket may lack the hits that were the cause of a denial.
	if known != nil && s.Degraded == 0 && (known.hits <= s.Remaining || (s.Allowed && known.hits <= c.Hits)) {
		place.denial.CompareAndSwap(known, nil)
		known = nil
	}
	if s.Allowed {
		return
	}
	exhausted := isExhausted(c, s)
	if !exhausted && (!t.KeepsAll || !lasts(c, s)) {
		return
	}
	until, hits := now+int64(s.RetryAfter), c.Hits
	if exhausted {
		hits = 1
	}
	if known.holds(now, c) && known.byPeek == peek && known.covers(hits, until, exhausted) {
		return
	}
	t.add(place, &Denial{
		Until: until, Reset: now + int64(s.Reset), Remaining: s.Remaining, Exhausted: exhausted,
		bucket: c.Bucket(), hits: hits, byPeek: peek, limit: c.Rule.Limit, version: c.Rule.Version,
	})
}

// covers reports whether a denial that holds says as much as a new one of its bucket.
func (d *Denial) covers(hits, until int64, exhausted bool) bool {
	switch {
	case d.hits < hits, d.Exhausted && !exhausted:
		return true
	case d.hits > hits, exhausted && !d.Exhausted:
		return false
	}
	return time.Duration(until-d.Until).Abs() < sameEnd
}

// ForgetRefunded drops the denials of the charges that give hits back.
func (t *Table) ForgetRefunded(charges []bucket.Charge) {
	for i := range charges {
		if charges[i].Intent == bucket.Return {
			t.Forget(charges[i].Bucket())
		}
	}
}

// Forget drops the denial of a bucket that was reset, or has got hits back.
func (t *Table) Forget(name bucket.Hash) {
	if place, known := t.find(name); known != nil {
		place.denial.CompareAndSwap(known, nil)
	}
}

// isExhausted reports whether a denial holds for long and for every other charge of its bucket too, while a node without the
// count would admit those. Permits come back at any time, and a smaller charge may fit earlier unless all hits come back at once.
func isExhausted(c *bucket.Charge, s *bucket.Status) bool {
	algorithm := c.Rule.Limit.Algorithm
	open := c.Rule.PartitionMode == bucket.PartitionOpen && c.Rule.FailMode == bucket.FailLocal
	ofAll := s.Remaining == 0 && c.Leave == 0 && (c.Hits == 1 || algorithm == bucket.FixedWindow)
	exact := s.Degraded == 0 && !s.Cold && !s.Paused
	return open && ofAll && exact && s.RetryAfter >= long && algorithm != bucket.Concurrency
}

// lasts reports whether a denial holds for all callers until its retry time. A release ends that of a concurrency limit.
func lasts(c *bucket.Charge, s *bucket.Status) bool {
	byCount := s.Degraded != bucket.Closed && s.Degraded != bucket.Memory
	return byCount && s.RetryAfter > 0 && c.Traits().Within(bucket.LastingTraits) // bucket.Never is negative
}

// find returns the slot that has a bucket, and its denial. Both are nil if no slot has it.
func (t *Table) find(name bucket.Hash) (*slot, *Denial) {
	all := t.sets.Load()
	if all == nil {
		return nil, nil
	}
	in := &all[name.Hi%sets]
	for i := range in {
		if in[i].tag.Load() != name.Lo {
			continue
		}
		if known := in[i].denial.Load(); known != nil && known.bucket == name {
			return &in[i], known
		}
	}
	return nil, nil
}

// add puts a denial into its bucket's slot, which is nil if it has none. In a full set it replaces the one that ends first,
// unless it ends even earlier. So a flood of keys with hourly limits evicts no monthly quota.
func (t *Table) add(place *slot, d *Denial) {
	if t.IsEmpty() {
		t.sets.CompareAndSwap(nil, new([sets]set))
	}
	if place == nil {
		place = t.sets.Load()[d.bucket.Hi%sets].endingBefore(d.Until)
	}
	if place != nil {
		place.denial.Store(d)
		place.tag.Store(d.bucket.Lo)
	}
}

// endingBefore returns a free slot, or else the one that ends first, if that is not after a time.
func (s *set) endingBefore(until int64) (first *slot) {
	for i := range s {
		known := s[i].denial.Load()
		if known == nil {
			return &s[i]
		}
		if known.Until <= until {
			first, until = &s[i], known.Until
		}
	}
	return first
}

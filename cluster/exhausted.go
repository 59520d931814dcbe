package cluster

import (
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/internal/limiter/charge"
)

const (
	// A bucket belongs to one of exhaustedSets sets, each of which remembers exhaustedWays buckets.
	exhaustedSets = 1 << 13
	exhaustedWays = 8
	// longDenial is the shortest retry time of a denial that is remembered.
	longDenial = time.Minute
)

// exhausted remembers the buckets of open limits that their owners have denied for long, such as used-up quotas. Only
// the owner may admit such a key before its retry time, since a node without the count would give it the whole limit again.
// The zero value is ready, and is safe for concurrent use.
type exhausted struct {
	sets atomic.Pointer[[exhaustedSets]exhaustedSet] // nil until the first long denial
}

type exhaustedSet [exhaustedWays]exhaustedSlot

type exhaustedSlot struct {
	// tag is half of the bucket's name, so that a search for another bucket reads only the set.
	tag   atomic.Uint64
	entry atomic.Pointer[exhaustion]
}

// An exhaustion is a long denial. It holds for the numbers that the limit had then.
type exhaustion struct {
	bucket  bucket.Hash
	limit   bucket.Limit
	version bucket.PolicyVersion
	until   int64 // nanoseconds since the Unix epoch
}

// mayBeExhausted reports whether a node without the count would give a charge the whole limit.
func mayBeExhausted(c *bucket.Charge) bool {
	open := c.Rule.PartitionMode == bucket.PartitionOpen && c.Rule.FailMode == bucket.FailLocal
	return open && c.Intent == bucket.Ask && !c.Shadow && c.Hits > 0
}

// find returns the slot that has a bucket, and its entry. Both are nil if no slot has it.
func (e *exhausted) find(name bucket.Hash) (*exhaustedSlot, *exhaustion) {
	sets := e.sets.Load()
	if sets == nil {
		return nil, nil
	}
	set := &sets[name.Hi%exhaustedSets]
	for i := range set {
		if set[i].tag.Load() != name.Lo {
			continue
		}
		if known := set[i].entry.Load(); known != nil && known.bucket == name {
			return &set[i], known
		}
	}
	return nil, nil
}

func (x *exhaustion) denies(now int64, c *bucket.Charge) bool {
	return x != nil && now < x.until && x.version == c.Rule.Version && x.limit == c.Rule.Limit
}

// add remembers a denial. In a full set it replaces the one that ends first, unless it ends even earlier. So a flood
// of keys with hourly limits evicts no monthly quota.
func (e *exhausted) add(x *exhaustion) {
	if e.sets.Load() == nil {
		e.sets.CompareAndSwap(nil, new([exhaustedSets]exhaustedSet))
	}
	slot, _ := e.find(x.bucket)
	if slot == nil {
		slot = e.sets.Load()[x.bucket.Hi%exhaustedSets].endingBefore(x.until)
	}
	if slot != nil {
		slot.entry.Store(x)
		slot.tag.Store(x.bucket.Lo)
	}
}

// endingBefore returns a free slot, or else the one that ends first, if that is not after a time.
func (s *exhaustedSet) endingBefore(until int64) (first *exhaustedSlot) {
	for i := range s {
		known := s[i].entry.Load()
		if known == nil {
			return &s[i]
		}
		if known.until <= until {
			first, until = &s[i], known.until
		}
	}
	return first
}

// forget drops the denials of some buckets.
func (e *exhausted) forget(charges []bucket.Charge) {
	for i := range charges {
		e.forgetBucket(charges[i].Bucket())
	}
}

func (e *exhausted) forgetBucket(name bucket.Hash) {
	if slot, known := e.find(name); known != nil {
		slot.entry.CompareAndSwap(known, nil)
	}
}

// A restriction is a charge that only its owner may admit until a time.
type restriction struct {
	item, charge int32 // places in the batch
	until        int64
}

// restrict leaves the exhausted charges of the items at some places of a batch to their owners. The caller passes the
// result to denyRestricted.
func (e *exhausted) restrict(now int64, b *charge.Batch, places []int32) (restricted []restriction) {
	if e.sets.Load() == nil {
		return nil
	}
	for _, i := range places {
		for j := b.Items[i].First; j < b.Items[i].End; j++ {
			c := &b.Charges[j]
			if _, known := e.find(c.Bucket()); known.denies(now, c) && mayBeExhausted(c) && !c.OwnerOnly {
				c.OwnerOnly = true
				restricted = append(restricted, restriction{item: i, charge: j, until: known.until})
			}
		}
	}
	return restricted
}

// denyRestricted gives the restricted charges that no owner has decided their remembered denials.
func denyRestricted(now int64, o *overlay.Overlay, b *charge.Batch, restricted []restriction) {
	for _, r := range restricted {
		it, c, s := &b.Items[r.item], &b.Charges[r.charge], &b.Statuses[r.charge]
		c.OwnerOnly = false // the limiter uses the memory of charges again
		if it.Err != nil || s.Degraded != bucket.Closed {
			continue
		}
		left := max(time.Duration(r.until-now).Truncate(time.Microsecond), 0) + time.Microsecond
		s.Degraded, s.RetryAfter, s.Reset = bucket.OwnRight, left, left
		if c.Day != 0 && !it.Peek { // the ledger counts denials too
			o.Defer(now, c, 0, 1)
		}
	}
}

// record remembers the long denials that owners have given to the items at some places of a batch, and forgets those
// that they have ended.
func (e *exhausted) record(now int64, b *charge.Batch, places []int32) {
	for _, i := range places {
		e.recordItem(now, b, &b.Items[i])
	}
}

// recordOwn is record for the items that this node has denied as their owner, which it may not stay. others are the places
// of the items that it has not decided, in rising order.
func (e *exhausted) recordOwn(now int64, b *charge.Batch, others []int32) {
	for i := range b.Items {
		if len(others) > 0 && int(others[0]) == i {
			others = others[1:]
		} else if !b.Items[i].Allowed {
			e.recordItem(now, b, &b.Items[i])
		}
	}
}

func (e *exhausted) recordItem(now int64, b *charge.Batch, it *charge.Item) {
	for j := it.First; j < it.End && it.Err == nil; j++ {
		c, s := &b.Charges[j], &b.Statuses[j]
		switch {
		case s.Degraded != 0 || !mayBeExhausted(c):
		case s.Allowed || s.Remaining > 0:
			e.forgetBucket(c.Bucket())
		case deniesAllForLong(c, s):
			if _, known := e.find(c.Bucket()); !known.denies(now, c) {
				e.add(&exhaustion{bucket: c.Bucket(), limit: c.Rule.Limit, version: c.Rule.Version, until: now + int64(s.RetryAfter)})
			}
		}
	}
}

// deniesAllForLong reports whether a denial that leaves nothing holds for every other charge of its bucket too. Permits
// come back at any time, and a smaller charge may fit earlier unless all hits come back at once.
func deniesAllForLong(c *bucket.Charge, s *bucket.Status) bool {
	algorithm := c.Rule.Limit.Algorithm
	ofAll := c.Leave == 0 && (c.Hits == 1 || algorithm == bucket.FixedWindow)
	return ofAll && s.RetryAfter >= longDenial && !s.Paused && !s.Cold && algorithm != bucket.Concurrency
}

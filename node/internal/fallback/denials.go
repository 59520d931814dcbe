package fallback

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// The table has room for denialSets × denialWays buckets. A bucket's denial may be in any way of one set.
const (
	denialSets = 1 << 13
	denialWays = 8
)

// sameEnd is by how much the end of a denial may differ from the recorded one without replacing it. A flood of denied
// requests then writes nothing.
const sameEnd = 10 * time.Millisecond

// denials has the buckets at which the node has last denied hits. It takes no lock. Two callers that write to one set at
// once may lose a denial, which the next one brings back.
type denials struct {
	// sets is nil until the first denial.
	sets atomic.Pointer[[denialSets]denialSet]
}

type denialSet [denialWays]atomic.Pointer[denial]

// A denial says that a bucket has no room for some hits, or more, until a time. It is immutable.
type denial struct {
	bucket          bucket.Hash
	hits, remaining int64
	// until and resetAt are times of the Limiter's clock.
	until, resetAt int64
}

// Watch returns a decider for the node's limiter that records what decider denies. Those callers then stay denied until
// their retry time.
func (l *Limiter) Watch(decider limiter.Decider) limiter.Decider { return &watcher{decider, l} }

type watcher struct {
	decider  limiter.Decider
	fallback *Limiter
}

func (w *watcher) Decide(ctx context.Context, b *charge.Batch) {
	w.decider.Decide(ctx, b)
	d := &w.fallback.denials
	for i := range b.Items {
		item := &b.Items[i]
		if item.Err != nil {
			continue
		}
		for j := item.First; j < item.End; j++ {
			switch c, s := &b.Charges[j], &b.Statuses[j]; {
			case c.Intent == bucket.Return:
				d.forget(c, math.MaxInt64)
			case c.Intent != bucket.Ask:
			case s.Allowed && s.Degraded != 0: // without its owner, a bucket may lack the hits that were the cause of a denial
			case s.Allowed:
				d.forget(c, c.Hits)
			case lasts(c, s):
				d.record(w.fallback.cfg.Clock.Now(), c, s)
			}
		}
	}
}

// lasts reports whether a denial holds for all callers until its retry time. A release ends that of a concurrency limit.
func lasts(c *bucket.Charge, s *bucket.Status) bool {
	byCount := s.Degraded != bucket.Closed && s.Degraded != bucket.Memory
	return byCount && s.RetryAfter > 0 && s.RetryAfter != bucket.Never && c.Traits().Within(bucket.LastingTraits)
}

// find returns the denial of a charge's bucket and its place, or nil twice.
func (d *denials) find(c *bucket.Charge) (*denial, *atomic.Pointer[denial]) {
	sets := d.sets.Load()
	if sets == nil {
		return nil, nil
	}
	name := c.Bucket()
	set := &sets[name.Lo%denialSets]
	for i := range set {
		if found := set[i].Load(); found != nil && found.bucket == name {
			return found, &set[i]
		}
	}
	return nil, nil
}

// record keeps a denial, unless one of fewer hits still holds. In a full set it evicts the denial that ends first.
func (d *denials) record(now int64, c *bucket.Charge, s *bucket.Status) {
	until := now + int64(s.RetryAfter)
	old, place := d.find(c)
	if old != nil && old.until > now && (old.hits < c.Hits || (old.hits == c.Hits && time.Duration(until-old.until).Abs() < sameEnd)) {
		return
	}
	if place == nil {
		place = d.vacancy(c.Bucket())
	}
	place.Store(&denial{bucket: c.Bucket(), hits: c.Hits, remaining: s.Remaining, until: until, resetAt: now + int64(s.Reset)})
}

func (d *denials) vacancy(name bucket.Hash) (place *atomic.Pointer[denial]) {
	if d.sets.Load() == nil {
		d.sets.CompareAndSwap(nil, new([denialSets]denialSet))
	}
	set, earliest := &d.sets.Load()[name.Lo%denialSets], int64(math.MaxInt64)
	for i := range set {
		other := set[i].Load()
		if other == nil {
			return &set[i]
		}
		if other.until <= earliest {
			place, earliest = &set[i], other.until
		}
	}
	return place
}

// forget drops the denial of a bucket that has had room for so many hits.
func (d *denials) forget(c *bucket.Charge, hits int64) {
	if old, place := d.find(c); old != nil && old.hits <= hits {
		place.CompareAndSwap(old, nil)
	}
}

func (d *denials) forgetRefunded(charges []bucket.Charge) {
	for i := range charges {
		if charges[i].Intent == bucket.Return {
			d.forget(&charges[i], math.MaxInt64)
		}
	}
}

// repeat writes the denials that still hold for some charges to their statuses, and reports whether there is one.
func (d *denials) repeat(now int64, charges []bucket.Charge, statuses []bucket.Status) (denied bool) {
	for i := range charges {
		c, s := &charges[i], &statuses[i]
		old, _ := d.find(c)
		if old == nil || old.until <= now || c.Hits < old.hits || c.Intent != bucket.Ask || c.Shadow {
			continue
		}
		remaining := min(s.Remaining, old.remaining)
		s.Block(old.until - now)
		s.Remaining, s.Reset, denied = remaining, max(s.Reset, time.Duration(old.resetAt-now)), true
	}
	return denied
}

package usage

// Most calls of a busy node have no check in the sample. They add only to the number of checks and to the distinct values.
// Each processor gathers that in a stripe, so that these calls do not all take the Counter's lock.

import (
	"sync"
	"unsafe"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/watch/tap"
)

// stripeValues is how many values a stripe gathers before it is flushed.
const stripeValues = 64

// A stripe has checks that the Counter lacks yet. Its lock is taken before the Counter's.
type stripe struct {
	mu     sync.Mutex // guards the rest
	latest moment
	share  share
	used   int
	values [stripeValues]domainValue
}

type domainValue struct {
	value
	// domain is a copy, because a request's text may lie in a buffer.
	domain [bounds.MaxName]byte
	length int
}

// gatherSkipped puts the checks of a batch without a sample into a stripe.
func (c *Counter) gatherSkipped(v *tap.View, seed uint64) {
	s := c.lockStripe(v)
	defer s.mu.Unlock()
	var room [bounds.MaxAttributes]value
	for i := range v.Batch.Verdicts {
		r := &v.Batch.Requests[i]
		if !tap.Counts(r) || v.Batch.Verdicts[i].Err != nil {
			continue
		}
		values := c.appendValues(room[:0], r, seed)
		if s.used+len(values) > stripeValues {
			c.flush(s)
		}
		s.latest = momentOf(v)
		s.share.add(share{checks: 1, weight: uint64(v.Weight)})
		for _, val := range values {
			kept := &s.values[s.used]
			kept.value, kept.length = val, copy(kept.domain[:], r.Domain)
			s.used++
		}
	}
}

// lockStripe locks the stripe of a view. If another view has it, this one moves to the next stripe for good.
func (c *Counter) lockStripe(v *tap.View) *stripe {
	s := &c.stripes[v.Stripe%uint32(len(c.stripes))]
	if locked := s.mu.TryLock(); locked {
		return s
	}
	v.Stripe++
	s = &c.stripes[v.Stripe%uint32(len(c.stripes))]
	s.mu.Lock()
	return s
}

// flush moves the checks of a stripe to the Counter. The caller holds the stripe's lock.
func (c *Counter) flush(s *stripe) {
	if s.share.checks == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range s.used {
		kept := &s.values[i]
		domain := unsafe.String(&kept.domain[0], kept.length) // a new group copies its names
		id := groupID{domain: domain, name: c.attributes[kept.place], values: true}
		if g := c.groupOf(s.latest, id, &c.recent[kept.place]); g != nil {
			c.reserve(g)
			g.open.Note(kept.hash)
		}
	}
	c.trim()
	c.looks.add(s.latest.at, s.share)
	s.latest, s.share, s.used = moment{}, share{}, 0
}

// flushAll flushes all stripes.
func (c *Counter) flushAll() {
	for i := range c.stripes {
		s := &c.stripes[i]
		s.mu.Lock()
		c.flush(s)
		s.mu.Unlock()
	}
}

// flushBeforeSpan flushes all stripes if a batch is the first of a span, so that their checks count in the span before.
func (c *Counter) flushBeforeSpan(at int64) {
	if span := at / finest; span > c.span.Load() {
		c.flushAll()
		c.span.Store(span)
	}
}

package overlay

import (
	"iter"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
)

// An Overlay counts hits that were admitted on rights, beside the buckets of a store.
type Overlay struct {
	// OnDefer is called at the end of Defer and DeferReservation, without a lock. It may be replaced before the first use.
	OnDefer func()

	base       *bucket.Store
	partitions [bucket.Partitions]partition
	// reserve has one entry a limit, which the keys without room share. No owner learns of its hits.
	reserve partition
	budget  *limit.Budget
	memory  int64
	unsent  [bucket.Partitions / 64]atomic.Uint64 // a bit for each partition, changed under its lock
	// reservations counts the deferred tallies that open or withdraw a reservation.
	reservations atomic.Int64
	// unrecorded has a hash of each of the latest reservations that found no room. The withdrawal of one is not
	// delivered, since the owner would close the reservation of its retry.
	unrecorded [1024]atomic.Uint64
}

// New returns an empty overlay over a store. memory is the bytes that are set aside for it; one percent of that is the
// reserve.
func New(base *bucket.Store, memory int64) *Overlay {
	o := &Overlay{OnDefer: func() {}, base: base, memory: memory, budget: limit.NewBudget(memory - memory/100)}
	shared := &sharedBudget{budget: o.budget}
	for i := range o.partitions {
		o.partitions[i].heap.Budget, o.partitions[i].memory = o.budget, shared
	}
	o.reserve.heap.Budget = limit.NewBudget(memory / 100)
	o.reserve.memory = &sharedBudget{budget: o.reserve.heap.Budget}
	return o
}

// UseFreeMemory lets the overlay go beyond its own memory, by up to half of what its store leaves free. It is called before
// the first use.
func (o *Overlay) UseFreeMemory() { o.base.Lend(o.budget) }

// capacity returns how many bytes the overlay could hold now.
func (o *Overlay) capacity() int64 { return o.budget.Used() + o.budget.Free() + o.memory/100 }

// Charge decides one charge on rights, and takes it if it fits and take is set. right is how much
// of the limit's Most the node holds. It does not allocate if the key has an entry.
//
// status.Degraded is [bucket.Closed] if the hits are refused only because right is 0, and
// [bucket.Memory] if the overlay is full and the rule's fail mode decided. Otherwise it is unset.
func (o *Overlay) Charge(status *bucket.Status, now int64, c *bucket.Charge, right int64, take bool) {
	o.decide(status, question{Charge: c, now: limit.Clamp(now), right: right, take: take && c.Hits > 0})
}

// Peek is Charge without taking. It changes no entry, unless the charge has Converts.
func (o *Overlay) Peek(status *bucket.Status, now int64, c *bucket.Charge, right int64) {
	o.decide(status, question{Charge: c, now: limit.Clamp(now), right: right, peek: !c.Converts})
}

func (o *Overlay) decide(status *bucket.Status, q question) {
	c := q.Charge
	if c.Intent == bucket.Ask {
		q.asked = c.Hits
	}
	q.generation = o.base.Base(&q.base, q.now, c, q.asked)
	place := c.Hash.Partition()
	p := &o.partitions[place]
	p.mu.Lock()
	e, ok := p.charge(status, o.base, c.Bucket(), &q)
	if e != nil && !e.unsent {
		e.unsent, e.opened, e.hold, p.unsent = true, q.now, 0, append(p.unsent, e)
		o.unsent[place/64].Or(1 << (place % 64))
	}
	p.mu.Unlock()
	switch {
	case !ok:
		o.full(status, &q)
	case !status.Allowed && q.base.Allowed && q.right == 0:
		status.Degraded = bucket.Closed
	}
	if c.Intent != bucket.Ask {
		status.Allowed, status.RetryAfter = true, 0
	}
	status.Round(0)
}

// full decides hits that fit, and that memory has no room for, by their rule's fail mode.
func (o *Overlay) full(status *bucket.Status, q *question) {
	ok := false
	switch q.Rule.FailMode {
	case bucket.FailOpen:
		*status, ok = q.base, true
	case bucket.FailClosed:
	default:
		q.generation = 0
		o.reserve.mu.Lock()
		_, ok = o.reserve.charge(status, o.base, q.Rule.Reserve(), q)
		o.reserve.mu.Unlock()
	}
	if !ok {
		*status = bucket.Status{Limit: q.base.Limit, RetryAfter: limit.NoRightRetry}
	}
	status.Degraded, status.Receipt = bucket.Memory, 0
}

// Hits that another node asked for stay open for holdTime, so that its cancel finds them: TCP needs 1.4 s for
// a packet that it loses three times. Further hits extend that to maxHold at most.
const (
	holdTime = 1500 * time.Millisecond
	maxHold  = 2 * holdTime
)

// Hold says that the hits which Charge has just taken may be cancelled. See [Overlay.CloseDue].
func (o *Overlay) Hold(now int64, c *bucket.Charge) {
	p := &o.partitions[c.Hash.Partition()]
	p.mu.Lock()
	defer p.mu.Unlock()
	if e := p.byName[c.Bucket()]; e != nil {
		e.hold = min(time.Duration(limit.Clamp(now)-e.opened)+holdTime, maxHold)
	}
}

// Refund gives back what Charge took, named by its receipt. It reports false if the hits were closed
// meanwhile: the owner counts them then, and they stay spent of the node's rights.
func (o *Overlay) Refund(now int64, c *bucket.Charge, receipt bucket.Receipt) bool {
	p := &o.partitions[c.Hash.Partition()]
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.byName[c.Bucket()]
	return e != nil && e.rule.Limit.RefundShare(&e.share, &limit.Place{Heap: &p.heap}, limit.Clamp(now), c.Hits, receipt)
}

// RefundCounted is Refund for hits that were closed, at a node that is their full owner by now. It takes
// them out of the store, and reports whether that had them.
func (o *Overlay) RefundCounted(now int64, c *bucket.Charge, receipt bucket.Receipt) bool {
	p := &o.partitions[c.Hash.Partition()]
	p.mu.Lock()
	e := p.byName[c.Bucket()]
	known := e != nil && !e.wasReset
	if known && e.rule.Limit.Algorithm != bucket.Concurrency {
		receipt = e.generation.Stamp(e.rule.Limit.CountedReceipt(&e.share, c.Hits, receipt))
	}
	p.mu.Unlock()
	if !known {
		return false
	}
	unbooked := *c
	unbooked.Day, unbooked.Extra = 0, nil // the caller defers that
	back, _ := o.base.Refund(now, &unbooked, receipt)
	return back
}

// Release frees permits that Charge gave, and returns how many. It returns 0 for permits that were
// closed, which the owner must free too. Of the rule of c only Hash is read. It renews as [bucket.Store.Release] does.
func (o *Overlay) Release(now int64, c *bucket.Charge, receipt bucket.Receipt) int64 {
	p := &o.partitions[c.Hash.Partition()]
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.byName[c.Bucket()]
	if e == nil {
		return 0
	}
	if c.Intent == bucket.Renew {
		return e.rule.Limit.RenewShare(&e.share, &p.heap.Arena, limit.Clamp(now), receipt).Microseconds()
	}
	return e.rule.Limit.ReleaseShare(&e.share, &p.heap.Arena, limit.Clamp(now), receipt)
}

// Unsent returns the partitions that have hits to close, in rising order.
func (o *Overlay) Unsent() iter.Seq[int] {
	return func(yield func(int) bool) {
		for word := range o.unsent {
			for left := o.unsent[word].Load(); left != 0; left &= left - 1 {
				if !yield(64*word + bits.TrailingZeros64(left)) {
					return
				}
			}
		}
	}
}

// Close returns at most MaxTallies tallies, and no further one once they have closeCells cells.
const (
	MaxTallies = 256
	closeCells = 2048
)

// Close returns hits of a partition that no earlier call has returned; nil if there are none. The
// hits still count against the node's rights.
func (o *Overlay) Close(now int64, partition int) []bucket.Tally {
	return o.close(limit.Clamp(now), partition, false)
}

// CloseDue is Close without the buckets that are on [Overlay.Hold].
func (o *Overlay) CloseDue(now int64, partition int) []bucket.Tally {
	return o.close(limit.Clamp(now), partition, true)
}

func (o *Overlay) close(now int64, partition int, onlyDue bool) (tallies []bucket.Tally) {
	p := &o.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	seen, kept := 0, 0
	for cells := 0; seen < len(p.unsent) && len(tallies) < MaxTallies && cells < closeCells; seen++ {
		e := p.unsent[seen]
		if onlyDue && time.Duration(max(now-e.opened, 0)) < e.hold {
			p.unsent[kept] = e
			kept++
			continue
		}
		e.unsent = false
		if t := e.rule.Limit.Close(&e.share, &p.heap.Arena, now); len(t.Cells) > 0 {
			tallies = append(tallies, bucket.Tally{Hash: e.name.Xor(e.rule.Hash), Rule: e.rule, Base: e.generation, Tally: t})
			cells += len(t.Cells)
		}
	}
	copy(p.unsent[seen-kept:], p.unsent[:kept])
	p.unsent = p.unsent[seen-kept:]
	tallies = o.closeDeferred(p, tallies)
	if len(p.unsent)+len(p.deferred) == 0 {
		p.unsent = nil
		o.unsent[partition/64].And(^uint64(1 << (partition % 64)))
	}
	return tallies
}

// idleAfter is how long no charge must have come to an entry before its outage counts as over.
const idleAfter = 10 * time.Minute

// Sweep frees the entries of a partition that count nothing any more. If more than a quarter of its own memory
// is in use, it frees idle entries whose hits were closed too: else one outage would fill the overlay for
// as long as its windows last. It always frees those of balances, or they would count against every later outage.
func (o *Overlay) Sweep(now int64, partition int) {
	now = limit.Clamp(now)
	idle := now - int64(idleAfter)
	if partition == 0 {
		o.reserve.sweep(now, idle, true)
	}
	if used := o.budget.Used(); used > 0 {
		o.partitions[partition].sweep(now, idle, used > o.memory/4)
	}
}

// Usage is how much an Overlay holds.
type Usage struct {
	Buckets int64 // that count against the node's rights
	Unsent  int64 // of these, with hits that are not closed
	Bytes   int64 // without those that it has borrowed, which the store counts
}

// Usage returns how much the overlay holds now.
func (o *Overlay) Usage() Usage {
	u := Usage{Bytes: o.budget.Used() - o.budget.Borrowed() + o.reserve.heap.Budget.Used()}
	for i := range o.partitions {
		p := &o.partitions[i]
		p.mu.Lock()
		u.Buckets += int64(len(p.entries))
		u.Unsent += int64(len(p.unsent) + len(p.deferred))
		p.mu.Unlock()
	}
	return u
}

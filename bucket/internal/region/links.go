// Package region lets the hits of other clusters count in the buckets of global rules: see docs/adr/0061. Windows and logs
// keep the state of each region apart, and are decided by the sum. Token and leaky buckets hold the hits of all regions,
// which send each other totals.
//
// An [Exchange] belongs to a store, is safe for concurrent use, and takes the locks that it needs. Its times are the
// caller's. [Links] is the part of one partition, which the code that decides a limit calls. That caller holds the lock of
// the partition's table, and its times are the partition's own. The package does no I/O.
package region

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
)

// A RegionID stands for another cluster, whose hits count in the buckets of global rules.
type RegionID uint64 //nolint:revive // package bucket has an alias of this name

// Of returns the id of a region's name.
func Of(name string) RegionID { return RegionID(xxh3.HashString(name)) }

// An Exchange is what a store shares with other regions.
type Exchange struct {
	rules *rules.Registry
	// links has the part of each partition, by its number.
	links  []*Links
	others atomic.Pointer[regions]
	reader updateReader
}

// regions is what [Exchange.Set] was told. It is immutable.
type regions struct {
	ids   []RegionID
	rules map[rules.Hash]*rules.Rule
	// epoch rises when all buckets must be exchanged again.
	epoch int
	// totals is set if one of the rules is a token or leaky bucket.
	totals bool
}

// NewExchange returns the exchange of a store that numbers its rules in a registry. It knows no other region.
func NewExchange(registry *rules.Registry) *Exchange {
	x := &Exchange{rules: registry}
	x.others.Store(new(regions))
	x.reader.reader.Stored = true
	return x
}

// Set names the other regions, and the global rules in force by their hashes. Calls must not overlap.
func (x *Exchange) Set(others []RegionID, global map[rules.Hash]*rules.Rule) {
	was := x.others.Load()
	next := &regions{others, global, was.epoch, false}
	for _, rule := range global {
		next.totals = next.totals || rule.Limit.Drains()
	}
	sameCounts := func(a, b *rules.Rule) bool { return a.AfreshSince == b.AfreshSince }
	if !slices.Equal(was.ids, others) || !maps.EqualFunc(was.rules, global, sameCounts) {
		next.epoch++
	}
	x.others.Store(next)
	for _, id := range was.ids {
		if slices.Contains(others, id) {
			continue
		}
		for _, p := range x.links {
			p.table.Lock()
			if p.table.State() == slots.Serving {
				p.dropForeign(id)
			}
			p.Unlink()
			p.table.Unlock()
		}
	}
}

// Links is where a partition stands in its exchange with the other regions. It is neither copied nor stored: a
// partition without links sends and receives all its buckets again.
type Links struct {
	table    *slots.Table
	exchange *Exchange
	epoch    int
	// each has a link for each of the regions of that epoch, in their order. It is nil if there are no links.
	each []link
	// fresh has the buckets that changed last, each once, which the links have yet to learn of. It lies in the partition,
	// which saves a charge the cache misses of all links.
	fresh [7]rules.Hash
	// freshNames is how many names fresh has.
	freshNames int
}

// Init prepares zero Links for a table. Partitions are prepared in the order of their numbers. The reserve exchanges
// nothing.
func (p *Links) Init(t *slots.Table, x *Exchange) {
	p.table, p.exchange = t, x
	if !t.IsReserve() {
		x.links = append(x.links, p)
	}
}

// A link is the exchange of one partition with one region.
type link struct {
	sending bool
	// unsent has the buckets that have changed. Some may stand twice.
	unsent []rules.Hash
	// sentAll is when unsent was last emptied. It is 0 until the first pass over all buckets has ended.
	sentAll int64

	// series numbers the stream of updates that the partition accepts. It is 0 if a new one must begin.
	series uint32
	// next is the number of the update that the partition expects.
	next uint64
	// whole is set once the series has brought all buckets.
	whole bool
	// lacking is when a state of the series first found no memory, or 0.
	lacking int64
	// current is the time up to which the region's hits are known, or at which the link was made.
	current int64
	// wholeSince is when whole was last set.
	wholeSince int64

	// lost is when the region has lost counts, by the series that it sends, or 0.
	lost int64
	// takesBack is set once a series of the region has said whether it has lost counts.
	takesBack bool
	// owed has the buckets that are to be sent back to the region.
	owed []rules.Hash
	// backlogsAt is when the backlogs are sent next, and backlogRounds is how often they are still to be sent.
	backlogsAt    int64
	backlogRounds int
}

// link returns the link to one of some regions. It returns nil if the partition does not serve, or if the region is
// unknown.
func (p *Links) link(r *regions, to RegionID, now int64) *link {
	i := slices.Index(r.ids, to)
	if i < 0 || p.table.State() != slots.Serving {
		return nil
	}
	if p.each == nil || p.epoch != r.epoch {
		p.epoch, p.each = r.epoch, slices.Repeat([]link{{current: now}}, len(r.ids))
		p.table.Watch(p)
	}
	return &p.each[i]
}

// Unlink makes the partition send and receive all its buckets again.
func (p *Links) Unlink() {
	p.each = nil
	p.table.Watch(nil)
}

// Touch adds to some touches what a charge of a global rule uses besides its bucket. It needs no lock.
func (p *Links) Touch(ts *slots.Touches, bucket rules.Hash, rule *rules.Rule) {
	if rule.Limit.Drains() {
		own := record.OwnOf(p.table, bucket, 0)
		ts.Add(p.table, own.Slot())
		return
	}
	for _, id := range p.exchange.others.Load().ids {
		foreign := record.ForeignOf(p.table, bucket, uint64(id))
		ts.Add(p.table, foreign.Slot())
	}
}

// Reset does what the reset of a global bucket needs besides emptying it. A region in reach resets its own part,
// and sends that. The part of a silent region is dropped until that region is back.
func (p *Links) Reset(bucket rules.Hash, now int64) {
	for place := range uint64(record.OwnPlaces) {
		own := record.OwnOf(p.table, bucket, place)
		own.End(now) // so that no region learns of its hits any more
	}
	p.markUnsent(bucket) // the others may know hits that this region has lost
	r := p.exchange.others.Load()
	for _, id := range r.ids {
		l := p.link(r, id, now)
		foreign := record.ForeignOf(p.table, bucket, uint64(id))
		if foreign.Held() {
			foreign.Empty()
		}
		if !l.whole || now-l.current > int64(2*Beat) {
			foreign.Empty()
			l.series = 0
		}
	}
}

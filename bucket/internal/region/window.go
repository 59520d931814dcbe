package region

import (
	"sync"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// The bucket of a global window or log holds the hits of its own region. The state of each other region lies in a
// [record.Foreign] of the same partition, and a charge is decided by the sum.

var sums = sync.Pool{New: func() any { return new(limit.Sum) }}

// Own is the hits that this region counts in a bucket.
type Own struct {
	Limit *limit.Limit
	State limit.State
	Arena *limit.Arena
}

// Sum sets what the hits of all regions together say to n more, and changes no bucket. It reports false if no other
// region has hits.
func (p *Links) Sum(all *limit.Status, bucket rules.Hash, own Own, now, n int64, take bool) (some bool) {
	var sum *limit.Sum
	for _, id := range p.exchange.others.Load().ids {
		foreign := record.ForeignOf(p.table, bucket, uint64(id))
		s, rule := foreign.Read()
		if rule == nil {
			continue
		}
		if sum == nil {
			sum = sums.Get().(*limit.Sum)
			sum.Begin(own.Limit, now)
			sum.Add(own.Limit, &own.State, own.Arena, now)
		}
		sum.Add(&rule.Limit, &s.State, &p.table.Heap().Arena, s.Last)
	}
	if sum == nil {
		return false
	}
	sum.Step(all, n, take)
	sums.Put(sum)
	return true
}

// WindowHits returns what the other regions count in the fixed window of a bucket that ends at a time.
func (p *Links) WindowHits(bucket rules.Hash, ends int64) (sum int64) {
	for _, id := range p.exchange.others.Load().ids {
		foreign := record.ForeignOf(p.table, bucket, uint64(id))
		s, _ := foreign.Read()
		if hits, end := s.Window(); end == ends {
			sum += min(hits, limit.MaxBalance)
		}
	}
	return sum
}

// Joined reports whether there are other regions.
func (p *Links) Joined() bool { return len(p.exchange.others.Load().ids) > 0 }

// dropForeign empties the states of a region.
func (p *Links) dropForeign(of RegionID) {
	for foreign := range record.AllForeign(p.table, uint64(of)) {
		foreign.Empty()
	}
}

// dropOmitted deals with the states that the first pass of a region's series has not brought. Those that the region has not
// lost were reset or refunded while no update came, unless it says that it is cold.
func (p *Links) dropOmitted(l *link, from RegionID, u *Update, now int64) {
	for foreign, series := range record.AllForeign(p.table, uint64(from)) {
		if series == u.Series {
			continue
		}
		held := p.holdOn(l, &foreign, 0, now)
		if !held && u.Flags&UpdateCold == 0 {
			foreign.Empty()
		}
	}
}

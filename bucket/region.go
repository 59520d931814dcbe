package bucket

import (
	"maps"
	"slices"

	"github.com/zeebo/xxh3"
)

// A RegionID stands for another cluster, whose hits count in the buckets of global rules.
type RegionID uint64

// RegionOf returns the id of a region's name.
func RegionOf(name string) RegionID { return RegionID(xxh3.HashString(name)) }

// regions is what [Store.SetRegions] was told. It is immutable.
type regions struct {
	others []RegionID
	rules  map[Hash]*Rule
	epoch  int // rises when all buckets must be exchanged again
}

// SetRegions names the other regions, and the global rules in force by their hashes. The store accepts states of these
// rules only. The windows and logs of a region that is no longer named are dropped. Calls must not overlap, and the
// caller must not change the arguments afterwards.
func (s *Store) SetRegions(others []RegionID, rules map[Hash]*Rule) {
	was := s.commons.regions.Load()
	next := &regions{others, rules, was.epoch}
	sameCounts := func(a, b *Rule) bool { return a.AfreshSince == b.AfreshSince }
	if !slices.Equal(was.others, others) || !maps.EqualFunc(was.rules, rules, sameCounts) {
		next.epoch++
	}
	s.commons.regions.Store(next)
	for _, id := range was.others {
		for i := 0; i < Partitions && !slices.Contains(others, id); i++ {
			p := &s.partitions[i]
			p.mu.Lock()
			if p.state == Serving {
				p.dropForeign(id, 0)
			}
			p.unlink()
			p.mu.Unlock()
		}
	}
}

// links is where a partition stands in its exchange with the other regions. It is neither copied nor stored: a
// partition that lacks it sends and receives all its buckets again.
type links struct {
	epoch int
	each  []link // in the order of regions.others
}

// A link is the exchange of one partition with one region.
type link struct {
	sending bool
	unsent  []Hash // are the buckets that have changed; some may stand twice
	sentAll int64  // is when unsent was last emptied; 0 = the first pass over all buckets has not ended

	series  uint32 // is that of the updates which the partition accepts; 0 = one must begin
	next    uint64 // is the number of the update that it expects
	whole   bool   // the series has brought all buckets
	lacking int64  // is when a state of the series first found no memory; 0 = none did
	current int64  // is the time up to which the region's hits are known, or at which the link was made
}

// link returns the link of a partition to a region. It returns nil if the partition does not serve, or if the region is
// unknown.
func (r *regions) link(p *partition, to RegionID, now int64) *link {
	i := slices.Index(r.others, to)
	if i < 0 || p.state != Serving {
		return nil
	}
	if p.links == nil || p.links.epoch != r.epoch {
		p.links, p.shares = &links{r.epoch, slices.Repeat([]link{{current: now}}, len(r.others))}, true
	}
	return &p.links.each[i]
}

// unlink makes the partition send and receive all its buckets again.
func (p *partition) unlink() { p.links, p.shares = nil, false }

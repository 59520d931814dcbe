package turns

import (
	"cmp"
	"slices"
	"sort"

	"github.com/weir-io/weir/bucket/internal/rules"
)

// maxStretches bounds the free stretches of a partition, which take 32 bytes each.
const maxStretches = 1024

// A stretch is a part of a bucket's backlog, from one time up to another.
type stretch struct {
	bucket   rules.Hash
	from, to int64
}

// stretches are in the order of their buckets, and then of their times. Those of one bucket do not touch each other.
type stretches []stretch

// search returns the place of the first stretch of a bucket that ends at or after a time, or where it would be.
func (all stretches) search(bucket rules.Hash, at int64) int {
	return sort.Search(len(all), func(i int) bool {
		s := &all[i]
		return cmp.Or(cmp.Compare(s.bucket.Hi, bucket.Hi), cmp.Compare(s.bucket.Lo, bucket.Lo), cmp.Compare(s.to, at)) >= 0
	})
}

// has reports whether there is a stretch of a bucket at a place.
func (all stretches) has(place int, bucket rules.Hash) bool {
	return place < len(all) && all[place].bucket == bucket
}

// join removes the stretches that touch s, and returns their union with s.
func (all *stretches) join(s stretch) stretch {
	first := all.search(s.bucket, s.from)
	end := first
	for ; all.has(end, s.bucket) && (*all)[end].from <= s.to; end++ {
		s.from = min(s.from, (*all)[end].from)
		s.to = max(s.to, (*all)[end].to)
	}
	*all = slices.Delete(*all, first, end)
	return s
}

// insert adds a stretch that touches no other, unless it is empty or the table is full.
func (all *stretches) insert(s stretch, now int64) {
	if len(*all) == maxStretches {
		*all = slices.DeleteFunc(*all, func(old stretch) bool { return old.to <= now })
	}
	if s.from < s.to && len(*all) < maxStretches {
		*all = slices.Insert(*all, all.search(s.bucket, s.from), s)
	}
}

// dropFrom removes the stretches of a bucket that end at or after a time.
func (all *stretches) dropFrom(bucket rules.Hash, at int64) {
	first := all.search(bucket, at)
	end := first
	for all.has(end, bucket) {
		end++
	}
	*all = slices.Delete(*all, first, end)
	if len(*all) == 0 {
		*all = nil
	}
}

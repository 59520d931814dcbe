package recall

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/ring"
)

// A Stamp identifies a copy of a partition, and says how new it is.
type Stamp struct {
	Partition int
	Since     ring.Epoch    // at which the owner whose counts it has became the owner
	AsOf      int64         // it has all that this owner admitted before, in nanoseconds since the Unix epoch
	Header    bucket.Header // of the partition, without its Time
	Size      int           // of the buckets, in bytes
}

// A Copy is all buckets of a partition at some time.
type Copy struct {
	Stamp
	Buckets []byte // as [bucket.Store.Import] reads them; never changed
}

// NewCopy returns the copy that has these buckets.
func NewCopy(s Stamp, buckets []byte) Copy {
	s.Header.Time, s.Size = 0, len(buckets)
	return Copy{Stamp: s, Buckets: buckets}
}

// cold reports whether a partition has lost counts that it has not got back.
func cold(h bucket.Header) bool { return h.ColdSince != 0 && !h.Replayed }

// needed returns those copies of one partition that are worth a replay: the newest one and, if that was cold
// itself, the one that has the counts from before the loss. It sorts its argument. Of equal ones the first counts.
func needed[T any](copies []T, stamp func(T) Stamp) []T {
	if len(copies) < 2 {
		return copies
	}
	slices.SortStableFunc(copies, func(a, b T) int {
		return cmp.Or(cmp.Compare(stamp(b).Since, stamp(a).Since), cmp.Compare(stamp(b).AsOf, stamp(a).AsOf))
	})
	base := 0
	for i := range copies {
		newer, older := stamp(copies[base]), stamp(copies[i])
		if cold(newer.Header) && older.Since < newer.Since && older.Header.ColdSince != newer.Header.ColdSince {
			base = i
		}
	}
	if base == 0 {
		return []T{copies[0]}
	}
	return []T{copies[0], copies[base]}
}

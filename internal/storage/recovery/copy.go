package recovery

import (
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
	// Outdated says that the partition has gone on since, so the copy lacks more than its owner's last moment.
	Outdated bool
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

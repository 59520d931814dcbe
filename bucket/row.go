package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// A PartitionState says what a store does with the buckets of one partition.
type PartitionState uint8

// The states. A new store serves all partitions.
const (
	Serving PartitionState = iota // charges decide and change buckets
	Cut                           // stopped for good, to be handed over: nothing changes
	Frozen                        // stopped for a while: nothing changes
	Shadow                        // a copy that only Import writes
)

var partitionStateNames = [...]string{"serving", "cut", "frozen", "shadow"}

// String returns the state's name, as "serving".
func (s PartitionState) String() string { return partitionStateNames[s] }

// SetState changes what the store does with a partition. A charge that runs meanwhile is
// either finished before the change or refused after it.
func (s *Store) SetState(partition int, to PartitionState) {
	p := &s.partitions[partition]
	p.mu.Lock()
	p.changeBooks(to)
	if to != p.state {
		p.unlink()
	}
	p.state = to
	p.repool()
	p.mu.Unlock()
}

// State returns what the store does with a partition.
func (s *Store) State(partition int) PartitionState {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state
}

// A row is what a partition keeps beside its buckets. Times are the partition's own.
type row struct {
	begin    int64 // no new bucket begins before
	cold     int64 // keys may have been lost then; 0 = none was
	replayed bool  // a cold copy gave them back
	gap      int64 // see Header.Gap
	offset   int64 // the partition's time minus the caller's, at offsetAt
	offsetAt int64 // by the caller's clock
}

// A Header is what must be known of a partition before its buckets mean anything
// elsewhere. Its times are the partition's own.
type Header struct {
	Time      int64 // when the header was read
	ColdSince int64 // when keys may have been lost; 0 = none was
	Replayed  bool  // a cold copy gave them back: see Replay
	// Gap is, if Replayed, when keys were lost that the copy lacked too. Otherwise it is the time of the copy that
	// the counts provisionally rest on. It is 0 if there is no such loss or copy.
	Gap int64
}

// Lost returns when the partition last lost keys that no copy gave back, 0 if it never did.
func (h Header) Lost() int64 {
	if h.Replayed {
		return h.Gap
	}
	return h.ColdSince
}

// Header returns the header of a partition at now.
func (s *Store) Header(now int64, partition int) Header {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	return Header{Time: max(p.time(limit.Clamp(now)), p.row.begin), ColdSince: p.row.cold, Replayed: p.row.replayed, Gap: p.row.gap}
}

// SetHeader gives a partition the header that another store had. A receiver sets it
// before it imports buckets, and again when the partition is handed over: buckets that
// were forgotten before Time must not begin anew before it.
//
// ColdSince is also how a store is told that keys were lost, as after a crash: until that
// has no effect any more, an unknown key starts as its rule's ColdStart says, as if it had
// been charged then.
func (s *Store) SetHeader(partition int, h Header) {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.row.cold != 0 && limit.Clamp(h.ColdSince) > p.row.cold {
		p.pinAll()
	}
	p.row.begin, p.row.cold, p.row.replayed = max(p.row.begin, limit.Clamp(h.Time)), limit.Clamp(h.ColdSince), h.Replayed
	p.setGap(limit.Clamp(h.Gap))
}

// slew is how many nanoseconds pass until an offset has shrunk by one: 500 ppm.
const slew = 2000

// SetOffset makes the partition's time the caller's plus offset. The offset shrinks by
// half a millisecond a second, so the partition's time never stands still.
func (s *Store) SetOffset(now int64, partition int, offset time.Duration) {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	p.row.offset, p.row.offsetAt, p.shifted = int64(offset), limit.Clamp(now), offset != 0
}

// Offset returns what is left at now of the offset of a partition's time.
func (s *Store) Offset(now int64, partition int) time.Duration {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Duration(p.row.offsetNow(limit.Clamp(now)))
}

// time returns the partition's time when the caller's clock shows now.
func (p *partition) time(now int64) int64 {
	if !p.shifted {
		return now
	}
	return limit.Clamp(now + p.row.offsetNow(now))
}

func (r *row) offsetNow(now int64) int64 {
	shrunk := max(now-r.offsetAt, 0) / slew
	if r.offset < 0 {
		return min(r.offset+shrunk, 0)
	}
	return max(r.offset-shrunk, 0)
}

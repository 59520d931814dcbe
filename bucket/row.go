package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// A PartitionState says what a store does with the buckets of one partition.
type PartitionState = slots.PartitionState

// The states. A new store serves all partitions.
const (
	Serving = slots.Serving // charges decide and change buckets
	Cut     = slots.Cut     // stopped for good, to be handed over: nothing changes
	Frozen  = slots.Frozen  // stopped for a while: nothing changes
	Shadow  = slots.Shadow  // a copy that only Import writes
)

// SetState changes what the store does with a partition. A charge that runs meanwhile is
// either finished before the change or refused after it.
func (s *Store) SetState(partition int, to PartitionState) {
	p := s.locked(partition)
	defer p.Unlock()
	if to == Cut { // only then does the next owner get every change
		p.books.HandOver()
	}
	if to == Shadow {
		p.remembersSince = 0
	}
	if to != p.State() {
		p.books.Leave()
		p.links.Unlink()
		p.turns.Clear()
	}
	p.SetState(to)
}

// State returns what the store does with a partition.
func (s *Store) State(partition int) PartitionState {
	p := s.locked(partition)
	defer p.Unlock()
	return p.State()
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
	cold := h.cold()
	return cold.Lost()
}

func (h Header) cold() rules.Cold {
	return rules.Cold{Since: h.ColdSince, Replayed: h.Replayed, Gap: h.Gap}
}

// Header returns the header of a partition at now.
func (s *Store) Header(now int64, partition int) Header {
	p := s.locked(partition)
	defer p.Unlock()
	c := p.Cold()
	return Header{Time: max(p.Time(limit.Clamp(now)), p.Earliest()), ColdSince: c.Since, Replayed: c.Replayed, Gap: c.Gap}
}

// SetHeader gives a partition the header that another store had. A receiver sets it
// before it imports buckets, and again when the partition is handed over: buckets that
// were forgotten before Time must not begin anew before it.
//
// ColdSince is also how a store is told that keys were lost, as after a crash: until that
// has no effect any more, an unknown key starts as its rule's ColdStart says, as if it had
// been charged then.
func (s *Store) SetHeader(partition int, h Header) {
	p := s.locked(partition)
	defer p.Unlock()
	h.ColdSince, h.Gap = limit.Clamp(h.ColdSince), limit.Clamp(h.Gap)
	p.SetCold(h.cold())
	p.RaiseEarliest(limit.Clamp(h.Time))
}

// SetOffset makes the partition's time the caller's plus offset. The offset shrinks by
// half a millisecond a second, so the partition's time never stands still.
func (s *Store) SetOffset(now int64, partition int, offset time.Duration) {
	p := s.locked(partition)
	defer p.Unlock()
	p.SetOffset(now, int64(offset))
}

// Offset returns what is left at now of the offset of a partition's time.
func (s *Store) Offset(now int64, partition int) time.Duration {
	p := s.locked(partition)
	defer p.Unlock()
	return time.Duration(p.Offset(limit.Clamp(now)))
}

package heal

import (
	"cmp"
	"iter"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/billing/losscause"
	"github.com/weir-io/weir/ring"
)

// due yields the partitions that have hits to close, or inherited chunks, in rising order.
func (m *Machine) due() iter.Seq[int] {
	if m.inherited == nil {
		return m.overlay.Unsent()
	}
	var unsent ring.Set
	for p := range m.overlay.Unsent() {
		unsent.Add(p)
	}
	return func(yield func(int) bool) {
		for p := range ring.Partitions {
			if (unsent.Has(p) || len(m.inherited[p]) > 0) && !yield(p) {
				return
			}
		}
	}
}

// nextInherited removes and returns the next inherited chunk of a partition, or nil if there is none.
func (m *Machine) nextInherited(partition int) *bucket.Chunk {
	chunks := m.inherited[partition]
	if len(chunks) == 0 {
		return nil
	}
	m.inherited[partition] = chunks[1:]
	if len(chunks) == 1 {
		delete(m.inherited, partition)
	}
	if len(m.inherited) == 0 {
		m.inherited = nil
	}
	m.budget -= len(chunks[0].Tallies)
	return chunks[0]
}

// Idle reports whether owners have acknowledged all hits. It is much cheaper than Unsent.
func (m *Machine) Idle() bool {
	for range m.overlay.Unsent() {
		return false
	}
	return len(m.open) == 0 && m.inherited == nil
}

// Bequeath returns all hits that no owner has acknowledged, for the next process of the node. No step may follow. The
// chunks keep their sender and their numbers, so an owner that has counted one does not count it again.
func (m *Machine) Bequeath(now event.Time, self event.Process) (chunks []*bucket.Chunk) {
	for _, c := range m.open {
		chunks = append(chunks, c.chunk)
	}
	m.open = nil
	for p := range m.due() {
		for {
			m.budget = stepTallies
			c := m.close(now, p, true)
			if c == nil {
				break
			}
			chunks = append(chunks, c)
		}
	}
	for _, c := range chunks {
		c.Sender = cmp.Or(c.Sender, self.String())
	}
	return chunks
}

// Inherit takes what [Machine.Bequeath] has returned to an earlier process, before the first step. If lostSince is not 0,
// that process has crashed with hits from that time on, and all owners are told so.
func (m *Machine) Inherit(chunks []*bucket.Chunk, lostSince int64) {
	for _, c := range chunks {
		m.inherit(c)
	}
	if lostSince != 0 {
		m.InheritLoss(bucket.Loss{From: lostSince, Cause: losscause.Crash})
	}
}

// InheritLoss tells all owners of hits that an earlier process may have lost. The loss has no end if it may have lasted
// until now. It is called after Inherit, and before the first step.
func (m *Machine) InheritLoss(loss bucket.Loss) {
	none := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.TokenBucket, Period: time.Second}}
	lost := &bucket.Deferred{LostSince: loss.From, LostUntil: loss.To, LostCause: loss.Cause}
	for p := range ring.Partitions {
		tally := bucket.Tally{Hash: bucket.Hash{Lo: uint64(p)}, Rule: none, Deferred: lost}
		m.inherit(&bucket.Chunk{Partition: p, Number: m.number + 1, Tallies: []bucket.Tally{tally}})
	}
}

func (m *Machine) inherit(c *bucket.Chunk) {
	if m.inherited == nil {
		m.inherited = map[int][]*bucket.Chunk{}
	}
	m.inherited[c.Partition] = append(m.inherited[c.Partition], c)
	m.number = max(m.number, c.Number) // an owner of release v0.4.0 takes all chunks for this process's
}

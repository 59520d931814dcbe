package sim

import (
	"errors"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/ring"
)

// A store wraps a store of buckets and tells the world which partitions it serves.
type store struct {
	*bucket.Store
	node    *node
	serving ring.Set
	changes int   // calls of Changes that gave something
	chunks  int64 // calls of Heal
	// read has the virtual time of the latest call of Changes; 0 = none since the partition's state or capture was set.
	read [ring.Partitions][bucket.Receivers]int64
}

func (s *store) broken() mutant { return s.node.w.cfg.Broken }

// SetState implements replication.Store.
func (s *store) SetState(p int, to bucket.PartitionState) {
	n := s.node
	if s.broken() == noCut && to == bucket.Cut {
		return
	}
	for s.broken() == overlayForgotten && n.routing.Overlay.Close(n.clock().Now, p) != nil {
		continue
	}
	s.Store.SetState(p, to)
	clear(s.read[p][:])
	switch s.serving.Remove(p); to {
	case bucket.Serving:
		s.serving.Add(p)
		n.w.ledger.takeOver(n, p)
	case bucket.Shadow:
		n.w.ledger.leave(n, p)
	}
}

// Heal implements heal.Store.
func (s *store) Heal(now int64, sender string, sent int64, c *bucket.Chunk) (dropped int, err error) {
	chunk := *c
	if s.chunks++; s.broken() == chunkCountedTwice {
		chunk.Number += s.chunks
	}
	for _, t := range c.Tallies {
		var status [1]bucket.Status
		charge := bucket.Charge{Hash: t.Hash, Rule: t.Rule, Intent: bucket.Return}
		s.Base(&status[0], now, &charge, 0)
		if charge.Hits = status[0].Limit - status[0].Remaining; charge.Hits > 0 {
			s.node.w.reach(healedBothSides)
		}
		// The wrong merges give back first what the sum has too much.
		if s.broken() == minMerge {
			charge.Hits = min(charge.Hits, t.Rule.Limit.Hits(&t.Cells[0]))
		}
		if s.broken() == minMerge || s.broken() == lastWriterMerge {
			s.Take(now, []bucket.Charge{charge}, status[:])
		}
	}
	return s.Store.Heal(now, sender, sent, &chunk)
}

// Capture implements replication.Store.
func (s *store) Capture(p, receiver int, on bool) {
	s.Store.Capture(p, receiver, on)
	s.read[p][receiver] = 0
	for more := on && s.broken() == idleKeysNotFilled; more; {
		_, more = s.Store.Changes(0, p, receiver, nil, 1<<20)
	}
}

// Changes implements replication.Store.
func (s *store) Changes(now int64, p, receiver int, dst []byte, most int) (out []byte, more bool) {
	s.node.watchPass(s.read[p][receiver])
	s.read[p][receiver] = s.node.w.now
	out, more = s.Store.Changes(now, p, receiver, dst, most)
	if len(out) > len(dst) {
		if s.changes++; s.broken() == lostUpdate && s.changes%20 == 0 {
			return dst, more
		}
	}
	return out, more
}

// Import implements replication.Store.
func (s *store) Import(p int, entries []byte) error {
	err := s.Store.Import(p, entries)
	if errors.Is(err, bucket.ErrNoRoom) {
		s.node.w.reach(replicaFull)
	}
	return err
}

// Digest implements replication.Store.
func (s *store) Digest(p int, rowTime int64) (buckets int, sum uint64) {
	if s.broken() == lostUpdate || s.broken() == idleKeysNotFilled || s.broken() == noCut {
		return 0, 0 // else the digest would catch these before a client does
	}
	return s.Store.Digest(p, rowTime)
}

// SetOffset implements replication.Store.
func (s *store) SetOffset(now int64, p int, offset time.Duration) {
	if s.node.w.cfg.Broken != rowTimeNotKept {
		s.Store.SetOffset(now, p, offset)
	}
}

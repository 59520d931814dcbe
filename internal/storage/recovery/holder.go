package recovery

import (
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// How long a copy is kept once the partition's owner has been heard.
const (
	// keepKnown follows the news that the owner has the counts. It has copied them to its replica and its disk by then.
	keepKnown = 30 * time.Second
	// keepOffered follows the first offer. An owner that is still cold then has no use or no room for the copy.
	keepOffered = time.Hour
)

// A spare is a copy that waits for the partition's owner.
type spare struct {
	Copy
	until int64 // monotonic time at which it is dropped; 0 = the owner has not been heard
}

// Keep holds a copy until the partition's owner has it or does not need it.
func (m *Machine) Keep(c Copy) {
	if c.Size <= MaxSize {
		m.spares[c.Partition] = needed(append(m.spares[c.Partition], &spare{Copy: c}))
	}
}

// needed returns those copies of one partition that are worth keeping: the newest one and, if that was cold
// itself, the one that has the counts from before the loss. It sorts its argument.
func needed(held []*spare) []*spare {
	slices.SortStableFunc(held, func(a, b *spare) int { return newer(a.Stamp, b.Stamp) })
	base := held[0]
	for _, older := range held {
		if base.continues(older.Stamp) {
			base = older
		}
	}
	return slices.Compact([]*spare{held[0], base})
}

// Await makes the machine answer nobody until [Machine.Loaded]: its data directory may have further copies.
func (m *Machine) Await() { m.loading = true }

// Loaded keeps the copies of the data directory.
func (m *Machine) Loaded(now event.Time, copies []Copy) {
	for _, c := range copies {
		m.Keep(c)
	}
	for _, r := range m.rows {
		r.began = now.Mono
	}
	m.loading, m.busy, m.loadedAt, m.restarted = false, len(m.rows) > 0, now.Mono, len(copies) > 0
}

// Spares returns the copies that are held.
func (m *Machine) Spares() (copies []Copy) {
	for _, held := range m.spares {
		for _, s := range held {
			copies = append(copies, s.Copy)
		}
	}
	return copies
}

// Asked takes an Ask and returns the answer, nil if there is nothing to say.
func (m *Machine) Asked(now event.Time, from event.Process, a *Ask) *Answer {
	if p := m.peer(from); p != nil {
		if p.loading {
			p.met = now.Mono
		}
		p.busy, p.loading, p.epoch, p.askedAt = a.Busy, a.Loading, a.Epoch, now.Mono
	}
	if m.loading {
		return nil
	}
	answer := Answer{Restored: m.opts.Restored}
	for p, held := range m.spares {
		if owner := m.table.Owner(p); owner == nil || !from.Is(owner) || m.table.Rows[p].Since > a.Epoch {
			continue
		}
		if !a.Cold.Has(p) {
			m.release(now, p)
			continue
		}
		answer.Rows.Add(p)
		for _, s := range held {
			if s.until == 0 {
				s.until = now.Mono + int64(keepOffered)
			}
			answer.Offers = append(answer.Offers, s.Stamp)
		}
	}
	if answer.Rows.Empty() {
		return nil
	}
	answer.Pieces = m.pieces(a.Fetch, maxSent)
	return &answer
}

// spare returns the buckets of a copy, or nil if it is not held.
func (m *Machine) spare(of Stamp) []byte {
	for _, s := range m.spares[of.Partition] {
		if s.Stamp == of {
			return s.Buckets
		}
	}
	return nil
}

// pieces returns the wanted parts of copies, with room bytes at most.
func (m *Machine) pieces(wanted []Piece, room int) (pieces []Piece) {
	for _, w := range wanted {
		buckets := m.spare(w.Of)
		if room == 0 || w.Offset >= len(buckets) {
			continue
		}
		rest := buckets[w.Offset:]
		w.Data = rest[:min(len(rest), room)]
		pieces, room = append(pieces, w), room-len(w.Data)
	}
	return pieces
}

// release lets the copies of a partition expire soon: it goes on without them.
func (m *Machine) release(now event.Time, partition int) {
	until := now.Mono + int64(keepKnown)
	for _, s := range m.spares[partition] {
		if s.Outdated = true; s.until == 0 || s.until > until {
			s.until = until
		}
	}
}

// orphaned reports whether a copy waits for a partition whose owner does not answer.
func (m *Machine) orphaned() bool {
	for p, held := range m.spares {
		if owner := m.table.Owner(p); len(held) > 0 && !held[0].Outdated && owner != nil && !m.self.Is(owner) &&
			!slices.ContainsFunc(m.alive, func(a event.Process) bool { return a.Is(owner) }) {
			return true
		}
	}
	return false
}

// expire drops the copies whose time is over. An owner of an earlier release never asks for one.
func (m *Machine) expire(now event.Time, alive []event.Process) {
	for p := range ring.Partitions {
		if len(m.spares[p]) == 0 {
			continue
		}
		if owner := m.table.Owner(p); owner != nil {
			if who := (event.Process{ID: owner.ID, Boot: owner.Boot}); m.peer(who) == nil && slices.Contains(alive, who) {
				m.release(now, p)
			}
		}
		m.spares[p] = slices.DeleteFunc(m.spares[p], func(s *spare) bool { return s.until != 0 && s.until <= now.Mono })
	}
}

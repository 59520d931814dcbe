package replication

import (
	"cmp"
	"iter"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// A Held says whose counts the store has of a row, and how new they are.
type Held struct {
	Partition int
	Since     ring.Epoch // at which that owner became the owner
	AsOf      int64      // the store has all that it admitted before this decision time
}

// Held reports whether the store has all buckets of a row, as its owner or as a filled copy.
func (m *Machine) Held(now event.Time, p int) (h Held, ok bool) {
	r := &m.rows[p]
	h = Held{Partition: p, Since: r.owner, AsOf: now.Now}
	switch {
	case r.role == owner:
		return h, true
	case r.role != shadow || !r.filled:
		return Held{}, false
	case r.stream != nil:
		h.AsOf -= now.Mono - r.stream.at
	default:
		h.AsOf -= now.Mono - r.keptAt
	}
	h.AsOf -= int64(m.t.Sync) // a flush has the changes of a little earlier
	return h, true
}

// Abandoned yields the rows whose counts this process would lose by applying a table, although the row's
// owner may not have them.
func (m *Machine) Abandoned(now event.Time, t *ring.Table) iter.Seq[Held] {
	return func(yield func(Held) bool) {
		place := t.Find(m.self.ID)
		silent := place < 0 || t.Members[place].State == ring.Silent
		for p := range m.rows {
			r, next := &m.rows[p], process(t, t.Rows[p].Owner)
			handed := r.role == owner && r.done && r.next == next
			if r.role == shadow && next == m.self || handed || r.owner == t.Rows[p].Since && !silent {
				continue
			}
			if h, ok := m.Held(now, p); ok && !yield(h) {
				return
			}
		}
	}
}

// handed reports whether a table that makes this process the owner of a row completes a hand-over. If the last owner
// is not the replica, its cut may have been taken back.
func (m *Machine) handed(t *ring.Table, p int) bool {
	r := &m.rows[p]
	return r.whole != 0 && process(t, t.Rows[p].Replica) == r.stream.from
}

// ownerLives reports whether the process from which a table takes a row was heard too recently to have crashed. The row
// is a filled copy.
func (m *Machine) ownerLives(now event.Time, t *ring.Table, p int) bool {
	in := cmp.Or(m.rows[p].stream, m.rows[p].heir)
	place := t.Find(in.from.ID)
	return place >= 0 && in.from.Is(&t.Members[place]) && now.Mono-in.alive < int64(m.t.Lease)
}

// Behind yields the rows that a table gives this process by force, and whose last owner may have admitted more than
// a moment's hits after the last flush. That is so if the flush is older than a fail-over takes: the link may have
// failed before the owner did. It is also so if the owner has outlived its lease, because its flushes may be as late as
// its renewals.
func (m *Machine) Behind(now event.Time, t *ring.Table) iter.Seq[Held] {
	return func(yield func(Held) bool) {
		for p := range m.rows {
			if m.rows[p].role != shadow || process(t, t.Rows[p].Owner) != m.self || m.handed(t, p) {
				continue
			}
			h, ok := m.Held(now, p)
			if ok && (!m.fresh(p) || m.ownerLives(now, t, p) || now.Now-h.AsOf > int64(m.t.Wait+2*m.t.Sync)) && !yield(h) {
				return
			}
		}
	}
}

package recovery

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/ring"
)

// newer orders the copies of one partition, the newest first, wherever they come from. The later owner wins, so
// clocks only decide between copies of one owner's counts.
func newer(a, b Stamp) int {
	outdated := func(s Stamp) int {
		if s.Outdated {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(b.Since, a.Since), outdated(a)-outdated(b), cmp.Compare(b.AsOf, a.AsOf))
}

// precedes reports whether a copy was made before the loss that a header names. A later copy has hits that the
// partition has too. It names the same loss, or is cold from a further one. The times of two losses are compared only
// in that case, because a clock may have been set back between them.
func (s Stamp) precedes(h bucket.Header) bool {
	return s.Header.ColdSince < h.ColdSince || s.Header.ColdSince > h.ColdSince && !cold(s.Header)
}

// continues reports whether a copy is cold, and an older one has counts from before its loss.
func (s Stamp) continues(older Stamp) bool {
	return cold(s.Header) && older.Since < s.Since && older.precedes(s.Header)
}

// A placement is the nodes that held a partition for a time.
type placement struct {
	since ring.Epoch // at which the owner became the owner
	nodes [2]string  // the ids of the owner and of the replica, if there was one
}

// maxPlacements is how many placements of a partition are remembered. A restart of all nodes makes about five.
const maxPlacements = 12

// remember records the placements that a table changes.
func (m *Machine) remember(before, t *ring.Table) {
	for p := range t.Rows {
		r, past := &t.Rows[p], m.placements[p]
		if r.Owner == ring.None || *r == before.Rows[p] {
			continue
		}
		next := placement{since: r.Since, nodes: [2]string{t.Members[r.Owner].ID}}
		if r.Replica != ring.None {
			next.nodes[1] = t.Members[r.Replica].ID
		}
		if len(past) == 0 || past[len(past)-1] != next {
			m.placements[p] = append(slices.Delete(past, 0, max(len(past)+1-maxPlacements, 0)), next)
		}
	}
}

// A standing says what is known about copies that are newer than a given one.
type standing struct {
	// current says that the copy lacks no more than a replica does after a crash of its owner.
	current bool
	// final says that everybody who may have a newer copy has answered.
	final bool
	// awaited has the ids of the absent nodes without which the copy is not current.
	awaited []string
}

// standingOf evaluates the newest copy of a row, which is the zero offer if there is none. The copy is current if, of
// every placement since it was made, one node has answered from the disk that it had then. A snapshot follows all
// owners, so it can answer for them.
func (m *Machine) standingOf(r *row, c *offer) standing {
	s := standing{current: true, final: !r.snapshotDue}
	reached := false // the placements go back to the copy
	for _, at := range slices.Backward(m.placements[r.partition]) {
		if at.since < c.Since {
			reached = true
			break
		}
		absent, witnessed := m.heardOf(r, at)
		s.final = s.final && len(absent) == 0
		// A lone absent owner is one that the first table after a total stop has named, before it was found dead. Had it
		// run, a member of its quorum would have become its replica.
		if !witnessed && (len(absent) > 0 && at.nodes[1] != "" || r.snapshotDue) {
			s.current, s.awaited = false, append(s.awaited, absent...)
		}
		if at.since == c.Since && c.from != nil && !c.from.restored && slices.Contains(at.nodes[:], c.from.process.ID) {
			reached = true
			break
		}
	}
	if !reached && (r.snapshotDue || !m.allAnswered.Has(r.partition)) {
		s.current, s.final, s.awaited = false, false, append(s.awaited, m.absent...)
	}
	s.current = (s.current || r.hasSnapshot) && !c.Outdated
	return s
}

// heardOf returns the nodes of a placement that have not answered for a row, and reports whether one has answered
// whose data directory was not restored. A live node of a release without copies counts as having answered.
func (m *Machine) heardOf(r *row, at placement) (absent []string, witnessed bool) {
	for _, id := range at.nodes {
		i := slices.IndexFunc(m.peers, func(p *peer) bool { return p.process.ID == id })
		switch {
		case i >= 0 && m.peers[i].rows.Has(r.partition):
			witnessed = witnessed || !m.peers[i].restored
		case i >= 0 || id != "" && !m.lives(id):
			absent = append(absent, id)
		}
	}
	return absent, witnessed
}

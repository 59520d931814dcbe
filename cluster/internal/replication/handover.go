package replication

import (
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// HandOver stops rows that the leader names and sends the last changes and a digest of each
// to its replica: rows whose replica is in sync, [event.MaxHandOver] at a time, more over a distance and fewer
// if they are large.
// The caller makes sure that this process has a lease that is young enough for the leader not to move
// the rows by force meanwhile.
func (m *Machine) HandOver(now event.Time, named []RowAt) []Send {
	free, buckets := m.t.AtOnce(event.MaxHandOver)-m.Stopped(), 0
	frames := make(map[*link][]Frame)
	for _, n := range named {
		if free <= 0 || buckets >= maxStopped {
			break
		}
		if n.Partition < 0 || n.Partition >= ring.Partitions || m.table.Rows[n.Partition].Epoch != n.Epoch {
			continue
		}
		r := &m.rows[n.Partition]
		if c := m.replica(n.Partition); r.role == owner && r.cut == 0 && c != nil && c.phase == inSync && len(c.link.open) < m.window() {
			last := m.stop(now, n.Partition, c)
			frames[c.link] = append(frames[c.link], last...)
			free, buckets = free-1, buckets+last[len(last)-1].Buckets
		}
	}
	var sends []Send
	for _, l := range m.links {
		for f := frames[l]; len(f) > 0; {
			n, size := 0, 0
			for n < len(f) && (n == 0 || size+len(f[n].Entries) <= maxBytes) {
				size += len(f[n].Entries) + frameBytes
				n++
			}
			sends = append(sends, m.send(now, l, f[:n:n]))
			f = f[n:]
		}
	}
	return sends
}

// stop stops a row and returns what its replica has not got yet.
func (m *Machine) stop(now event.Time, p int, c *receiver) []Frame {
	r := &m.rows[p]
	m.cuts++
	m.moving = true
	r.cut, r.cutAt, r.next, r.done, r.asked = m.cuts, now.Mono, c.link.to, false, 0
	m.store.SetState(p, bucket.Cut)
	i := 0
	for &r.to[i] != c {
		i++
	}
	var frames []Frame
	for {
		f := Frame{Partition: p, Owner: r.owner, Receiver: c.since}
		var more bool
		f.Entries, more = m.store.Changes(now.Now, p, i, nil, maxBytes)
		if !more {
			f.Cut, f.Header, f.Offset = r.cut, m.store.Header(now.Now, p), m.store.Offset(now.Now, p)
			f.Buckets, f.Digest = m.store.Digest(p, f.Header.Time)
			return append(frames, f)
		}
		frames = append(frames, f)
	}
}

// takeBack lets a row that was stopped go on here.
func (m *Machine) takeBack(p int) {
	r := &m.rows[p]
	r.cut, r.next, r.done, r.asked = 0, event.Process{}, false, 0
	m.store.SetState(p, bucket.Serving)
	m.stats.CutsTakenBack++
}

// Moves returns what the leader is to be asked for now: targets that are in sync become
// replicas, replicas that acknowledged a cut become owners. It is asked again until the
// row changes. A row that was stopped in vain goes on here.
func (m *Machine) Moves(now event.Time) []Move {
	if !m.moving {
		return nil
	}
	m.moving = false
	var moves []Move
	for p := range m.rows {
		r, row := &m.rows[p], &m.table.Rows[p]
		if r.role != owner || r.cut == 0 && row.Target == ring.None {
			continue
		}
		m.moving = true
		if r.cut != 0 && !r.done && now.Mono-r.cutAt > int64(m.t.Cut+2*m.t.RoundTrip) {
			m.takeBack(p)
		}
		if r.asked != 0 && now.Mono-r.asked < int64(m.t.Ask+2*m.t.RoundTrip) {
			continue
		}
		move := Move{Partition: p, From: row.Epoch}
		target := process(m.table, row.Target)
		switch c := m.receiver(p, target); {
		case r.cut != 0 && r.done:
			move.Owner, move.Replica = r.next, m.self
		case r.cut == 0 && row.Target != ring.None && c != nil && c.phase == inSync:
			move.Owner, move.Replica = m.self, target
		default:
			continue
		}
		r.asked = max(now.Mono, 1)
		moves = append(moves, move)
	}
	return moves
}

// End says that this process is about to end. From now on it acknowledges no cut, so owners keep the
// rows that they would hand to it. Its copies are still kept up to date.
func (m *Machine) End() { m.ending = true }

// Expected returns how many rows this process has acknowledged the cut of and does not own yet. Their
// owners may have let go of them. A cut that was taken back counts until the row's next frame.
func (m *Machine) Expected() (expected int) {
	for p := range m.rows {
		if m.rows[p].whole != 0 {
			expected++
		}
	}
	return expected
}

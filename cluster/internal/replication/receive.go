package replication

import (
	"errors"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// An inbound is the state of the stream of flushes from one owner.
type inbound struct {
	from            event.Process
	session, number uint64        // of the newest flush
	at              int64         // monotonic time of it
	alive           int64         // monotonic time at which the owner was heard last
	ahead           time.Duration // of the owner's clock from this node's, when they were compared last
	// tellsLease is set if the owner says whether it holds a lease. leased is the monotonic time at which it last said yes.
	tellsLease bool
	leased     int64
}

func (m *Machine) inbound(from event.Process) *inbound {
	i, found := slices.BinarySearchFunc(m.from, from, func(in *inbound, from event.Process) int { return compare(in.from, from) })
	if !found {
		m.from = slices.Insert(m.from, i, &inbound{from: from})
		m.from = slices.DeleteFunc(m.from, func(in *inbound) bool { // earlier processes send no more
			return in.from.ID == from.ID && in.from.Boot < from.Boot
		})
		return m.inbound(from)
	}
	return m.from[i]
}

// Heard notes that a process answered at a time. It tells a replica whose owner has died from one that
// its living owner could not reach.
func (m *Machine) Heard(now event.Time, p event.Process) {
	if in := m.known(p); in != nil {
		in.alive = max(in.alive, now.Mono)
	}
	if l := m.linked(p); l != nil {
		m.reached(now, l)
	}
}

// HeardLease notes that a process said at a time whether it holds a lease.
func (m *Machine) HeardLease(now event.Time, p event.Process, leased bool) {
	in := m.inbound(p)
	in.tellsLease = true
	if leased {
		in.leased = max(in.leased, now.Mono)
	}
}

// Compared notes by how much the decision time of a process is ahead of this node's.
func (m *Machine) Compared(p event.Process, ahead time.Duration) {
	m.inbound(p).ahead = ahead // before its first flush too: a hand-over may follow that within a tick
}

// known returns the inbound of an owner, nil if that owner has sent nothing.
func (m *Machine) known(p event.Process) *inbound {
	if i := slices.IndexFunc(m.from, func(in *inbound) bool { return in.from == p }); i >= 0 {
		return m.from[i]
	}
	return nil
}

// A row takes the time of its new owner if it differs by less than minOffset, as good clocks do. It also
// does so if it is late by more than maxLate: such an offset takes days to shrink, and all calendar windows
// would be late meanwhile.
const (
	minOffset = 5 * time.Millisecond
	maxLate   = time.Minute
)

// keepTime lets the time of a row go on from where it was at its last owner, so that the move neither
// refills buckets nor opens a window. The copy has the row's offset from that owner's clock.
func (m *Machine) keepTime(now event.Time, p int) {
	in := m.rows[p].stream
	if in == nil {
		return
	}
	offset := m.store.Offset(now.Now, p) + in.ahead
	if offset.Abs() < minOffset || offset < -maxLate {
		offset = 0
	}
	m.store.SetOffset(now.Now, p, offset)
}

// fresh reports whether the copy of a row was up to date when its owner was heard last.
// The table may name a new owner already, so the previous one is taken from the stream.
func (m *Machine) fresh(p int) bool {
	r := &m.rows[p]
	if r.kept && r.stream == nil { // the hand-over counts as the newest flush
		return r.heir.alive-r.keptAt < int64(m.t.Sync)
	}
	return r.stream != nil && r.stream.alive-r.stream.at < int64(m.t.Sync)
}

// warm reports whether the copy of a row lacks at most the hits of one lease, as it may after a clean cut. An owner that
// answers pings without a lease admits nothing, so that time does not count.
func (m *Machine) warm(p int) bool {
	r := &m.rows[p]
	in, flushed := r.heir, r.keptAt
	if r.stream != nil {
		in, flushed = r.stream, r.stream.at
	}
	return m.fresh(p) || (in != nil && in.tellsLease && in.leased-flushed <= int64(m.t.Lease+m.t.Sync))
}

// Received takes a flush of an owner and returns its acknowledgement, nil if it is of an
// earlier session or was taken before.
func (m *Machine) Received(now event.Time, from event.Process, f *Flush) *Ack {
	in := m.inbound(from)
	if f.Session < in.session || f.Session == in.session && f.Number <= in.number {
		m.stats.FlushesIgnored++
		return nil
	}
	if f.Session > in.session {
		in.session, in.number = f.Session, 0
		stale := now.Mono-in.at >= int64(m.t.Sync) // this flush is about to make all copies look fresh
		for p := range m.rows {
			if r := &m.rows[p]; r.stream == in {
				r.begun, r.filled = false, r.filled && !stale
			}
		}
	}
	a := &Ack{Session: f.Session, Number: in.number}
	if f.Number != in.number+1 {
		a.Gap = true
		return a
	}
	in.number, in.at, in.alive = f.Number, now.Mono, now.Mono
	a.Number = f.Number
	for i := range f.Frames {
		fr := &f.Frames[i]
		if fr.Partition < 0 || fr.Partition >= ring.Partitions {
			continue
		}
		if !m.importFrame(now, in, fr) {
			a.Refused = append(a.Refused, Refusal{fr.Partition, fr.Owner, fr.Receiver})
		} else if m.rows[fr.Partition].whole != 0 {
			a.Complete = append(a.Complete, fr.Cut)
		}
	}
	return a
}

// importFrame puts a frame into the store. It reports false if the row must be sent again: the frame's
// sender or epochs do not match the row, a part of the row is missing, or the store has no room.
func (m *Machine) importFrame(now event.Time, in *inbound, f *Frame) bool {
	r := &m.rows[f.Partition]
	if r.role != shadow || r.owner != f.Owner || r.came != f.Receiver || process(m.table, m.table.Rows[f.Partition].Owner) != in.from {
		return false
	}
	if f.Begin {
		if r.kept = r.kept && f.Keep; !r.kept {
			m.store.Clear(f.Partition)
			m.store.SetState(f.Partition, bucket.Shadow)
			r.filled = false
		}
		m.store.SetHeader(f.Partition, f.Header)
		m.store.SetOffset(now.Now, f.Partition, f.Offset)
		r.stream, r.begun = in, true
	}
	if !r.begun {
		return false
	}
	r.whole = 0
	if len(f.Entries) > 0 {
		if err := m.store.Import(f.Partition, f.Entries); err != nil {
			if errors.Is(err, bucket.ErrNoRoom) {
				m.stats.NoRoom++
			}
			r.begun, r.filled, r.kept = false, false, false
			return false
		}
	}
	if f.Header.ColdSince != 0 { // after a replay; else the row would want that copy again after a crash of its owner
		m.store.SetHeader(f.Partition, f.Header)
	}
	r.filled = r.filled || f.Filled
	if f.Cut == 0 || m.ending {
		return true
	}
	m.store.SetHeader(f.Partition, f.Header)
	m.store.SetOffset(now.Now, f.Partition, f.Offset)
	buckets, sum := m.store.Digest(f.Partition, f.Header.Time)
	differs := buckets != f.Buckets || sum != f.Digest
	if !r.filled || (differs && !m.store.Converted(f.Partition)) {
		r.begun, r.filled, r.kept = false, false, false
		return false
	}
	r.whole = f.Cut
	return true
}

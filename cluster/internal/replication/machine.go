package replication

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// Limits of what is under way at once.
const (
	maxStopped = 64 << 10  // buckets after which it stops no further row: both sides read all for the digest
	maxBytes   = 256 << 10 // of entries in one flush
	maxOpen    = 4         // flushes to one node without an acknowledgement on a fast network
)

// A Store is the buckets of a node. [bucket.Store] is one.
type Store interface {
	SetState(partition int, to bucket.PartitionState)
	Capture(partition, receiver int, on bool)
	Changes(now int64, partition, receiver int, dst []byte, max int) (out []byte, more bool)
	Import(partition int, entries []byte) error
	Clear(partition int)
	Header(now int64, partition int) bucket.Header
	SetHeader(partition int, h bucket.Header)
	Offset(now int64, partition int) time.Duration
	SetOffset(now int64, partition int, offset time.Duration)
	Digest(partition int, rowTime int64) (buckets int, sum uint64)
	Converted(partition int) bool
	ExpediteLogs(partition, receiver int)
	TakeOverLedger(partition int, copiedUntil int64)
}

// A Machine is one node's part in replicating and moving rows.
type Machine struct {
	self     event.Process
	t        *event.Timings
	store    Store
	table    *ring.Table
	rows     [ring.Partitions]row
	links    []*link    // to nodes that replicate rows of this one, by process
	from     []*inbound // from owners of rows that this node replicates, by process
	cuts     uint64     // number of the newest hand-over of a row
	ending   bool       // see End
	unleased bool       // see SetLeased
	stats    Stats
	changes  []byte // memory in which the entries of a frame grow
	// moving is false only if no row of this owner is stopped or has a target. Moves and Stopped then skip their loops.
	moving bool
}

// A role is a node's function for a row.
type role uint8

const (
	noRole role = iota
	shadow      // replica or target: the owner's stream writes its buckets
	owner
)

// A row is what a Machine knows of one row.
type row struct {
	role  role
	owner ring.Epoch // epoch at which the row's owner became it

	// Of a shadow:
	came   ring.Epoch // epoch at which this node came into the row
	kept   bool       // the copy is this process's own, from when it was the owner: the stream adds to it
	keptAt int64      // with kept: monotonic time at which the hand-over was applied
	heir   *inbound   // with kept: of the new owner
	stream *inbound   // the source of the copy; nil before the stream has begun
	begun  bool       // the row was sent from its beginning in this session
	filled bool       // and sent every bucket
	whole  uint64     // number of the hand-over that completed the row; 0 = changes may be on their way

	// Of an owner:
	to    [bucket.Receivers]receiver
	cut   uint64        // number of the hand-over that stopped the row; 0 = it is not stopped
	cutAt int64         // monotonic time
	asked int64         // monotonic time of the latest request for a move; 0 = none
	next  event.Process // whom the row is handed to
	done  bool          // next has acknowledged the cut
}

// A phase is how far a receiver's copy of a row has come.
type phase uint8

const (
	unused  phase = iota
	waiting       // to begin at receiver.at
	filling
	filled // all was sent: in sync once flush receiver.number is acknowledged
	inSync
)

// A receiver is a node that gets a copy of a row.
type receiver struct {
	phase  phase
	keep   bool // nothing was read for it yet: it may keep the copy that it handed over
	link   *link
	since  ring.Epoch // epoch at which it came into the row
	at     int64
	number uint64
	failed int64 // monotonic time since which the row is sent again and again; 0 = it is not
	cold   loss  // by the last header that it was sent
}

// Stats counts what became of rows since the process began.
type Stats struct {
	Warm, Cold, Born uint64 // rows this node became the owner of: knowing all buckets, not knowing all, the first owner ever
	HandedOver       uint64 // rows whose replica became the owner by plan
	LongestCut       int64  // nanoseconds for which such a row was stopped here, at most
	CutsTakenBack    uint64 // rows that were stopped for a hand-over and went on here
	FillsRefused     uint64 // rows that had to be sent anew
	NoRoom           uint64 // copies that this node had no memory for
	FlushesIgnored   uint64 // repeated, or of an earlier session
	AcksIgnored      uint64 // repeated, or of another session or process
}

// New returns the machine of a process that has applied no table: its store decides
// nothing.
func New(self event.Process, t *event.Timings, store Store) *Machine {
	m := &Machine{self: self, t: t, store: store, table: ring.Empty(0)}
	for p := range m.rows {
		store.SetState(p, bucket.Shadow)
	}
	return m
}

// Stats returns what became of rows so far.
func (m *Machine) Stats() Stats { return m.stats }

// process returns the process at a place of the table.
func process(t *ring.Table, place int16) event.Process {
	if place == ring.None {
		return event.Process{}
	}
	return event.Process{ID: t.Members[place].ID, Boot: t.Members[place].Boot}
}

// Apply takes up the roles that a table gives this process. From the return on charges of
// rows it gained are decided here, and those of rows it lost are not.
func (m *Machine) Apply(now event.Time, t *ring.Table) {
	before := m.table
	m.table, m.moving = t, true
	for p := range m.rows {
		r, row := &m.rows[p], &t.Rows[p]
		switch m.self {
		case process(t, row.Owner):
			if r.role != owner || r.owner != row.Since {
				m.own(now, p, before.Owner(p) == nil && before.Rows[p].Epoch == 0) // it never had an owner
				m.receivers(now, p)                                                // they get all that is changed from the first charge on
				m.store.SetState(p, bucket.Serving)
				continue
			} else if row.Epoch != before.Rows[p].Epoch {
				if r.asked = 0; r.cut != 0 {
					m.takeBack(p) // the row was changed, and names this process still
				}
			}
			m.receivers(now, p)
		case process(t, row.Replica):
			m.follow(now, p, row.ReplicaSince)
		case process(t, row.Target):
			m.follow(now, p, row.TargetSince)
		default:
			if r.role != noRole {
				m.leave(p)
				m.store.Clear(p)
				m.rows[p] = row0
			}
		}
	}
	m.prune()
}

// row0 is a row in which this node has no role.
var row0 row

// own makes this process the owner of a row, which decides nothing yet. It knows all buckets if
// there never was one, or if the row was handed to it, or if its copy is in sync with an owner that died.
func (m *Machine) own(now event.Time, p int, first bool) {
	r := &m.rows[p]
	m.keepTime(now, p)
	var copiedUntil int64
	switch {
	case first:
		m.stats.Born++
		m.store.Clear(p)
	case r.role == shadow && (m.handed(m.table, p) || r.filled && m.warm(p)):
		m.stats.Warm++
		if held, ok := m.Held(now, p); ok && !m.handed(m.table, p) {
			copiedUntil = held.AsOf
		}
	default:
		m.stats.Cold++
		h := m.store.Header(now.Now, p)
		h.ColdSince, h.Replayed, h.Gap = h.Time, false, 0
		if held, ok := m.Held(now, p); ok {
			h.Gap = held.AsOf
		} else if buckets, _ := m.store.Digest(p, h.Time); buckets > 0 {
			h.Gap = h.Time // no copy has this time: the age of the buckets is unknown
		}
		m.store.SetHeader(p, h)
	}
	m.store.TakeOverLedger(p, copiedUntil)
	m.leave(p)
	*r = row{role: owner, owner: m.table.Rows[p].Since}
}

// follow makes this process a shadow of a row, into which it came at an epoch. Its copy
// of the row stays until the owner begins to send, and longer if this process has just
// handed the row over: then the copy lacks only the hits that the new owner admits.
func (m *Machine) follow(now event.Time, p int, came ring.Epoch) {
	r, row := &m.rows[p], &m.table.Rows[p]
	if r.role == shadow && r.owner == row.Since && r.came == came {
		return
	}
	kept := r.role == owner && r.cut != 0 && r.done && r.next == process(m.table, row.Owner)
	if kept {
		m.stats.HandedOver++
		m.stats.LongestCut = max(m.stats.LongestCut, now.Mono-r.cutAt)
	}
	m.leave(p)
	m.store.SetState(p, bucket.Shadow)
	*r = row0
	r.role, r.owner, r.came, r.kept, r.filled = shadow, row.Since, came, kept, kept
	if kept {
		r.keptAt, r.heir = now.Mono, m.inbound(process(m.table, row.Owner))
	}
}

// leave ends what this process did as the owner of a row.
func (m *Machine) leave(p int) {
	r := &m.rows[p]
	if r.role != owner {
		return
	}
	m.store.SetState(p, bucket.Shadow)
	for i := range r.to {
		m.drop(p, i)
	}
}

// drop ends the copy that the i-th receiver gets.
func (m *Machine) drop(p, i int) {
	if c := &m.rows[p].to[i]; c.phase != unused {
		m.store.Capture(p, i, false)
		*c = receiver{}
	}
}

// receivers makes the nodes that get a copy of a row those that the table names.
func (m *Machine) receivers(now event.Time, p int) {
	r, row := &m.rows[p], &m.table.Rows[p]
	type want struct {
		who   event.Process
		since ring.Epoch
	}
	wants := [...]want{{process(m.table, row.Replica), row.ReplicaSince}, {process(m.table, row.Target), row.TargetSince}}
	for i := range r.to {
		c := &r.to[i]
		if c.phase == unused {
			continue
		}
		keep := false
		for j := range wants {
			if wants[j].who == c.link.to && wants[j].since == c.since {
				wants[j].who, keep = event.Process{}, true
			}
		}
		if !keep {
			m.drop(p, i)
		}
	}
	for _, w := range wants {
		if w.who == (event.Process{}) {
			continue
		}
		for i := range r.to {
			if c := &r.to[i]; c.phase == unused {
				// The receiver applies the table a little later than this node.
				at := now.Mono + int64(m.t.Flush/2+m.t.RoundTrip)
				*c = receiver{phase: waiting, keep: true, link: m.link(now, w.who), since: w.since, at: at}
				m.store.Capture(p, i, true)
				break
			}
		}
	}
}

// replica returns the receiver that is the row's replica, nil if there is none.
func (m *Machine) replica(p int) *receiver {
	who := process(m.table, m.table.Rows[p].Replica)
	return m.receiver(p, who)
}

func (m *Machine) receiver(p int, who event.Process) *receiver {
	for i := range m.rows[p].to {
		if c := &m.rows[p].to[i]; c.phase != unused && c.link.to == who {
			return c
		}
	}
	return nil
}

// Counts is the number of rows of this process, by state.
type Counts struct {
	Owned, Cut      int // Cut: stopped for a hand-over, and not in Owned
	Filled, Filling int // copies of other owners' rows, complete or not
}

// Counts returns the number of rows of this process, by state.
func (m *Machine) Counts() (c Counts) {
	for p := range m.rows {
		r := &m.rows[p]
		switch {
		case r.role == owner && r.cut != 0:
			c.Cut++
		case r.role == owner:
			c.Owned++
		case r.role == shadow && r.filled:
			c.Filled++
		case r.role == shadow:
			c.Filling++
		}
	}
	return c
}

// Serving returns a bit for each partition that this process owns and has not stopped for a
// hand-over, the lowest bit of the first byte for partition 0.
func (m *Machine) Serving() []byte {
	bits := make([]byte, ring.Partitions/8)
	for p := range m.rows {
		if r := &m.rows[p]; r.role == owner && r.cut == 0 {
			bits[p/8] |= 1 << (p % 8)
		}
	}
	return bits
}

// Stopped returns how many rows are stopped for a hand-over.
func (m *Machine) Stopped() (stopped int) {
	if !m.moving {
		return 0
	}
	for p := range m.rows {
		if m.rows[p].cut != 0 {
			stopped++
		}
	}
	return stopped
}

package recall

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/core/event"
	"github.com/weir-io/weir/ring"
)

// Patience is how long an owner that is offered a copy waits for members that have not answered. They may
// have a newer one. The partition's keys stay cold meanwhile.
const Patience = 3 * time.Second

const (
	askEvery  = time.Second
	askBusy   = 200 * time.Millisecond // between two asks while counts are expected
	fetchTime = time.Second            // without an answer, after which pieces are asked for again
	takeOver  = 10 * time.Second       // after which the partitions of members that did not return have new owners
	retryFull = 2 * time.Second        // after the last change of the table, which may have freed memory
	believed  = 5 * time.Second        // for how long a message of a peer counts
)

// A Store is the buckets of a node. [bucket.Store] is one.
type Store interface {
	Header(now int64, partition int) bucket.Header
	Export(now int64, partition int) [][]byte
	Replay(now int64, partition int, from *bucket.Store) (buckets int, err error)
	Resume(now int64, partition int, from *bucket.Store) (buckets int, err error)
}

// Stats counts what became of cold partitions since the process began.
type Stats struct {
	Restored uint64 // copies that cold partitions have taken
	Buckets  uint64 // in their copies
	Refused  uint64 // copies that were malformed, or found no memory
}

// A Machine is one node's part in giving counts back.
type Machine struct {
	self  event.Process
	store Store
	table *ring.Table
	alive []event.Process // other processes that answer pings
	peers []*peer         // this process, then those of alive that take part
	stats Stats

	spares  [ring.Partitions][]*spare
	loading bool
	listed  int64 // monotonic time at which a table first named this process; 0 = none has

	rows    []*row // that this process owns and that are cold, by partition
	busy    bool
	retry   int64         // monotonic time at which copies that found no memory are tried again; 0 = they are not
	scratch *bucket.Store // that copies are read into; nil while no row is cold
}

// A peer is a process that may hold copies and own cold partitions. Times are monotonic.
type peer struct {
	process event.Process
	due     int64 // of the next Ask to it
	fetched int64 // when it was asked for pieces that have not come; 0 = it was not

	busy    bool // as its newest Ask says
	askedAt int64

	rows       ring.Set // of its newest Answer
	offers     []Stamp  // likewise
	answeredAt int64
}

// New returns the machine of a process that has applied no table.
func New(self event.Process, store Store) *Machine {
	return &Machine{self: self, store: store, table: ring.Empty(0), peers: []*peer{{process: self}}}
}

// Stats returns what became of cold partitions so far.
func (m *Machine) Stats() Stats { return m.stats }

// Busy reports whether counts are about to come back, to this node or to one that it reaches.
func (m *Machine) Busy(now event.Time) bool {
	if m.listed != 0 && now.Mono-m.listed < int64(takeOver) && m.orphaned() {
		return true
	}
	return m.loading || m.busy || slices.ContainsFunc(m.peers[1:], func(p *peer) bool {
		return p.busy && now.Mono-p.askedAt < int64(believed)
	})
}

// peer returns the peer of a process, nil if it takes no part.
func (m *Machine) peer(process event.Process) *peer {
	if i := slices.IndexFunc(m.peers, func(p *peer) bool { return p.process == process }); i >= 0 {
		return m.peers[i]
	}
	return nil
}

// most returns how many bytes of pieces an Answer between this process and another may have.
func (m *Machine) most(other event.Process) int {
	if other == m.self {
		return maxLocal
	}
	return maxSent
}

// Abandon keeps a copy of a partition that the store is about to lose.
func (m *Machine) Abandon(now event.Time, s Stamp) {
	s.Header = m.store.Header(now.Now, s.Partition)
	m.Keep(NewCopy(s, slices.Concat(m.store.Export(now.Now, s.Partition)...)))
}

// Apply takes up a table that the store has followed already, and returns what is to be sent.
func (m *Machine) Apply(now event.Time, t *ring.Table) []Send {
	before, known := m.table, m.rows
	m.table, m.rows, m.retry = t, nil, now.Mono+int64(retryFull)
	if i := t.Find(m.self.ID); m.listed == 0 && i >= 0 && m.self.Is(&t.Members[i]) {
		m.listed = max(now.Mono, 1)
	}
	for p := range ring.Partitions {
		since := t.Rows[p].Since
		if owner := t.Owner(p); owner == nil || !m.self.Is(owner) {
			continue
		}
		if i, found := find(known, p); found && known[i].since == since {
			m.rows = append(m.rows, known[i])
		} else if since != before.Rows[p].Since && cold(m.store.Header(now.Now, p)) {
			m.rows = append(m.rows, &row{partition: p, since: since, began: now.Mono})
			for _, peer := range m.peers {
				peer.rows.Remove(p)
				peer.due = 0
			}
		}
	}
	return m.act(now)
}

// Tick lets time pass, and returns what is to be sent. alive are the other processes that answer pings, and
// able those of them that know this package's messages.
func (m *Machine) Tick(now event.Time, alive, able []event.Process) []Send {
	m.alive = alive
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool { return p.process != m.self && !slices.Contains(able, p.process) })
	for _, process := range able {
		if m.peer(process) == nil {
			m.peers = append(m.peers, &peer{process: process})
		}
	}
	for _, p := range m.peers {
		if now.Mono-p.answeredAt >= int64(believed) {
			p.rows, p.offers = ring.Set{}, nil
		}
	}
	if m.retry != 0 && now.Mono >= m.retry {
		m.retry = 0
		for _, r := range m.rows {
			r.noRoom = false
		}
	}
	if m.busy {
		m.peers[0].due, m.peers[0].fetched = 0, 0 // its own copies come with each tick
	}
	m.expire(now, alive)
	return m.act(now)
}

// Answered takes an Answer, and returns what is to be sent.
func (m *Machine) Answered(now event.Time, from event.Process, a *Answer) []Send {
	p := m.peer(from)
	if p == nil {
		return nil
	}
	p.rows, p.offers, p.answeredAt = a.Rows, a.Offers, now.Mono
	for _, piece := range a.Pieces {
		if i, found := find(m.rows, piece.Of.Partition); found && m.rows[i].take(piece) && from != m.self {
			p.fetched = 0
		}
	}
	return m.act(now)
}

// act replays the copies that have come, and returns the asks that are due.
func (m *Machine) act(now event.Time) (sends []Send) {
	was := m.busy
	m.advance(now)
	ask := Ask{Epoch: m.table.Epoch, Busy: m.busy}
	for _, r := range m.rows {
		ask.Cold.Add(r.partition)
	}
	every := askEvery
	if m.busy {
		every = askBusy
	}
	for _, p := range m.peers {
		var fetch []Piece
		if p.fetched == 0 || now.Mono-p.fetched >= int64(fetchTime) {
			fetch = m.wanted(p)
		}
		if len(fetch) > 0 {
			p.fetched = max(now.Mono, 1)
		} else if now.Mono < p.due && was == m.busy {
			continue
		}
		p.due = now.Mono + int64(every)
		a := ask
		a.Fetch = fetch
		sends = append(sends, Send{To: p.process, Ask: &a})
	}
	return sends
}

// wanted returns the next pieces that a peer is to send.
func (m *Machine) wanted(p *peer) (fetch []Piece) {
	room := m.most(p.process)
	for _, r := range m.rows {
		if c := r.chosen; c != nil && c.from == p && len(c.Buckets) < c.Size && room > 0 {
			fetch, room = append(fetch, Piece{Of: c.Stamp, Offset: len(c.Buckets)}), room-(c.Size-len(c.Buckets))
		}
	}
	return fetch
}

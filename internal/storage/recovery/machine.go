package recovery

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// Patience is how long an owner waits for the offers of a live node, or of a snapshot that makes no progress,
// before it merges the copies of the others.
const Patience = 3 * time.Second

const (
	askEvery  = time.Second
	askBusy   = 200 * time.Millisecond // between two asks while counts are expected
	fetchTime = time.Second            // without an answer, after which pieces are asked for again
	takeOver  = 10 * time.Second       // after which the partitions of members that did not return have new owners
	retryFull = 2 * time.Second        // after the last change of the table, which may have freed memory
	holdBack  = 30 * time.Second       // for how long a warm row is not handed over while its former owner has not answered
	believed  = 5 * time.Second        // for how long a message of a peer counts
)

// A Store is the buckets of a node. [bucket.Store] is one.
type Store interface {
	Header(now int64, partition int) bucket.Header
	Export(now int64, partition int) [][]byte
	Merge(now int64, partition int, m bucket.Merge) (buckets int, err error)
}

// Options describe the node that a Machine works for.
type Options struct {
	// Wait is how long a node that has restarted stays busy for absent nodes that have the only current copies.
	Wait time.Duration
	// Snapshots says that [Machine.Snapshot] is called for each partition that starts cold.
	Snapshots bool
	// Restored says that the data directory was copied or restored.
	Restored bool
}

// Stats counts what became of cold partitions since the process began.
type Stats struct {
	Restored uint64 // copies that cold partitions have taken
	Buckets  uint64 // in their copies
	Refused  uint64 // copies that were malformed, or found no memory
	Future   uint64 // partitions that were offered a copy whose time lies in the future
}

// A Machine is one node's part in giving counts back.
type Machine struct {
	self  event.Process
	store Store
	opts  Options
	table *ring.Table
	alive []event.Process // other processes that answer pings
	peers []*peer         // this process, then those of alive that take part
	stats Stats

	spares  [ring.Partitions][]*spare
	loading bool
	listed  int64 // monotonic time at which a table first named this process; 0 = none has

	loadedAt  int64 // monotonic time at which the data directory was read
	restarted bool  // the data directory had copies

	placements  [ring.Partitions][]placement // the oldest first
	absent      []string                     // ids of the members that do not answer pings
	replaced    []string                     // ids of the nodes that count as members although the table may lack them
	allAnswered ring.Set                     // the partitions for which every member has answered

	rows       []*row // by partition
	behind     []Copy // given to TakeOver since the last table
	busy       bool
	awaited    []string // ids of the absent nodes for which it is busy, sorted
	retry      int64    // monotonic time at which copies that found no memory are tried again; 0 = they are not
	snapshotAt int64    // monotonic time at which a snapshot was last read

	deferred bool     // the caller runs the jobs
	scratch  *scratch // nil while there is no row
}

// A peer is a process that may hold copies and own cold partitions. Times are monotonic.
type peer struct {
	process event.Process
	met     int64 // since when it can be expected to answer
	due     int64 // of the next Ask to it
	fetched int64 // when it was asked for pieces that have not come; 0 = it was not

	busy    bool       // as its newest Ask says
	loading bool       // likewise
	epoch   ring.Epoch // likewise
	askedAt int64

	rows       ring.Set // of its newest Answer
	offers     []Stamp  // likewise
	restored   bool     // likewise
	answeredAt int64
}

// New returns the machine of a process that has applied no table.
func New(self event.Process, store Store) *Machine {
	return &Machine{self: self, store: store, table: ring.Empty(0), peers: []*peer{{process: self}}}
}

// Stats returns what became of cold partitions so far.
func (m *Machine) Stats() Stats { return m.stats }

// Configure sets the options when the node starts.
func (m *Machine) Configure(o Options) {
	m.opts = o
	for _, r := range m.rows {
		r.snapshotDue = o.Snapshots
	}
}

// SetReplaced names the nodes that may have left the table, and may still return with copies.
func (m *Machine) SetReplaced(ids []string) { m.replaced = ids }

// Busy reports whether counts are about to come back, to this node or to one that it reaches.
func (m *Machine) Busy(now event.Time) bool {
	starting := m.starting(now)
	return m.loading || m.busy || starting && m.orphaned() || slices.ContainsFunc(m.peers[1:], func(p *peer) bool {
		unheard := starting && m.restarted && p.epoch < m.table.MembersEpoch // it may just have got cold partitions
		return unheard || p.busy && now.Mono-p.askedAt < int64(believed)
	})
}

// starting reports whether partitions may still belong to processes that ended before this one began.
func (m *Machine) starting(now event.Time) bool {
	return m.listed != 0 && now.Mono-max(m.listed, m.loadedAt) < int64(takeOver)
}

// Awaited returns the ids of the absent nodes for whose copies a busy machine waits. If only its peers wait, it
// returns all absent members.
func (m *Machine) Awaited() []string {
	if m.busy || m.loading {
		return m.awaited
	}
	return m.absent
}

// lives reports whether a process of another node answers pings.
func (m *Machine) lives(id string) bool {
	return slices.ContainsFunc(m.alive, func(p event.Process) bool { return p.ID == id })
}

// peer returns the peer of a process, nil if it takes no part.
func (m *Machine) peer(process event.Process) *peer {
	if i := slices.IndexFunc(m.peers, func(p *peer) bool { return p.process == process }); i >= 0 {
		return m.peers[i]
	}
	return nil
}

// Abandon keeps a copy of a partition that the store is about to lose.
func (m *Machine) Abandon(now event.Time, s Stamp) { m.Keep(m.export(now, s)) }

// TakeOver records the counts of a replica that the next table makes the owner, and that may have missed hits. The
// difference to the last owner's copy is what it has missed.
func (m *Machine) TakeOver(now event.Time, s Stamp) {
	s.Outdated = true
	m.behind = append(m.behind, m.export(now, s))
}

func (m *Machine) export(now event.Time, s Stamp) Copy {
	s.Header = m.store.Header(now.Now, s.Partition)
	return NewCopy(s, slices.Concat(m.store.Export(now.Now, s.Partition)...))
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
		} else if since != before.Rows[p].Since {
			m.open(now, p, before.Owner(p))
		}
	}
	m.behind = nil
	m.remember(before, t)
	if t.MembersEpoch != before.MembersEpoch {
		for _, peer := range m.peers {
			peer.due = 0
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
			m.peers = append(m.peers, &peer{process: process, met: now.Mono})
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
	m.expire(now, alive)
	return m.act(now)
}

// Answered takes an Answer, and returns what is to be sent.
func (m *Machine) Answered(now event.Time, from event.Process, a *Answer) []Send {
	p := m.peer(from)
	if p == nil {
		return nil
	}
	p.rows, p.offers, p.restored, p.answeredAt = a.Rows, a.Offers, a.Restored, now.Mono
	for _, piece := range a.Pieces {
		if i, found := find(m.rows, piece.Of.Partition); found && m.rows[i].take(piece) {
			p.fetched = 0
		}
	}
	return m.act(now)
}

// act merges the copies that have come, and returns the asks that are due.
func (m *Machine) act(now event.Time) (sends []Send) {
	was := m.busy
	m.advance(now)
	ask := Ask{Epoch: m.table.Epoch, Busy: m.busy || m.starting(now) && m.orphaned(), Loading: m.loading}
	for _, r := range m.rows {
		ask.Cold.Add(r.partition)
	}
	every := askEvery
	if ask.Busy || m.loading {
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
	room := maxSent
	for _, r := range m.rows {
		if c := r.chosen; c != nil && c.from == p && len(c.Buckets) < c.Size && room > 0 {
			fetch, room = append(fetch, Piece{Of: c.Stamp, Offset: len(c.Buckets)}), room-(c.Size-len(c.Buckets))
		}
	}
	return fetch
}

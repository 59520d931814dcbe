package shares

import (
	"maps"
	"slices"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// A Round tells the requests of one borrower apart. It rises by one with each.
type Round uint64

// Borrow asks a member for its rights for some partitions.
type Borrow struct {
	Round Round
	Rows  ring.Set
}

// Lent answers a Borrow with the partitions that are lent.
type Lent struct {
	Round Round
	Rows  ring.Set
}

// asksPerLoan is how often a borrower asks within the time of a loan, so that a late answer leaves no gap.
const asksPerLoan = 4

// Stats counts what became of requests for this node's rights.
type Stats struct {
	Lent    uint64 // requests that got some partitions
	Refused uint64 // requests that did not get some, because another process had them
	Silent  uint64 // loans that ended while their borrower was silent
	Ignored uint64 // requests that were repeated or overtaken, or came from a process that is no member
}

// A Machine borrows and lends the rights of one process.
type Machine struct {
	t     *event.Timings
	held  *Held
	stats Stats

	table   *ring.Table // by which wanted was computed
	reached []bool      // by place in table: this node sends it checks
	leased  bool
	wanted  ring.Set // partitions for which this process borrows

	round Round
	asked [2 * asksPerLoan]event.Time // when the newest rounds were sent
	due   int64                       // monotonic time of the next round

	heard    map[event.Process]Round // the newest request of each member
	answered map[string]Round        // the newest request that each member has answered, by id
}

// New returns the machine of a process whose monotonic clock has just begun. The process has no right
// until every loan of its predecessor must have ended.
func New(t *event.Timings) *Machine {
	return &Machine{t: t, heard: map[event.Process]Round{}, answered: map[string]Round{}, held: &Held{from: int64(t.Lend + t.Lend/25), lasts: t.Loan}}
}

// Held returns the rights that the process holds.
func (m *Machine) Held() *Held { return m.held }

// Stats returns what became of requests so far.
func (m *Machine) Stats() Stats { return m.stats }

// edit returns a copy of the rights to change, which replaces the one that checks may be reading.
func (m *Machine) edit() *Held {
	h := *m.held
	h.lent, h.borrowed = slices.Clone(h.lent), slices.Clone(h.borrowed)
	m.held = &h
	return &h
}

// Step returns the request to send to all members that answer, nil if none is due.
func (m *Machine) Step(now event.Time, s *event.Situation) *Borrow {
	m.follow(s)
	m.age(now)
	for len(m.held.lent) > 0 && now.Mono >= m.held.lent[0].until {
		h := m.edit()
		if !slices.Contains(s.Alive, h.lent[0].to) {
			m.stats.Silent++
		}
		h.lent = h.lent[1:]
	}
	if m.wanted.Empty() || now.Mono < m.due {
		return nil
	}
	m.round++
	m.asked[m.round%Round(len(m.asked))], m.due = now, now.Mono+int64(m.t.Loan/asksPerLoan)
	return &Borrow{Round: m.round, Rows: m.wanted}
}

// age keeps the age that loans and the requests for them have at now, whatever the wall clock says later. It drops
// the loans that have ended.
func (m *Machine) age(now event.Time) {
	for i := range m.asked {
		m.asked[i] = m.asked[i].Aged(now)
	}
	if len(m.held.borrowed) == 0 {
		return
	}
	h := m.edit()
	for i := range h.borrowed {
		h.borrowed[i].asked = h.borrowed[i].asked.Aged(now)
	}
	h.borrowed = slices.DeleteFunc(h.borrowed, func(b borrowed) bool { return now.Since(b.asked) >= h.lasts })
}

// follow finds the partitions to borrow for, and drops the loans for those that this process owns with a lease. Other loans
// last their time, since their lenders cannot use the rights before: after a split, the new table can arrive before the new owners respond.
func (m *Machine) follow(s *event.Situation) {
	members := s.Table.Members
	changed := s.Table != m.table || s.Leased != m.leased
	m.table, m.leased, m.reached = s.Table, s.Leased, slices.Grow(m.reached[:0], len(members))[:len(members)]
	for i := range members {
		slow := slices.ContainsFunc(s.Slow, func(p event.Process) bool { return p.Is(&members[i]) })
		if reached := s.Reaches(&members[i]) && !slow; reached != m.reached[i] {
			m.reached[i], changed = reached, true
		}
	}
	if !changed {
		return
	}
	maps.DeleteFunc(m.heard, func(p event.Process, _ Round) bool { return s.Place(p) == ring.None })
	maps.DeleteFunc(m.answered, func(id string, _ Round) bool { return s.Table.Find(id) < 0 })
	wanted := m.actsFor(s.Place(s.Self), !s.Leased)
	if !wanted.Without(m.wanted).Empty() {
		m.due = 0
	}
	m.wanted = wanted
	h := m.edit()
	h.members, h.place = len(members), s.Table.Find(s.Self.ID)
	var leased ring.Set
	for p := range s.Table.Rows {
		if s.Leased && int(s.Table.Rows[p].Owner) == h.place {
			leased.Add(p)
		}
	}
	for i := range h.borrowed {
		b := &h.borrowed[i]
		b.place, b.rows = s.Table.Find(b.from), b.rows.Without(leased)
	}
	h.borrowed = slices.DeleteFunc(h.borrowed, func(b borrowed) bool { return b.place < 0 || b.rows.Empty() })
}

// actsFor returns the partitions whose checks this node sends to a member that decides them on rights:
// those that the member owns, if it has no lease, and those that it replicates for a silent owner.
func (m *Machine) actsFor(member int16, unleased bool) (rows ring.Set) {
	if member == ring.None {
		return rows
	}
	for p := range m.table.Rows {
		row := &m.table.Rows[p]
		if row.Owner == member && unleased || row.Replica == member && row.Owner != ring.None && !m.reached[row.Owner] {
			rows.Add(p)
		}
	}
	return rows
}

// replicated returns the partitions whose replica is this node.
func (m *Machine) replicated() (rows ring.Set) {
	for p := range m.table.Rows {
		if int(m.table.Rows[p].Replica) == m.held.place {
			rows.Add(p)
		}
	}
	return rows
}

// Lend answers a request, with nil if nothing is lent. A node lends its right only to the process that
// it sends the partition's checks to, so its own clients keep the use of it.
//
// A replica keeps its right while it has a lease. An owner that gets none from the same leader probably has a bad link,
// and the replica decides the checks which that owner misses.
func (m *Machine) Lend(now event.Time, s *event.Situation, to event.Process, b *Borrow) *Lent {
	m.follow(s)
	place := s.Place(to)
	if place == ring.None || to == s.Self || b.Round <= m.heard[to] {
		m.stats.Ignored++
		return nil
	}
	m.heard[to] = b.Round
	if !m.reached[place] || m.held.place < 0 || now.Mono < m.held.from {
		return nil
	}
	deserved := b.Rows.And(m.actsFor(place, true))
	if s.Leased {
		deserved = deserved.Without(m.replicated())
	}
	rows := deserved
	for _, l := range m.held.lent {
		if l.to != to && now.Mono < l.until {
			rows = rows.Without(l.rows)
		}
	}
	if rows != deserved {
		m.stats.Refused++
	}
	if rows.Empty() {
		return nil
	}
	m.stats.Lent++
	h := m.edit()
	for i := range h.lent {
		h.lent[i].rows = h.lent[i].rows.Without(rows)
	}
	h.lent = slices.DeleteFunc(h.lent, func(l lent) bool { return l.rows.Empty() })
	h.lent = append(h.lent, lent{to: to, rows: rows, until: now.Mono + int64(m.t.Lend)})
	return &Lent{Round: b.Round, Rows: rows}
}

// Borrowed takes a member's answer. It reports false for one that answers no recent request,
// or is not newer than the last one.
func (m *Machine) Borrowed(s *event.Situation, from string, l *Lent) bool {
	m.follow(s)
	place := s.Table.Find(from)
	if place < 0 || from == s.Self.ID || l.Round <= m.answered[from] || l.Round > m.round || m.round-l.Round >= Round(len(m.asked)) {
		return false
	}
	next := borrowed{from: from, place: place, rows: l.Rows.And(m.wanted), asked: m.asked[l.Round%Round(len(m.asked))]}
	m.answered[from] = l.Round
	h := m.edit()
	for i := range h.borrowed {
		if b := &h.borrowed[i]; b.from == from {
			b.rows = b.rows.Without(next.rows)
		}
	}
	h.borrowed = append(slices.DeleteFunc(h.borrowed, func(b borrowed) bool { return b.rows.Empty() }), next)
	return true
}

package core

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/ring"
)

// maxNamed bounds the rows that one answer names for a hand-over: more than are stopped at
// once, since some of them may not be ready.
const maxNamed = 4 * event.MaxHandOver

// A leader is what a node knows as long as it leads.
type leader struct {
	book       *lease.Book
	candidates Candidates
	marks      []Mark // not in the table yet
	clocks     skew.Survey
	fitness    fitness

	committing bool // a planned change is on its way
	listing    bool // and it changes the list of members: moves made before would be refused
	waiting    []asked
	retry      int64      // monotonic time before which none is made, after one that failed
	planned    int64      // monotonic time of the newest plan
	epoch      ring.Epoch // the next plan is made of this table or a newer one
	first      int64      // monotonic time at which candidates for a first table were seen
	want       *ring.Table
	avoid      ring.Avoid
	steady     *ring.Table // needs no change as long as its members, want and avoid stay
	held       bool        // but for one that waits for planEvery to pass
	handOver   []int       // partitions whose owner is to hand them over
	moving     int         // rows that are not where they belong
}

// An asked is moves that wait for a new list of members.
type asked struct {
	from  event.Process
	moves []replication.Move
}

// mark notes that a member is to leave or to stay.
func (l *leader) mark(m Mark) {
	l.marks = slices.DeleteFunc(l.marks, func(o Mark) bool { return o.ID == m.ID })
	l.marks = append(l.marks, m)
}

// retryPlan is the time between two tries to commit a plan.
const retryPlan = 100 * time.Millisecond

// planEvery is the least time between two plans that change rows alone. Every move that ends makes room for
// another one, and an entry for each would keep the log busy while hand-overs wait for it.
const planEvery = 100 * time.Millisecond

// committed notes what became of a plan.
func (l *leader) committed(now event.Time, c Committed) {
	l.committing, l.epoch = false, max(l.epoch, c.Epoch)
	if c.Epoch == 0 {
		l.retry = now.Mono + int64(retryPlan)
	}
}

// answer has the voters confirm the lead when renewals wait, and grants those that were
// confirmed.
func (n *Node) answer(now event.Time) {
	b := n.lead.book
	for {
		round, ask := b.Confirm(now)
		if ask {
			for _, v := range n.raft.Voters {
				if v != n.self.ID {
					n.send(event.Process{ID: v}, &Confirm{Round: round})
				}
			}
		}
		granted := b.Answers(now)
		for _, r := range granted {
			n.send(r.From, &Renewed{Number: r.Number, Epoch: n.table.Epoch, HandOver: n.named(r.From)})
		}
		if !ask {
			return
		}
	}
}

// named returns rows that a process is to hand over.
func (n *Node) named(owner event.Process) []replication.RowAt {
	var named []replication.RowAt
	for _, p := range n.lead.handOver {
		if o := n.table.Owner(p); o != nil && o.ID == owner.ID && o.Boot == owner.Boot && len(named) < n.t.AtOnce(maxNamed) {
			named = append(named, replication.RowAt{Partition: p, Epoch: n.table.Rows[p].Epoch})
		}
	}
	return named
}

// commit proposes the moves that an owner asks for. Each is a compare-and-set on its row.
func (n *Node) commit(from event.Process, moves []replication.Move) {
	if !n.lead.book.Leading() {
		return
	}
	if n.lead.listing {
		n.lead.waiting = append(n.lead.waiting, asked{from, moves})
		return
	}
	place := func(p event.Process) int16 {
		i := n.table.Find(p.ID)
		if i < 0 || n.table.Members[i].Boot != p.Boot || n.table.Members[i].State == ring.Silent {
			return ring.None
		}
		return int16(i)
	}
	change := &ring.Change{MembersEpoch: n.table.MembersEpoch}
	for _, m := range moves {
		if m.Partition < 0 || m.Partition >= ring.Partitions || n.table.Rows[m.Partition].Epoch != m.From {
			continue
		}
		owner, replica := place(m.Owner), place(m.Replica)
		if now := n.table.Owner(m.Partition); owner == ring.None || replica == ring.None || now.ID != from.ID || now.Boot != from.Boot {
			continue
		}
		change.Rows = append(change.Rows, ring.RowChange{Partition: m.Partition, From: m.From, Owner: owner, Replica: replica, Target: ring.None})
	}
	slices.SortFunc(change.Rows, func(a, b ring.RowChange) int { return cmp.Compare(a.Partition, b.Partition) })
	change.Rows = slices.CompactFunc(change.Rows, func(a, b ring.RowChange) bool { return a.Partition == b.Partition })
	if len(change.Rows) > 0 {
		n.effects = append(n.effects, Propose{Change: change})
	}
}

// plan proposes the next step towards the table that the members should have.
func (n *Node) plan(now event.Time) {
	l := &n.lead
	if !l.book.Leading() || l.committing || n.table.Epoch < l.epoch {
		return
	}
	if l.listing {
		waiting := l.waiting
		l.listing, l.waiting = false, nil
		for _, w := range waiting {
			n.commit(w.from, w.moves)
		}
	}
	// A leader that ends may be one of all that stop. Were it to give the rows of one that has ended to
	// their replicas, these would write snapshots without its last hits.
	if now.Mono < l.retry || n.ending {
		return
	}
	l.marks = slices.DeleteFunc(l.marks, func(m Mark) bool { // those that the table shows, or that came too late
		i := n.table.Find(m.ID)
		return i < 0 || n.table.Members[i].State == ring.Silent || (n.table.Members[i].State == ring.Leaving) == m.Leaving
	})
	members := n.members(now)
	l.fitness.extendRests(now, n.self, n.alive)
	n.effects = append(n.effects, l.fitness.judge(now, members, n.table, l.clocks)...)
	fenced := append(l.fitness.fenced(), n.ownersWithoutLease(now)...)
	l.book.Bar(fenced)
	placed, avoid := l.fitness.restrict(now, takers(members))
	if l.want == nil || !slices.Equal(l.want.Members, placed) {
		l.want, l.steady = ring.Place(placed), nil
	}
	early := now.Mono < l.planned+int64(planEvery)
	if l.steady == n.table && (early || !l.held) && avoid.Equal(l.avoid) && slices.Equal(members, n.table.Members) {
		return
	}
	plan := n.table.NextFilling(members, l.want, avoid, n.t.AtOnce(ring.MaxFilling))
	l.handOver, l.moving, l.avoid, l.steady = plan.HandOver, plan.Moving, avoid, nil
	if l.held = early && plan.Change != nil && plan.Change.Members == nil; l.held || plan.Change == nil {
		l.steady = n.table
		return
	}
	l.planned = now.Mono
	l.book.Bar(append(fenced, n.taken(members)...))
	plan.Change.Term = l.book.Term()
	l.committing, l.listing = true, plan.Change.Members != nil
	n.effects = append(n.effects, Propose{Change: plan.Change, Plan: true})
}

// ownersWithoutLease returns the owners that keep asking for a lease, and never get the answers. They decide nothing, so
// they must lose their rows as a silent owner does.
func (n *Node) ownersWithoutLease(now event.Time) (owners []event.Process) {
	for _, m := range n.table.Members {
		if n.lead.book.MissesAnswers(now, processOf(m)) && n.table.Owned(m.ID) > 0 {
			owners = append(owners, processOf(m))
		}
	}
	return owners
}

// takers returns the members as placement is to see them. If none is up, those that leave count as up
// until one is: otherwise the rows of a member that has died would have no owner.
func takers(members []ring.Member) []ring.Member {
	if slices.ContainsFunc(members, func(m ring.Member) bool { return m.State == ring.Up }) {
		return members
	}
	members = slices.Clone(members)
	for i := range members {
		if members[i].State == ring.Leaving {
			members[i].State = ring.Up
		}
	}
	return members
}

// taken returns the processes that lose their rows by force if members becomes the list.
func (n *Node) taken(members []ring.Member) []event.Process {
	var taken []event.Process
	for _, m := range n.table.Members {
		i, found := slices.BinarySearchFunc(members, m.ID, func(o ring.Member, id string) int { return cmp.Compare(o.ID, id) })
		if !found || members[i].Boot != m.Boot || members[i].State == ring.Silent {
			taken = append(taken, event.Process{ID: m.ID, Boot: m.Boot})
		}
	}
	return taken
}

// members returns the list that the table should have. The list takes no rows from a process that
// may still have a lease.
func (n *Node) members(now event.Time) []ring.Member {
	l := &n.lead
	owns := make([]bool, len(n.table.Members))
	for _, r := range n.table.Rows {
		if r.Owner != ring.None && len(owns) > 0 {
			owns[r.Owner] = true
		}
	}
	var list []ring.Member
	for i, m := range n.table.Members {
		next, live := n.candidate(m.ID)
		if m, stays := n.member(now, m, owns[i], next, live); stays {
			list = append(list, m)
		}
	}
	renews := func(c ring.Member) bool { return l.book.Renews(now, event.Process{ID: c.ID, Boot: c.Boot}) }
	if len(n.table.Members) == 0 && !n.mayFound(now, renews) {
		return nil
	}
	for _, c := range l.candidates.List {
		if n.table.Find(c.ID) < 0 && renews(c) {
			c.State = ring.Up
			list = append(list, c)
		}
	}
	if !slices.ContainsFunc(list, func(m ring.Member) bool { return m.State != ring.Silent }) {
		return n.table.Members // every row needs an owner, even one that does not decide
	}
	slices.SortFunc(list, func(a, b ring.Member) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// foundWait is how long a first table waits for candidates without a lease: it would have to move
// rows to them later.
const foundWait = time.Second

// mayFound reports whether a first table need not wait for more members.
func (n *Node) mayFound(now event.Time, renews func(ring.Member) bool) bool {
	l := &n.lead
	if len(l.candidates.List) == 0 {
		return false
	}
	if l.first == 0 {
		l.first = now.Mono
	}
	return now.Mono-l.first > int64(foundWait) || !slices.ContainsFunc(l.candidates.List, func(m ring.Member) bool { return !renews(m) })
}

func (n *Node) candidate(id string) (ring.Member, bool) {
	i, found := slices.BinarySearchFunc(n.lead.candidates.List, id, func(m ring.Member, id string) int { return cmp.Compare(m.ID, id) })
	if !found {
		return ring.Member{}, false
	}
	return n.lead.candidates.List[i], true
}

// member returns what a member of the table should be there, and whether it stays. next is
// the process of that node that lives, if one does.
func (n *Node) member(now event.Time, m ring.Member, owns bool, next ring.Member, live bool) (ring.Member, bool) {
	book := n.lead.book
	self := event.Process{ID: m.ID, Boot: m.Boot}
	earlier := m.ID == n.self.ID && m.Boot != n.self.Boot // it held this node's data dir, so it has ended
	free := !owns || m.State == ring.Silent || earlier || book.Lost(now, self)
	if live && next.Boot != m.Boot && free && book.Renews(now, event.Process{ID: next.ID, Boot: next.Boot}) {
		next.State = ring.Up // a new process of the node, which has nothing yet
		return next, true
	}
	if live && next.Boot == m.Boot {
		next.State = m.State
		m = next // addresses may change
	}
	if free && slices.Contains(n.lead.candidates.Gone, m.ID) {
		return m, false
	}
	switch m.State {
	case ring.Silent:
		if live && next.Boot == m.Boot && book.Renews(now, self) {
			m.State = ring.Up
		}
		return m, true
	case ring.Leaving:
		// It is not enough that the node is no candidate, as none is to a new leader: it would join again.
		if !live && free && (slices.Contains(n.lead.candidates.Absent, m.ID) || book.Lost(now, self)) {
			return m, false // it was drained, and is gone
		}
	}
	if earlier || book.Lost(now, self) {
		m.State = ring.Silent
		return m, true
	}
	for _, mark := range n.lead.marks {
		if mark.ID == m.ID {
			if m.State = ring.Up; mark.Leaving {
				m.State = ring.Leaving
			}
		}
	}
	return m, true
}

// Moving returns how many rows are not where they belong, as the leader sees it.
func (n *Node) Moving() int { return n.lead.moving }

package core

import (
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/heal"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/ring"
)

// handOverAge is how old the renewal behind the newest lease may be when rows are stopped
// for a hand-over: there must be time to finish before the leader could move them by force. The three
// round trips that a renewal may take are added.
const handOverAge = 700 * time.Millisecond

// The time between two renewals while rows are being handed over, and while the node has no
// lease.
const (
	renewSoon  = 100 * time.Millisecond
	renewFirst = 100 * time.Millisecond
)

// A Node is the control plane of one process of a node.
type Node struct {
	self event.Process
	t    event.Timings
	rows *replication.Machine

	recall *recovery.Machine // nil unless Recall was called

	rights  *shares.Machine
	reach   reach.Machine
	heal    *heal.Machine
	leased  bool // when these three were stepped last
	tenure  lease.Tenure
	ignored uint64 // messages for them

	table   *ring.Table
	raft    Leadership
	alive   []event.Process // answer pings
	holder  lease.Holder
	renewed event.Time // when the newest renewal was sent
	told    bool       // and it told the leader that this node has a lease
	hurry   bool       // rows were handed over: the leader may name more
	lead    leader
	ending  bool // since Stopping
	deposed int
	seen    Observed
	far     distance

	candidacy candidacy

	local   []Received // messages to this node itself
	effects []Effect
}

// A Store is the buckets of a node. [bucket.Store] is one.
type Store interface {
	replication.Store
	heal.Store
}

// New returns the control plane of a process that has applied no table.
func New(self event.Process, t event.Timings, store Store, o *overlay.Overlay) *Node {
	n := &Node{self: self, t: t, table: ring.Empty(0)}
	n.rows = replication.New(self, &n.t, store)
	n.rights, n.heal = shares.New(&n.t), heal.New(store, o)
	n.lead.book = lease.NewBook(self.ID, &n.t)
	return n
}

// Step takes one event and returns what is to be done, in this order.
func (n *Node) Step(now event.Time, ev Event) []Effect {
	n.effects = nil
	switch ev := ev.(type) {
	case Tick:
		n.tick(now, ev)
	case Table:
		n.apply(now, ev.Table)
	case Leadership:
		n.follow(now, ev)
	case Received:
		n.receive(now, ev)
	case Mark:
		n.lead.mark(ev)
	case Stopping:
		n.ending = true
		n.heal.Stop()
		n.rows.End()
	case Committed:
		n.lead.committed(now, ev)
	}
	n.act(now)
	for len(n.local) > 0 {
		next := n.local[0]
		n.local = n.local[1:]
		n.receive(now, next)
		n.act(now)
	}
	n.degrade(now, ev)
	return n.effects
}

// act does what is due.
func (n *Node) act(now event.Time) {
	n.renew(now)
	n.plan(now)
	n.answer(now)
	n.flush(n.rows.Flushes(now))
	if moves := n.rows.Moves(now); len(moves) > 0 && n.raft.Leader != "" {
		n.send(event.Process{ID: n.raft.Leader}, &Moves{moves})
	}
}

func (n *Node) flush(sends []replication.Send) {
	for _, s := range sends {
		n.send(s.To, s.Flush)
	}
}

func (n *Node) send(to event.Process, m Message) {
	if to.ID == n.self.ID {
		n.local = append(n.local, Received{From: n.self, Message: m})
		return
	}
	n.effects = append(n.effects, Send{To: to, Message: m})
}

func (n *Node) tick(now event.Time, t Tick) {
	n.follow(now, t.Raft)
	n.alive, n.lead.candidates = t.Alive, t.Candidates
	for _, p := range t.Alive {
		answered := t.Observed.answered(now, p)
		n.rows.Heard(answered, p)
		if leased, told := t.Observed.Leases[p]; told {
			n.rows.HeardLease(answered, p, leased)
		}
	}
	n.rows.SetLeased(n.holder.Lease().Good(now, &n.t))
	n.seen = t.Observed
	n.t.RoundTrip = n.far.measure(now, n.seen.Clocks)
	for i := range n.seen.Clocks {
		s := &n.seen.Clocks[i]
		n.rows.Compared(s.Of, s.Ahead(now))
		n.heal.Heard(s.Received, s.Of, s.Now)
	}
	if t.Raft.Leading {
		n.lead.clocks = skew.Measure(now, n.self, n.seen.Clocks)
	}
	n.tickRecall(now, t)
	n.holder.Tick(now)
	n.lead.book.Tick(now)
	round, voters := n.lead.book.AskAgain()
	for _, v := range voters {
		n.send(event.Process{ID: v}, &Confirm{Round: round})
	}
	n.reviewLead(now)
}

func (n *Node) apply(now event.Time, t *ring.Table) {
	if place := t.Find(n.self.ID); place >= 0 && t.Members[place].State == ring.Silent && n.holder.Lease().Good(now, &n.t) {
		n.deposed += n.rows.Counts().Owned
	}
	n.table = t
	stopped := n.rows.Stopped()
	n.applyRows(now, t)
	n.hurry = n.hurry || stopped > 0 && n.rows.Stopped() == 0
	n.holder.Applied(t.Epoch)
	n.lead.book.Applied(now, t.Epoch)
}

func (n *Node) follow(now event.Time, l Leadership) {
	if l.Leader != n.raft.Leader {
		n.renewed, n.told = event.Time{}, false // at once, to the new one
	}
	n.raft = l
	term := uint64(0)
	if l.Leading {
		term = l.Term
	}
	if n.lead.book.Term() != term {
		n.lead = leader{book: n.lead.book}
		n.lead.book.Lead(now, term, l.Voters)
		n.lead.book.Applied(now, n.table.Epoch)
		return
	}
	n.lead.book.Lead(now, term, l.Voters)
}

// renew sends a renewal to the leader when one is due.
func (n *Node) renew(now event.Time) {
	if n.raft.Leader == "" {
		return
	}
	every := n.t.Renew
	leased := n.holder.Lease().Good(now, &n.t)
	switch {
	case n.hurry:
		every = renewSoon
	case !leased:
		every = renewFirst
	case !n.told: // the leader gives rows to holders of a lease only
		every = 0
	}
	if n.renewed != (event.Time{}) && now.Since(n.renewed) < every {
		return
	}
	n.renewed, n.told, n.hurry = now, leased, false
	n.send(event.Process{ID: n.raft.Leader}, &Renew{
		Number: n.holder.Renew(now), Epoch: n.table.Epoch, Leased: leased, Slow: n.seen.Failing, Lagging: n.rows.Lagging(now),
		CutOff: n.cutOffFromLeader(),
	})
}

func (n *Node) receive(now event.Time, r Received) {
	n.heal.Noted(now, r.From.ID)
	switch m := r.Message.(type) {
	case *Renew:
		n.lead.book.Arrived(lease.Renewal{From: r.From, Number: m.Number, Epoch: m.Epoch, Leased: m.Leased})
		n.lead.fitness.report(now, r.From, m)
	case *Renewed:
		n.holder.Answered(m.Number, m.Epoch)
		l := n.holder.Lease()
		if l.Good(now, &n.t) && now.Since(l.Sent) < handOverAge+3*n.t.RoundTrip && len(m.HandOver) > 0 {
			n.flush(n.rows.HandOver(now, n.movable(m.HandOver)))
		}
	case *Confirm:
		n.send(r.From, &Confirmed{Round: m.Round, Term: n.raft.Term})
	case *Confirmed:
		n.lead.book.Confirmed(r.From.ID, m.Round, m.Term)
	case *Moves:
		n.commit(r.From, m.Moves)
	case *replication.Flush:
		if ack := n.rows.Received(now, r.From, m); ack != nil {
			n.send(r.From, ack)
		}
	case *replication.Ack:
		n.rows.Acked(now, r.From, m)
	case *recovery.Ask, *recovery.Answer:
		n.receiveRecall(now, r)
	default:
		n.receiveDegraded(now, r)
	}
}

// Lease returns the lease by which this process decides for the rows it owns. It is none
// if the process hears neither the leader nor a majority of the voters: then the leader it
// does not hear may be about to move its rows.
func (n *Node) Lease(now event.Time) lease.Lease {
	l := n.holder.Lease()
	if l.Valid && now.Since(l.Sent) >= n.t.Demote && !n.hearsVoters() {
		return lease.Lease{}
	}
	return l
}

// hearsVoters reports whether a majority of the voters, this node counted, answers pings.
func (n *Node) hearsVoters() bool {
	heard := 0
	for _, v := range n.raft.Voters {
		if v == n.self.ID || slices.ContainsFunc(n.alive, func(p event.Process) bool { return p.ID == v }) {
			heard++
		}
	}
	return 2*heard > len(n.raft.Voters)
}

// Deposed returns how many rows were taken from this process by force while it had a lease. That is none,
// unless the rates of clocks differ by more than the protocol allows.
func (n *Node) Deposed() int { return n.deposed }

// Rows returns the machine that fills rows and hands them over, for its figures.
func (n *Node) Rows() *replication.Machine { return n.rows }

package core

import (
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/heal"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/cluster/internal/shares"
)

// Published is what checks read of the control plane. It is immutable. The caller of [Node.Step]
// publishes it before it carries out the effects: one of them may lend a right.
type Published struct {
	Lease  lease.Lease
	Tenure lease.Tenure // the newest
	Rights *shares.Held
	Reach  reach.Map
	// RoundTrip is [event.Timings.RoundTrip].
	RoundTrip time.Duration
}

// Published returns what checks go by until the next step.
func (n *Node) Published(now event.Time) *Published {
	return &Published{
		Lease: n.Lease(now), Tenure: n.tenure, Rights: n.rights.Held(), Reach: n.reach.Map(), RoundTrip: n.t.RoundTrip,
	}
}

// Rights returns the machine that borrows and lends rights, for its figures.
func (n *Node) Rights() *shares.Machine { return n.rights }

// Heal returns the machine that delivers what was admitted on rights, for its figures.
func (n *Node) Heal() *heal.Machine { return n.heal }

func (n *Node) situation(now event.Time) event.Situation {
	leased := n.Lease(now).Good(now, &n.t)
	return event.Situation{
		Self: n.self, Table: n.table, Alive: n.alive, Slow: n.seen.Slow, Leased: leased, Replaced: !leased && n.reach.Map().Replaced(n.self.ID),
	}
}

// degrade steps the machines for partitions without a full owner: with each tick and table, and when
// the lease begins or ends. So a new owner has counted its own overlay before checks see it as one.
func (n *Node) degrade(now event.Time, ev Event) {
	s := n.situation(now)
	switch ev.(type) {
	case Tick:
		n.heal.Sweep(now)
	case Table, Stopping:
	default:
		if s.Leased == n.leased {
			return
		}
	}
	if s.Leased && !n.leased {
		n.tenure++
	}
	n.leased = s.Leased
	if report := n.reach.Step(now, &s); report != nil {
		n.sendMembers(report)
	}
	if borrow := n.rights.Step(now, &s); borrow != nil {
		n.sendMembers(borrow)
	}
	for _, send := range n.heal.Step(now, &s, n.reach.Map().Leased) {
		n.send(send.To, send.Delivery)
	}
}

// sendMembers sends a message to every listed node that answers.
func (n *Node) sendMembers(m Message) {
	for _, p := range n.alive {
		if n.table.Find(p.ID) >= 0 {
			n.send(p, m)
		}
	}
}

// receiveDegraded takes a message of those machines. Only a listed node has a right, so the messages
// of others are ignored.
func (n *Node) receiveDegraded(now event.Time, r Received) {
	if r.From.ID == n.self.ID || n.table.Find(r.From.ID) < 0 {
		n.ignored++
		return
	}
	s := n.situation(now)
	switch m := r.Message.(type) {
	case *reach.Report:
		n.reach.Received(now, r.From.ID, m)
	case *shares.Borrow:
		if lent := n.rights.Lend(now, &s, r.From, m); lent != nil {
			n.send(r.From, lent)
		}
	case *shares.Lent:
		if !n.rights.Borrowed(&s, r.From.ID, m) {
			n.ignored++
		}
	case *heal.Delivery:
		if answer := n.heal.Received(now, &s, r.From, m); answer != nil {
			n.send(r.From, answer)
		}
	case *heal.Delivered:
		n.heal.Acknowledged(r.From, m)
	}
}

// Ignored returns how many loans, chunks and reports were ignored because they were stale or repeated, or
// came from a node that is no member.
func (n *Node) Ignored() uint64 { return n.ignored + n.rights.Stats().Ignored + n.heal.Stats().Ignored }

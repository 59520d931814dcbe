package core

import (
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

const (
	// resignAfter is how long a leader may fail to give leases. It is shorter than [event.Timings.Wait], so the leader
	// resigns before it would take partitions from healthy members.
	resignAfter = 3 * time.Second
	// brokenLinkWait is how long a leader keeps the lead although one member cannot reach it.
	brokenLinkWait = 10 * time.Second
	// maxDoublings bounds how often these times double. If no other leader does better, the lead then moves rarely.
	maxDoublings = 9
	// standAfter is how long a node that has resigned waits without a leader before it asks for votes again. It may be the
	// only one whose log is long enough.
	standAfter = 5 * time.Second
	// forgetAfter is how long the cluster must work at a node before that node forgets its resignations.
	forgetAfter = time.Minute
)

// A candidacy is what a node remembers of its terms as the leader. raft keeps a leader as long as its heartbeats arrive.
// Leases need more than that, so a leader resigns if it cannot give them.
type candidacy struct {
	// term is the newest term for which this node was elected.
	term uint64
	// since is the monotonic time of that election, or of the end of a later stall of this process.
	since int64
	// ticked is the monotonic time of the latest tick.
	ticked int64
	// resigned is set while the node sends no heartbeats and asks for no votes.
	resigned bool
	// inARow counts the resignations since the cluster last worked for forgetAfter.
	inARow int

	gray, brokenLink, leaderless, working streak
}

// reviewLead resigns the lead, or ends a resignation, if that is due. It is called with each tick.
func (n *Node) reviewLead(now event.Time) {
	c := &n.candidacy
	elected := n.raft.Leader == n.self.ID
	newTerm := elected && c.term != n.raft.Term
	if newTerm || now.Mono-c.ticked > int64(n.t.Stall) {
		c.since, c.gray, c.brokenLink = now.Mono, streak{}, streak{}
	}
	c.ticked = now.Mono
	if newTerm {
		c.term = n.raft.Term
	}

	leaderless := c.leaderless.lasted(now, n.raft.Leader == "", standAfter)
	everyMemberServed := n.holder.Lease().Good(now, &n.t) && len(n.cutOffFromLeader()) == 0 && !n.lead.fitness.reportsBrokenLink(now, n.raft.Voters)
	working := c.working.lasted(now, everyMemberServed, forgetAfter)
	if working {
		c.inARow = 0
	}
	soleVoter := slices.Equal(n.raft.Voters, []string{n.self.ID})
	if c.resigned && (newTerm || leaderless || working || soleVoter) {
		c.resigned = false
		n.effects = append(n.effects, Stand{})
		return
	}
	if !elected || c.resigned || soleVoter {
		return
	}
	if reason := n.reasonToResign(now); reason != "" {
		c.resigned, c.working = true, streak{}
		c.inARow++
		n.effects = append(n.effects, Resign{Reason: reason})
	}
}

// reasonToResign returns why another voter would be a better leader than this node, or "" if there is no reason.
func (n *Node) reasonToResign(now event.Time) string {
	c, doublings := &n.candidacy, min(n.candidacy.inARow, maxDoublings)
	patience := resignAfter << doublings
	own := n.lead.fitness.find(n.self)
	gray := c.gray.lasted(now, own != nil && own.standing >= Gray, patience-resignAfter)
	brokenLink := c.brokenLink.lasted(now, n.lead.fitness.reportsBrokenLink(now, n.raft.Voters), brokenLinkWait<<doublings)
	switch {
	case now.Mono-max(c.since, n.lead.book.ConfirmedAt()) > int64(patience):
		return "most voters do not confirm its leases"
	case n.stoppedRenewing(now, patience) > 1: // two members may be the owner and the replica of a partition
		return "several members that are alive do not renew their leases"
	case gray:
		return "it does not respond to checks in time"
	case brokenLink:
		return "a member reaches another voter, but not this node"
	}
	return ""
}

// stoppedRenewing counts the members that have got no lease for some time, although gossip shows them alive and a member
// with a lease reaches them.
func (n *Node) stoppedRenewing(now event.Time, d time.Duration) (stopped int) {
	book := n.lead.book
	for _, m := range n.table.Members {
		if m.State == ring.Silent || book.Unanswered(now, processOf(m)) <= d || slices.Contains(n.lead.candidates.Absent, m.ID) {
			continue
		}
		reachesIt := func(o ring.Member) bool {
			return o.ID != n.self.ID && o.ID != m.ID && book.Unanswered(now, processOf(o)) < d/2 && n.reach.Map().Reaches(o.ID, m.ID)
		}
		if slices.ContainsFunc(n.table.Members, reachesIt) {
			stopped++
		}
	}
	return stopped
}

// cutOffFromLeader returns the members that have lost their partitions and have no lease, although their links to this
// node work in both directions. A single one may be at fault itself, so it counts only if its link to the leader is broken.
func (n *Node) cutOffFromLeader() (cutOff []event.Process) {
	reports, leader := n.reach.Map(), n.raft.Leader
	if leader == n.self.ID {
		return nil
	}
	for _, m := range n.table.Members {
		if m.State != ring.Silent || reports.Leased(m.ID) {
			continue
		}
		if slices.Contains(n.alive, processOf(m)) && reports.Reaches(m.ID, n.self.ID) {
			cutOff = append(cutOff, processOf(m))
		}
	}
	if len(cutOff) == 1 && reports.Reaches(cutOff[0].ID, leader) && reports.ReachesReplaced(leader, cutOff[0].ID) {
		return nil
	}
	return cutOff
}

func processOf(m ring.Member) event.Process { return event.Process{ID: m.ID, Boot: m.Boot} }

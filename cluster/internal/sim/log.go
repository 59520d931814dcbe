package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/ring"
)

// How long an election takes after the leader has gone.
const (
	electionLeast = 600 * time.Millisecond
	electionMost  = 1600 * time.Millisecond
)

// A log is raft as the machines see it: one order of entries for all, a leader that changes,
// commits that take time.
type log struct {
	index   ring.Epoch
	table   *ring.Table
	tables  []*ring.Table
	times   []int64 // virtual time at which each was committed
	voters  []string
	givenUp []string  // ids of nodes that an operator has removed
	leader  string    // empty during an election
	boot    ring.Boot // of the leader's process
	term    uint64
	lone    int // watches in a row that found the leader without a majority
}

// elect makes the voter that has applied most, and reaches a majority, the leader.
func (l *log) elect(w *world) {
	var best *node
	for _, id := range l.voters {
		n := w.find(id)
		if n == nil || n.dead || n.paused || n.abstains || !l.quorum(w, id) || (best != nil && n.applied <= best.applied) {
			continue
		}
		best = n
	}
	if best == nil {
		w.after(electionMost, func() {
			if l.leader == "" {
				l.elect(w)
			}
		})
		return
	}
	l.lead(w, best)
}

// lead begins the term of a voter.
func (l *log) lead(w *world, n *node) {
	l.term++
	l.leader, l.boot, l.lone = n.self.ID, n.self.Boot, 0
	n.led = l.term
	for _, id := range l.voters {
		if v := w.find(id); v != nil && !v.dead && !v.paused && w.connected(n.self.ID, id) {
			v.term = l.term // they voted for it
		}
	}
	w.note("%v leads term %d", n.self, l.term)
	w.after(w.between(0, 10*time.Millisecond), n.catchUp)
}

// quorum reports whether a voter talks to a majority.
func (l *log) quorum(w *world, id string) bool {
	heard := 0
	for _, v := range l.voters {
		if n := w.find(v); n != nil && !n.dead && !n.paused && w.connected(id, v) && w.connected(v, id) {
			heard++
		}
	}
	return 2*heard > len(l.voters)
}

// gone begins an election if the node that has gone was the leader.
func (l *log) gone(w *world, id string) {
	if l.leader != id {
		return
	}
	l.leader = ""
	w.after(w.between(electionLeast, electionMost)+w.trips(2, 4), func() {
		if l.leader == "" {
			l.elect(w)
		}
	})
}

// stepDown is how long raft keeps a leader whose heartbeats fail.
const stepDown = 490 * time.Millisecond

// resign ends the lead of a node, which then stays out of elections.
func (l *log) resign(n *node, reason string) {
	w, term := n.w, n.led
	if w.cfg.Broken == noResignation {
		return
	}
	w.note("%v resigns: %s", n.self, reason)
	w.reach(leaderResigned)
	n.abstains = true
	n.after(stepDown, func() {
		if n.led != term {
			return
		}
		n.led = 0
		l.gone(w, n.self.ID)
	})
}

// watch ends the lead of a leader that has talked to no majority for a while.
func (l *log) watch(w *world) {
	w.after(watchEvery, func() { l.watch(w) })
	if l.leader == "" || l.quorum(w, l.leader) {
		l.lone = 0
	} else if l.lone++; l.lone > 2 {
		l.gone(w, l.leader)
	}
}

// watchEvery is how often a leader is looked at.
const watchEvery = 250 * time.Millisecond

// leadership returns what raft tells a node. One that led goes on believing so until it
// hears of a newer term.
func (l *log) leadership(n *node) core.Leadership {
	if l.leader != "" && n.w.connected(l.leader, n.self.ID) {
		n.term = l.term
	}
	ls := core.Leadership{Term: n.term, Voters: l.voters}
	switch {
	case n.led != 0 && n.led == n.term:
		ls.Leader, ls.Leading = n.self.ID, n.led != l.term || n.applied == len(l.tables)
	case l.leader != "" && n.term == l.term:
		ls.Leader = l.leader
	}
	return ls
}

// candidates returns the processes that follow the log, and the nodes that are absent or given up.
func (l *log) candidates(w *world) core.Candidates {
	c := core.Candidates{Gone: l.givenUp}
	for _, n := range w.nodes {
		if n.dead {
			c.Absent = append(c.Absent, n.self.ID)
		} else {
			c.List = append(c.List, ring.Member{ID: n.self.ID, Boot: n.self.Boot, State: ring.Up})
		}
	}
	slices.SortFunc(c.List, func(a, b ring.Member) int { return strings.Compare(a.ID, b.ID) })
	return c
}

// propose commits a change after a delay, if the proposing node still leads with a quorum then.
func (l *log) propose(n *node, p core.Propose) {
	w, term := n.w, l.term
	if p.Change.Term != 0 && w.cfg.Broken != planOfAnOldTerm {
		term = p.Change.Term
	}
	late := w.between(2*time.Millisecond, max(w.cfg.Commit, 12*time.Millisecond)) + w.trips(1, 2)
	if n.hangs {
		late += w.between(0, time.Second)
	}
	w.after(late, func() {
		epoch := ring.Epoch(0)
		if l.leader == n.self.ID && l.boot == n.self.Boot && l.term == term && l.quorum(w, n.self.ID) {
			epoch = l.commit(w, p.Change)
		}
		if p.Plan {
			n.run(func() { n.step(core.Committed{Epoch: epoch}) })
		}
	})
}

// commit puts a change into the log and has the nodes apply it, the leader first.
func (l *log) commit(w *world, c *ring.Change) (epoch ring.Epoch) {
	if w.cfg.Broken == noCompareAndSet {
		c = l.forced(c)
	}
	next, changed, err := l.table.Apply(l.index+1, c)
	l.index++
	if err != nil || changed < len(c.Rows) {
		w.reach(changeRefused)
	}
	if err != nil {
		w.note("entry %d refused: %v", l.index, err)
		return 0
	}
	w.note("entry %d: %d of %d rows, %d members", l.index, changed, len(c.Rows), len(c.Members))
	l.table = next
	l.tables, l.times = append(l.tables, next), append(l.times, w.now)
	for _, n := range w.nodes {
		late := w.between(0, 25*time.Millisecond)
		if n.self.ID == l.leader {
			late = 0
		}
		w.after(late, n.catchUp)
	}
	return next.Epoch
}

// forced returns a change that is made whatever the rows are by now.
func (l *log) forced(c *ring.Change) *ring.Change {
	f := *c
	f.Rows = slices.Clone(c.Rows)
	for i := range f.Rows {
		f.Rows[i].From = l.table.Rows[f.Rows[i].Partition].Epoch
	}
	return &f
}

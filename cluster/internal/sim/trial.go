package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/ring"
)

// patience bounds how long a cluster may take to move its rows.
const patience = 60 * time.Second

// until runs the world until so returns true. It fails if that takes longer than within.
func (w *world) until(what string, within time.Duration, so func() bool) error {
	const look = 100 * time.Millisecond
	for took := look; ; took += look {
		if err := w.Run(look); err != nil || so() {
			return err
		}
		if took >= within {
			return fmt.Errorf("condition not met after %v: %s", within, what)
		}
	}
}

// warmUp runs the world until all nodes have joined, and some time longer.
func (w *world) warmUp(longer time.Duration) error {
	w.breakStreams()
	if err := w.until("all have joined", patience, w.Joined); err != nil {
		return err
	}
	return w.Run(longer)
}

// runPlanned has a node join, then drains and restarts every node, while clients use keys up. It fails
// unless an owner decided every check, what was admitted is the limit, and owners count exactly that.
func runPlanned(w *world) (runResult, error) {
	err := w.planned()
	v := w.Verdict()
	if err == nil && (v.Degraded != 0 || v.Over != 0 || v.Under != 0 || v.Full == 0) {
		err = fmt.Errorf("not exact: %+v", v)
	}
	return v, err
}

func (w *world) planned() error {
	if err := w.warmUp(2 * time.Second); err != nil {
		return err
	}
	w.start("n9")
	if err := w.until("one more node has joined", patience, w.Joined); err != nil {
		return err
	}
	for _, n := range slices.Clone(w.nodes) {
		if err := w.restart(n); err != nil {
			return err
		}
	}
	w.load.stopped = true
	return cmp.Or(w.Run(time.Second), w.balance(true))
}

// restart stops a node as SIGTERM does, and starts it again.
func (w *world) restart(n *node) error {
	id := n.self.ID
	if err := w.leave(n); err != nil {
		return err
	}
	if err := w.Run(w.between(0, 2*time.Second)); err != nil {
		return err
	}
	w.Restart(id)
	return w.until(id+" is back", patience, w.Joined)
}

// runFaulty does a fault to the world again and again, then lets it heal. It fails if a partition had two
// owners or a right two holders, if the cluster does not recover, or if the ledger does not balance.
// With noFaults every answer must be exact.
func runFaulty(w *world, f fault) (runResult, error) {
	err := w.warmUp(2 * time.Second)
	if err == nil {
		w.Disturb(f)
		// A process that was killed at the very end keeps its rows for one more wait, under a new leader.
		err = cmp.Or(w.Run(faultsFor), w.recover(5*time.Second+w.cfg.Timings.Wait+electionMost))
	}
	v := w.Verdict()
	if err == nil && f == noFaults && (v.Degraded != 0 || v.Over != 0 || v.Under != 0) {
		err = fmt.Errorf("not exact: %+v", v)
	}
	return v, err
}

// runReelected pauses the leader when it has planned to take a member's rows, and before it proposes that. Another leader
// renews the member's lease meanwhile. The first one is elected again as it wakes, and proposes the plan of its old term.
// The run fails as runFaulty does.
func runReelected(w *world) (runResult, error) {
	err := w.reelect()
	return w.Verdict(), err
}

func (w *world) reelect() error {
	if err := w.warmUp(2 * time.Second); err != nil {
		return err
	}
	n := w.find(w.log.leader)
	lone := w.nodes[slices.IndexFunc(w.nodes, func(o *node) bool { return o != n })]
	w.Cut(lone.self.ID, n.self.ID, true)
	n.pausesAtForce = true
	if err := w.until("the leader plans a move by force", patience, func() bool { return n.paused }); err != nil {
		return err
	}
	clear(w.cuts)
	if err := w.until("another leader renews the lease", patience, lone.leased); err != nil {
		return err
	}
	w.log.lead(w, n)
	n.resume()
	return w.recover(5 * time.Second)
}

// propose hands a change to the log.
func (n *node) propose(p core.Propose) {
	byForce := slices.ContainsFunc(p.Change.Members, func(m ring.Member) bool { return m.State == ring.Silent })
	if byForce && n.pausesAtForce {
		n.pausesAtForce, n.stopping = false, true
		n.preempt(func() { n.w.log.propose(n, p) })
		return
	}
	n.w.log.propose(n, p)
}

// expectTable fails the run unless a node has a leader's newest table at some time before end.
func (w *world) expectTable(id string, end int64) {
	switch {
	case w.log.leader != "" && w.find(id).table == w.log.table:
	case w.now >= end:
		w.fail("%s has not got the newest table in time", id)
	default:
		w.after(tickEvery, func() { w.expectTable(id, end) })
	}
}

// delivered reports whether owners have counted all that was admitted on rights.
func (w *world) delivered() bool {
	return !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.core.Heal().Unsent() > 0 })
}

// recover runs a world whose faults have ended. All that was admitted on rights must be counted within a
// time, all nodes must have the newest table within 15 seconds and become members again, and no answer
// may be degraded after 30 seconds.
func (w *world) recover(counted time.Duration) error {
	healed := w.now
	for _, n := range w.nodes {
		w.expectTable(n.self.ID, healed+int64(15*time.Second))
	}
	if err := w.until("all hits on rights are counted", counted, w.delivered); err != nil {
		return err
	}
	if err := w.until("all are members again", patience, func() bool {
		return w.Joined() && w.now-max(healed, w.load.lastDegraded) > int64(3*time.Second)
	}); err != nil {
		return err
	}
	if late := time.Duration(w.load.lastDegraded - healed); late > 30*time.Second {
		return fmt.Errorf("a check was degraded %v after the faults had ended", late)
	}
	w.load.stopped = true
	return cmp.Or(w.Run(time.Second), w.balance(false))
}

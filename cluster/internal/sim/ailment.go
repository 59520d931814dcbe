package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/ring"
)

// An ailment makes a node a bad owner, although it runs and renews its lease.
type ailment string

// The ailments.
const (
	skewed ailment = "skew"  // its clocks are 3 s ahead of the others, or behind
	gray   ailment = "gray"  // it answers pings, and checks only when they have timed out
	stuck  ailment = "stuck" // it is gray, and hands no row over
)

// These ailments cost a node its lease, while raft, pings and checks go on. See runHalfFailed.
const (
	deaf ailment = "deaf" // it gets no notes
	mute ailment = "mute" // its notes are lost
)

// ailments lists every ailment.
var ailments = []ailment{skewed, gray, stuck}

const (
	skewBy  = 3 * time.Second
	maxJump = 10 * time.Millisecond // of a row's time when the row moves
)

// runAilment gives one node an ailment. It fails unless the node loses its rows in time, by force only if it is
// stuck, and gets rows again after it has recovered. A wrong clock must change no answer. The world's
// clocks must not drift.
func runAilment(w *world, a ailment) (runResult, error) {
	err := w.ail(a)
	v := w.Verdict()
	if err == nil && a == skewed && (v.Degraded != 0 || v.Over != 0 || v.Under != 0) {
		err = fmt.Errorf("not exact: %+v", v)
	}
	return v, err
}

func (w *world) ail(a ailment) error {
	if err := w.warmUp(3 * time.Second); err != nil {
		return err
	}
	n := w.pick()
	for a == stuck && n.self.ID == w.log.leader { // the simulator cannot touch what a leader tells itself
		n = w.pick()
	}
	return w.afflict(n, a)
}

// afflict gives a node an ailment, and ends it when the node has lost its rows.
func (w *world) afflict(n *node, a ailment) error {
	ahead := w.cfg.Seed%2 == 0
	w.note("%v ails: %s", n.self, a)
	n.ails = a
	// A slow node's time counts from when two breakers are open, which takes seconds if few checks go to it.
	// A stuck one is fenced 15 s after they are reported.
	within := map[ailment]time.Duration{skewed: 5 * time.Second, gray: 15 * time.Second, stuck: 18*time.Second + w.cfg.Timings.Wait}[a]
	if a == skewed {
		w.shift(n, ahead, skewBy)
	} else if err := w.until("two breakers are open", patience, func() bool { return w.breakersOpenTo(n) >= 2 }); err != nil {
		return err
	}
	owns := func() bool { return w.log.table.Owned(n.self.ID) > 0 }
	if err := w.until("the node owns nothing", within, func() bool { return !owns() }); err != nil {
		return err
	}
	silent := func(t *ring.Table) bool { // it may be up again by now
		i := t.Find(n.self.ID)
		return i >= 0 && t.Members[i].State == ring.Silent
	}
	if forced := slices.ContainsFunc(w.log.tables, silent); forced != (a == stuck) {
		return fmt.Errorf("rows were moved by force: %v", forced)
	}
	if err := w.until("no row moves", patience, w.Joined); err != nil {
		return err
	}
	if n.ails = ""; a == skewed {
		w.shift(n, !ahead, skewBy)
	}
	return cmp.Or(w.until("the node owns rows again", patience, owns), w.recover(5*time.Second))
}

// breakersOpenTo returns how many other nodes have an open breaker for a node.
func (w *world) breakersOpenTo(n *node) (open int) {
	for _, o := range w.nodes {
		if o != n && o.peer(n).breaker.Open() {
			open++
		}
	}
	return open
}

// shift puts the clocks of a node ahead of the others, or behind. No clock goes back.
func (w *world) shift(n *node, ahead bool, by time.Duration) {
	w.shifted = true
	for _, o := range w.nodes {
		if (o == n) == ahead {
			o.offset += int64(by)
		}
	}
}

// slow reports whether the node answers checks too late.
func (n *node) slow() bool { return n.ails == gray || n.ails == stuck }

// checkTime fails if the time of a row jumps as it is handed over between shifted clocks.
func (w *world) checkTime(from, to *node, partition int) {
	if !w.shifted {
		return
	}
	ahead := func(n *node) time.Duration {
		now := n.clock().Now
		return time.Duration(now-w.now) + n.store.Offset(now, partition)
	}
	if jump := ahead(to) - ahead(from); jump.Abs() > maxJump {
		w.fail("the time of partition %d jumps by %v from %v to %v", partition, jump, from.self, to.self)
	}
	if to.store.Offset(to.clock().Now, partition) < -time.Second {
		w.reach(rowTimeBehind)
	}
}

// runInterrupted drains a node and kills one in the middle of that. By the seed the victim has just stopped
// rows for a hand-over, is being filled, or is the neighbour of such a node. It fails as runFaulty does, and
// if the drain of a node that lives does not end.
func runInterrupted(w *world) (runResult, error) {
	err := w.interrupted()
	return w.Verdict(), err
}

func (w *world) interrupted() error {
	if err := w.warmUp(3 * time.Second); err != nil {
		return err
	}
	drained := w.pick()
	w.Drain(drained.self.ID, true)
	busy := func(c replication.Counts) bool {
		return w.cfg.Seed%2 == 0 && c.Cut > 0 || w.cfg.Seed%2 == 1 && c.Filling > 0
	}
	var victim *node
	for end := w.now + int64(patience); victim == nil; {
		if err := w.Run(w.between(0, 10*time.Millisecond)); err != nil || w.now > end {
			return cmp.Or(err, fmt.Errorf("the drain of %v moves no row", drained.self))
		}
		for i, n := range w.nodes {
			if busy(n.core.Rows().Counts()) {
				victim = w.nodes[(i+int(w.cfg.Seed/2%2))%len(w.nodes)]
			}
		}
	}
	w.Kill(victim.self.ID)
	if err := w.until("the drain has ended", 30*time.Second, func() bool { return w.Drained(drained.self.ID) && w.Drained(victim.self.ID) }); err != nil {
		return err
	}
	w.Restart(victim.self.ID)
	w.Drain(drained.self.ID, false)
	return w.recover(5 * time.Second)
}

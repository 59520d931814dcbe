package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/route"
)

// finishTime is how long a process that stops waits for its hits to be counted and its hand-overs committed.
const finishTime = time.Second

// stop ends a process as closing a node does, drained or not. It fails if the process gains a partition after it
// has finished: its last snapshot would lack that one.
func (w *world) stop(n *node) error {
	w.note("%v stops", n.self)
	n.closing = true
	if w.cfg.Broken != stopNotAnnounced {
		n.step(core.Stopping{})
	}
	if n.core.Rows().Expected() > 0 {
		w.reach(stoppedInHandOver)
	}
	finished := func() bool { return n.core.Heal().Unsent() == 0 && n.core.Rows().Expected() == 0 }
	if err := w.until(n.self.ID+" has finished", finishTime, finished); err != nil {
		return err
	}
	owned := n.store.serving
	if err := w.Run(hop + route.CheckTime(w.cfg.RoundTrip)); err != nil {
		return err
	}
	if gained := n.store.serving.Without(owned); !gained.Empty() {
		return fmt.Errorf("%v gained partitions %x after it had finished", n.self, gained)
	}
	w.Kill(n.self.ID)
	return nil
}

// runStopped stops a node without a drain, while partitions are handed over to it. It fails as stop and
// runFaulty do.
func runStopped(w *world) (runResult, error) {
	err := w.stopJoiner()
	return w.Verdict(), err
}

func (w *world) stopJoiner() error {
	if err := w.warmUp(2 * time.Second); err != nil {
		return err
	}
	n := w.start("n9")
	for end := w.now + int64(patience); n.core.Rows().Expected() == 0; {
		if err := w.Run(time.Millisecond); err != nil || w.now > end {
			return cmp.Or(err, fmt.Errorf("no partition is handed over to %v", n.self))
		}
	}
	if err := w.stop(n); err != nil {
		return err
	}
	w.Restart(n.self.ID)
	return w.recover(5*time.Second + w.cfg.Timings.Wait)
}

// runRemoval removes a member for good, and lets a new process of its id join. By the seed the member is
// drained and stopped, or dies and is given up. The run fails if the member stays in the table, or as runFaulty
// does.
func runRemoval(w *world) (runResult, error) {
	err := w.remove()
	return w.Verdict(), err
}

func (w *world) remove() error {
	if err := w.warmUp(2 * time.Second); err != nil {
		return err
	}
	n := w.pick()
	id := n.self.ID
	if w.cfg.Seed%2 == 0 {
		if err := w.leave(n); err != nil {
			return err
		}
	} else {
		w.Kill(id)
		w.log.givenUp = []string{id}
	}
	within := w.cfg.Timings.Wait + takeOver
	if err := w.until(id+" is no member", within, func() bool { return w.log.table.Find(id) < 0 }); err != nil {
		return err
	}
	if err := w.until("the others have all partitions", patience, w.replicated); err != nil {
		return err
	}
	if w.cfg.Seed%2 == 0 && slices.ContainsFunc(w.load.keys, func(k *key) bool { return k.lost > 0 }) {
		return fmt.Errorf("the removal of %s after its drain lost hits", id)
	}
	w.log.givenUp = nil
	w.Restart(id)
	return w.recover(5 * time.Second)
}

// leave drains a node and stops it, as SIGTERM does.
func (w *world) leave(n *node) error {
	id := n.self.ID
	w.Drain(id, true)
	if err := w.until(id+" is drained", patience, func() bool { return w.Drained(id) }); err != nil {
		return err
	}
	return w.stop(n)
}

package sim

import (
	"cmp"
	"fmt"
	"time"

	"github.com/weir-io/weir/ring"
)

const (
	// exactAgain is how long after a node has half failed its rows have full owners.
	exactAgain = 20 * time.Second
	// halfFailedFor is how long that fault lasts.
	halfFailedFor = 30 * time.Second
)

// runHalfFailed makes one node deaf or mute. For odd seeds that is the leader. It fails if a partition starts cold, if a
// healthy node loses rows by force, if checks stay degraded, or if the lead moves more than once.
func runHalfFailed(w *world, a ailment) (runResult, error) {
	err := w.halfFail(a)
	return w.Verdict(), err
}

func (w *world) halfFail(a ailment) error {
	if err := w.warmUp(3 * time.Second); err != nil {
		return err
	}
	n := w.pick()
	for (n.self.ID == w.log.leader) != (w.cfg.Seed%2 == 1) {
		n = w.pick()
	}
	w.note("%v is %s", n.self, a)
	began, term := w.now, w.log.term
	n.ails = a
	if err := w.Run(halfFailedFor); err != nil {
		return err
	}
	for _, t := range w.log.tables {
		for _, m := range t.Members {
			if m.State == ring.Silent && m.ID != n.self.ID {
				return fmt.Errorf("%s is healthy, and has lost its rows by force", m.ID)
			}
		}
	}
	switch degraded := time.Duration(w.load.lastDegraded - began); {
	case w.reached[partitionCold] > 0:
		return fmt.Errorf("%d partitions started cold", w.reached[partitionCold])
	case degraded > exactAgain:
		return fmt.Errorf("a check was degraded %v after the fault", degraded)
	case w.log.term > term+1:
		return fmt.Errorf("the lead has moved %d times", w.log.term-term)
	}
	n.ails = ""
	owns := func() bool { return w.log.table.Owned(n.self.ID) > 0 }
	return cmp.Or(w.until("the node owns rows again", patience, owns), w.recover(5*time.Second))
}
